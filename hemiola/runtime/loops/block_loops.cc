#include "hemiola/runtime/loops/block_loops.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <utility>

#include "hemiola/cluster/work/block_scheduler.h"
#include "hemiola/runtime/files/run_report.h"
#include "hemiola/runtime/loops/grid.h"
#include "hemiola/runtime/loops/local_parts.h"

namespace hemiola::runtime {
namespace {

constexpr size_t kMaxBlocks = size_t{1} << 24, kMaxSums = 1024;

// Under "allreduce" all replicas must be bit-identical. This is checked explicitly, because a
// difference would not show in any other result.
void require_equal_replicas(WorkerGeneration& generation, uint32_t epoch) {
  const auto own = generation.state->fingerprint();
  if (!own) return;
  std::vector<double> all(generation.place().workers());
  all[generation.port.worker().value] = static_cast<double>(*own >> 11);
  const auto other = first_unequal_worker(generation.sum(std::move(all)));
  if (!other) return;
  throw Error(
      fmt::format("after epoch {} the replicas of workers 0 and {} differ, although this scheme "
                  "keeps them equal; the program must call step() after its last change of a row "
                  "in each block; if it already does that, the hardware may be faulty",
                  epoch + 1, other->value));
}

void report_other_blocks(WorkerGeneration& generation) {
  RunReport* report = generation.report();
  if (!report || generation.log().done().empty()) return;
  report->events().text(
      "the blocks of the data have changed, so the interrupted loop over blocks does not continue "
      "where it stopped; its updates so far are kept\n");
}

}  // namespace

std::optional<WorkerId> first_unequal_worker(std::span<const double> hashes) {
  const auto found = std::ranges::find_if(hashes, [&](double hash) { return hash != hashes[0]; });
  if (found == hashes.end()) return std::nullopt;
  return WorkerId{static_cast<uint32_t>(found - hashes.begin())};
}

void BlockLoops::set_totals(std::span<const double> values) {
  totals_ = values.empty() ? Totals() : Totals{values[0], {values.begin() + 1, values.end()}};
}

bool BlockLoops::open(BlockPass::Options options, const std::string& arguments,
                      const std::function<void(const Operations::Call&)>& meet) {
  boundaries_.before_collective(options.name);
  if (declared_.exact_steps()) options.purpose = Purpose::evaluation;
  const Position::InnerLoop loop{.name = options.name,
                                 .arguments = arguments,
                                 .count = static_cast<uint32_t>(options.plan.blocks.size()),
                                 .examples = options.only_reads ? 0 : options.plan.examples(),
                                 .evaluates = options.purpose == Purpose::evaluation};
  const Operations::Call call{
      .name = loop.name, .arguments = " of " + arguments, .precedes_use_of_model = true};
  if (!position_.target()) {
    meet(call);
  } else if (!position_.is_target_loop(loop.name)) {
    set_totals(position_.recall(loop.name));
    return false;
  } else if (const Position::InnerLoop saved = boundaries_.arrive_in(loop); saved.has_ended()) {
    set_totals(saved.result);
    position_.epoch() ? boundaries_.pass_end_of_loop() : boundaries_.end_loop(false);
    return false;
  } else if (saved.arguments != arguments) {
    slot_.try_once(report_other_blocks);
    model_.stamps.end_loop(saved.count);
    operations_.run(call);  // the log forgets the finished blocks
  }
  // A program may evaluate other weights than it trains, if they are in its own memory.
  options.has_boundaries =
      position_.obstacle().empty() && (!loop.evaluates || (position_.epoch() && has_only_tables()));
  if (options.has_boundaries) boundaries_.mark(loop);
  changes_before_ = operations_.passes_with_changes();
  slot_.until_done(
      [&](WorkerGeneration& generation) { pass_.open(generation, std::move(options)); });
  operations_.enter_blocks();
  return true;
}

void BlockLoops::close() {
  const BlockPass::Options& options = pass_.options();
  const PassTotals& totals = pass_.totals();
  slot_.until_done([&](WorkerGeneration& generation) { model_.mirrored.refresh(generation); });
  operations_.leave_blocks(!options.holds_blocks && has_only_tables());
  set_totals(totals.blocks);
  const bool has_trained = operations_.passes_with_changes() > changes_before_;
  if (has_trained && records_.counts_work()) {
    std::optional<double> spread;
    if (declared_.averages_tables() && !config_.sync.average.rule.merges()) {
      spread = std::sqrt(totals.reduced[0] / std::max(totals.reduced[1], 1e-30));
    }
    records_.add_blocks(static_cast<uint64_t>(totals_.examples), totals.ended, spread);
  }
  options.has_boundaries ? boundaries_.mark_blocks(totals.blocks)
                         : position_.keep_result(options.name, totals.blocks);
  if (has_trained && !position_.has_boundary_ahead())
    return boundaries_.end_loop(options.has_boundaries);
  if (options.has_boundaries) boundaries_.pass_end_of_loop();
}

std::optional<Examples> BlockLoops::first_examples(size_t count, size_t size,
                                                   const BlockOptions& given) {
  const std::string arguments =
      fmt::format("{} examples in blocks of {}{}{}", count, size, given.shuffle ? "" : " in order",
                  given.data.empty() ? "" : " (" + given.data + ")");
  if (size == 0 || size > UINT32_MAX || count / size >= kMaxBlocks) {
    throw Error(
        fmt::format("blocks() of {}: a block must have 1 to {} examples, and a loop must have "
                    "fewer than {} blocks",
                    arguments, UINT32_MAX, kMaxBlocks));
  }
  BlockPass::Options options{.name = "blocks()", .purpose = given.purpose, .holds_blocks = true};
  options.plan.in_order = !given.shuffle;
  for (size_t first = 0; first < count; first += size) {
    options.plan.blocks.push_back({static_cast<uint32_t>(std::min(size, count - first))});
  }
  options.synchronise = [this](WorkerGeneration& generation) {
    operations_.synchronise(generation, "the end of blocks()");
  };
  if (!open(std::move(options), arguments, [this](auto& call) { operations_.run(call); }))
    return std::nullopt;
  return next_examples(count, size);
}

std::optional<Examples> BlockLoops::next_examples(size_t count, size_t size) {
  if (pass_.current() && !stepped_in_block_) step(0);
  stepped_in_block_ = false;
  slot_.until_done([&](WorkerGeneration& generation) {
    model_.reads.push_edits(generation);
    if (const Work* work = pass_.current())
      pass_.finish_block(generation, pass_.options().plan.blocks[work->block].examples);
    pass_.take_block(generation);
  });
  if (!pass_.current()) return close(), std::nullopt;
  slot_.until_done([&](WorkerGeneration& generation) { model_.mirrored.refresh(generation); });
  const size_t first = pass_.current()->block * size;
  return Examples(first, std::min(count, first + size));
}

void BlockLoops::for_each_block(const BlockPlan& plan, const std::function<void(Block&)>& body) {
  const auto synchronise = [this](WorkerGeneration& generation) {
    operations_.note_changes();
    model_.end_training_pass(generation);
    // The saved model must be the one that was evaluated last, even if a node fails in between.
    const Position::Epoch* epoch = position_.epoch();
    if (epoch && epoch->index + 1 == epoch->count) generation.state->gather();
    require_equal_replicas(generation, epoch ? epoch->index : 0);
  };
  // To save time, later epochs do not check that all workers have the same plan.
  const auto meet = [&](const Operations::Call& call) {
    if (position_.epoch() && position_.epoch()->index > 0 && has_only_tables()) {
      return operations_.require_no_updates("the last collective operation", call.name);
    }
    require_distinct_pairs_of_groups(plan);
    operations_.run(call);
  };
  const std::string arguments =
      fmt::format("{} blocks with plan {:08x}", plan.blocks.size(), hash_of(plan) >> 32);
  if (!open({.name = "for_each_block()", .plan = plan, .synchronise = synchronise}, arguments,
            meet))
    return;
  const Grid grid(declared_, plan);
  slot_.until_done([&](WorkerGeneration& generation) {
    while (const Work* work = pass_.take_block(generation)) {
      model_.access.note_change();
      model_.mirrored.refresh(generation);
      Block block(grid, generation.state->training(), *work, plan.blocks[work->block].examples);
      body(block);
      model_.reads.push_edits(generation);
      pass_.finish_block(generation, block.examples_);
    }
  });
  close();
}

void BlockLoops::evaluate_parts(WorkerGeneration& generation, const Evaluation& evaluation) {
  const auto sums_of = [&](uint32_t part) {
    const Instant start = generation.port.now();
    const Duration blocked = generation.blocked();
    std::vector<double> sums(evaluation.sums);
    evaluation.evaluate(part, generation.state->evaluation(), sums);
    generation.evaluating =
        generation.evaluating + (generation.port.now() - start) - (generation.blocked() - blocked);
    return sums;
  };
  // Each part is evaluated on the node that has its partition. If some parts may have been done in
  // an earlier generation, the scheduler assigns the parts instead.
  const bool rotates = generation.node.tables.rotated() && generation.place().nodes > 1;
  if (rotates && evaluation.partition_of && generation.closed_last_pass && !generation.stopping()) {
    std::vector<BlockDone> done;
    for_each_local_part(generation, evaluation, [&](uint32_t part) {
      std::vector<double>& values = done.emplace_back(part, sums_of(part)).values;
      values.insert(values.begin(), 1);  // its examples
    });
    return pass_.close_with(generation, std::move(done));
  }
  while (const Work* work = pass_.take_block(generation)) {
    pass_.sums() = sums_of(work->block);
    pass_.finish_block(generation, 1);
    generation.state->evaluation().release_rows();
  }
}

std::vector<Metric> BlockLoops::evaluate(const Evaluation& evaluation) {
  BlockPass::Options options{
      .name = "evaluate()", .purpose = Purpose::evaluation, .only_reads = true};
  options.plan.blocks.assign(evaluation.parts, BlockSpec{.examples = 1});
  const Totals training_totals = totals_;
  const auto meet = [this](const Operations::Call& call) {
    operations_.ensure_updates_applied(call);
  };
  if (open(std::move(options), fmt::format("{} parts", evaluation.parts), meet)) {
    slot_.until_done([&](WorkerGeneration& generation) { evaluate_parts(generation, evaluation); });
    close();
  }
  std::vector<double> sums = std::exchange(totals_, training_totals).sums;
  sums.resize(evaluation.sums);
  return evaluation.metrics(sums);
}

void BlockLoops::add(double value, size_t which) {
  if (!pass_.current())
    throw Error("add() can only be called in a loop over blocks; use sum() elsewhere");
  if (which >= kMaxSums) {
    throw Error(
        fmt::format("add() supports {} sums, so index {} is out of range; use a table for more",
                    kMaxSums, which));
  }
  if (which >= pass_.sums().size()) pass_.sums().resize(which + 1);
  pass_.sums()[which] += value;
}

void BlockLoops::step(size_t examples) {
  boundaries_.before_write();
  stepped_in_block_ = true;
  const Work* work = pass_.current();
  model_.step(examples > 0 ? examples
              : work       ? pass_.options().plan.blocks[work->block].examples
                           : 1);
}

}  // namespace hemiola::runtime
