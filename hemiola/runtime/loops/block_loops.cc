#include "hemiola/runtime/loops/block_loops.h"

#include <fmt/core.h>

#include <algorithm>
#include <cmath>
#include <utility>

#include "hemiola/cluster/block_scheduler.h"
#include "hemiola/core/hash.h"
#include "hemiola/core/random.h"
#include "hemiola/runtime/files/run_report.h"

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

void require_distinct_pairs_of_groups(const BlockPlan& plan) {
  std::vector<std::pair<uint32_t, uint32_t>> pairs;
  for (const BlockSpec& block : plan.blocks) {
    if (block.row_group == BlockSpec::kNoGroup || block.column_group == BlockSpec::kNoGroup) return;
    pairs.emplace_back(block.row_group, block.column_group);
  }
  std::ranges::sort(pairs);
  const auto twice = std::ranges::adjacent_find(pairs);
  if (twice == pairs.end()) return;
  throw Error(
      fmt::format("for_each_block(): two blocks of the plan have row group {} and column group {}; "
                  "join them into one block",
                  twice->first, twice->second));
}

// Concatenates the lists of all workers. A first sum tells each worker where its list ends.
std::vector<uint32_t> all_gather(WorkerGeneration& generation, const std::vector<uint32_t>& own) {
  const uint32_t self = generation.port.worker().value;
  std::vector<double> ends(generation.place().workers());
  std::fill(ends.begin() + self, ends.end(), static_cast<double>(own.size()));
  ends = generation.sum(std::move(ends));
  if (ends.back() == 0) return {};
  std::vector<double> all(static_cast<size_t>(ends.back()));
  std::ranges::copy_backward(own, all.begin() + static_cast<ptrdiff_t>(ends[self]));
  all = generation.sum(std::move(all));
  return {all.begin(), all.end()};
}

}  // namespace

std::optional<WorkerId> first_unequal_worker(std::span<const double> hashes) {
  const auto found = std::ranges::find_if(hashes, [&](double hash) { return hash != hashes[0]; });
  if (found == hashes.end()) return std::nullopt;
  return WorkerId{static_cast<uint32_t>(found - hashes.begin())};
}

const char* BlockLoops::loop_name() const {
  return kind_ == Kind::copying     ? "the end of blocks()"
         : kind_ == Kind::zero_copy ? "the end of for_each_block()"
                                    : "the end of evaluate()";
}

void BlockLoops::begin_generation(WorkerGeneration& generation) {
  generation.after_step = [this, &generation](size_t n) {
    expiry_.count_step();
    report_progress(generation, n);
  };
  examples_before_generation_.reset();
  if (kind_ != Kind::copying) current_block_.reset();
  if (kind_ != Kind::copying || generation.catching_up()) finished_.clear();
  if (generation.node.first_pass || generation.was_concluded) return;
  share_held_blocks(generation);
  if (!finished_.empty()) {
    const uint64_t point = generation.state->request_safe_point(false);
    for (FinishedBlock& finished : finished_) finished.safe_point = point;
  }
  if (!current_block_) return;
  current_block_->timed = false;
  // The scheduler learns the plan from a request of the leader's worker. That worker may be busy
  // with a long block, so the request is sent now.
  if (!generation.is_leader()) return;
  open_pass(generation);
  generation.blocks.request();
}

void BlockLoops::share_held_blocks(WorkerGeneration& generation) {
  std::vector<uint32_t> own;
  for (const FinishedBlock& finished : finished_) own.push_back(finished.block.block);
  if (current_block_) own.push_back(current_block_->work.block);
  const std::vector<uint32_t> all = all_gather(generation, own);
  generation.blocks.held_pass = generation.log().pass();
  generation.blocks.held = {all.begin(), all.end()};
  if (declared_.has_stamps() && !all.empty()) plan_repeats(generation, !own.empty());
}

void BlockLoops::plan_repeats(WorkerGeneration& generation, bool in_loop) {
  std::vector<double> loop(3);
  if (in_loop) {
    loop = {1, static_cast<double>(position_.counters.blocks_before),
            static_cast<double>(plan_.blocks.size())};
  }
  loop = generation.sum(std::move(loop));
  const auto first_block = static_cast<uint64_t>(loop[1] / loop[0]);
  std::vector<bool> is_unfinished(static_cast<size_t>(loop[2] / loop[0]));
  for (uint32_t b = 0; b < is_unfinished.size(); ++b) is_unfinished[b] = !generation.log().has(b);

  std::vector<uint32_t> pairs;
  for (const StampedBlock& stamp : rows_.own_stamps(generation, first_block, is_unfinished)) {
    pairs.insert(pairs.end(), {stamp.worker, stamp.block});
  }
  pairs = all_gather(generation, pairs);
  std::set<StampedBlock> unfinished;
  for (size_t i = 0; i < pairs.size(); i += 2) unfinished.insert({pairs[i], pairs[i + 1]});

  constexpr uint32_t kNoBlock = UINT32_MAX;
  uint32_t own_block = finished_.empty() ? kNoBlock : finished_.front().block.block;
  if (current_block_) own_block = current_block_->work.block;
  pairs = all_gather(generation, {rows_.worker(), own_block});
  std::map<uint32_t, std::optional<uint32_t>> held;
  for (size_t i = 0; i < pairs.size(); i += 2) {
    held[pairs[i]] = pairs[i + 1] == kNoBlock ? std::nullopt : std::optional(pairs[i + 1]);
  }

  Repeats repeats = assign_repeats(held, unfinished);
  const std::vector<uint32_t>& own = repeats.blocks[rows_.worker()];
  generation.blocks.repeats = {own.begin(), own.end()};
  generation.blocks.pauses_after_repeats = repeats.need_pause;
  for (const StampedBlock& stamp : unfinished) generation.blocks.held.insert(stamp.block);
}

void BlockLoops::prepare_stamps(WorkerGeneration& generation) {
  if (generation.closed_last_pass) {
    // Nobody pushes until every log has reached this pass, so no other pass has half-done blocks.
    generation.sum({});
  } else if (!generation.node.first_pass && generation.blocks.held.empty()) {
    // No worker could describe the loop when the generation began, and none is busy with a block.
    plan_repeats(generation, true);
  }
}

void BlockLoops::open(Kind kind, BlockPlan plan, Purpose purpose, const std::string& data) {
  slot_.until_done([&](WorkerGeneration& generation) {
    // With exact steps, loops over blocks do not train.
    if (purpose == Purpose::evaluation || declared_.exact_steps()) {
      generation.meter.switch_to(record::Activity::evaluating);
    }
    kind_ = kind;
    plan_ = std::move(plan);
  });
  // A run that resumes with another number of epochs may be inside its epochs where the checkpoint
  // was already past them, or the reverse. The two loops over blocks must then have different
  // hashes even if their plans are equal, so that one does not inherit the other's finished blocks.
  plan_hash_ = static_cast<double>((hash_of(plan_) >> 32) + position_.ended_epoch_loops);
  if (!data.empty()) plan_hash_ += static_cast<double>(hash_bytes(data) >> 32);
  plan_examples_ = plan_.examples();
  files_.loop_examples = kind == Kind::evaluation ? 0 : plan_examples_;
  own_totals_ = {};
  trains_ = kind == Kind::zero_copy;
  operations_.inside_blocks = true;
}

std::shared_ptr<const BlockPlan> BlockLoops::plan_for(WorkerGeneration& generation) const {
  BlockPlan plan = plan_;
  if (kind_ == Kind::evaluation) return std::make_shared<const BlockPlan>(std::move(plan));
  // Averaged replicas do not share AdaGrad's sums, and learn worse if they get the same blocks in
  // every pass.
  plan.stays = !config_.sync.averages() || config_.sync.average.rule.merges();
  const TableSet& tables = generation.node.tables;
  // A worker must not hold a column while it waits for others in a round of averaging.
  plan.workers_reserve_columns = !generation.node.borrowed_replicas && !config_.sync.strict &&
                                 should_reserve_columns(plan, tables);
  // Tell the scheduler each partition's home, so that it does not move the partitions of the
  // surviving nodes after a failure.
  if (tables.rotated() && tables.recovers()) {
    const uint32_t partitions = tables.options(TableId{0}).spec.rows;
    for (const NodeId home : table::homes_of(partitions, tables.place(), tables.roster())) {
      plan.homes.push_back(home.value);
    }
  }
  return std::make_shared<const BlockPlan>(std::move(plan));
}

void BlockLoops::open_pass(WorkerGeneration& generation) {
  rows_.abandon_average();
  generation.begin_new_work();
  const bool evaluates = kind_ == Kind::evaluation;
  const bool rotates = generation.node.tables.rotated() && generation.place().nodes > 1;
  // An evaluation belongs to the loop before it. The order of blocks does not depend on the number
  // of the pass, so a run that is resumed with more epochs equals one that was never interrupted.
  const uint32_t loops = position_.counters.block_loops;
  const uint32_t loop = evaluates && loops > 0 ? loops - 1 : loops;
  const bool continues = generation.blocks.is_open(position_.pass);  // after a pause
  const uint64_t seed = mix(mix(config_.seed, loop), 2 * loop + (evaluates ? 1 : 0));
  generation.blocks.open({.number = position_.pass,
                          .plan = plan_for(generation),
                          .seed = seed,
                          .fixed = config_.sync.strict,
                          .look_ahead = evaluates           ? 0U
                                        : rotates           ? 2U
                                        : plan_.looks_ahead ? 1U
                                                            : 0U,
                          .always_requests_ahead = evaluates || rotates,
                          .batches = !evaluates && !uses_stamps(),
                          .one_at_a_time = uses_stamps()},
                         finished_);
  pass_opened_ = generation.port.now();
  if (evaluates || continues) return;
  generation.model_is_evaluated = false;
  generation.state->begin_pass(loop);
}

// A run may be resumed in the middle of a pass with data that are cut into other blocks, or with a
// number of epochs that leads to another loop. Each finished block has the plan_hash_ of its loop,
// so all workers notice that.
void BlockLoops::discard_blocks_of_other_plan(WorkerGeneration& generation) {
  if (position_.pass != generation.log().pass()) return;
  const auto of_this_plan = [&](const auto& done) {
    return done.second.size() >= kFirstSumInBlock && done.second[kPlanInBlock] == plan_hash_;
  };
  if (std::ranges::all_of(generation.log().done(), of_this_plan)) return;
  if (generation.is_newcomer()) {
    generation.fail(
        Error(fmt::format("this new process has {} examples in {} blocks, which are not those that "
                          "the job is working "
                          "on; all nodes must have the same data and options",
                          plan_examples_, plan_.blocks.size())));
  }
  operations_.discard_pass(generation);
  if (RunReport* report = generation.report()) {
    report->events().text(
        "the blocks of the data or the number of epochs have changed, so the interrupted loop over "
        "blocks does not continue where it stopped; its updates so far are kept\n");
  }
}

bool BlockLoops::take_block(WorkerGeneration& generation) {
  generation.meter.work.end();
  generation.meter.work.set_in_collective(true);
  std::optional<PassTotals> totals = operations_.recorded(generation, loop_name());
  if (!totals && !generation.blocks.is_open(position_.pass)) {
    if (kind_ != Kind::copying) operations_.stop_if_requested(generation);
    discard_blocks_of_other_plan(generation);
    if (uses_stamps()) prepare_stamps(generation);
    if (kind_ != Kind::evaluation) files_.take_snapshot(generation);
    open_pass(generation);
  }
  while (!totals) {
    if (auto work = plan_.blocks.empty() ? std::nullopt : generation.blocks.next()) {
      work->epoch = position_.epoch ? position_.epoch->index : position_.counters.block_loops;
      current_block_ = {*work, generation.port.now(), generation.blocked()};
      generation.meter.work.begin(
          kind_ == Kind::evaluation ? WorkNote::Kind::evaluation : WorkNote::Kind::block,
          position_.counters.block_loops, work->block);
      added_.clear();
      stepped_in_block_ = false;
      position_.changed = position_.changed || kind_ == Kind::zero_copy;
      // Only this kind of loop reports its blocks in time for the stamps of exact tables.
      if (kind_ == Kind::copying) rows_.begin_block(position_.counters.blocks_before + work->block);
      return true;
    }
    totals = try_to_close(generation);
    if (totals) break;
    operations_.stop_if_requested(generation);
    if (!std::exchange(generation.blocks.pauses_after_repeats, false)) {
      files_.checkpoint_within_pass(generation);
    }
    open_pass(generation);
  }
  end_loop(generation, *totals);
  return false;
}

void BlockLoops::finish_block(WorkerGeneration& generation, double examples) {
  const CurrentBlock block = *std::exchange(current_block_, std::nullopt);
  rows_.end_block();
  generation.meter.work.advance();
  std::vector<double> values{plan_hash_, examples};
  values.insert(values.end(), added_.begin(), added_.end());
  // The block is added to the list before any call that could abort the attempt. A training block
  // may be reported only when its updates are backed up, so its safe point is UINT64_MAX until
  // request_safe_point() returns the real one.
  finished_.push_back({{block.work.block, std::move(values)}, 0});
  if (kind_ == Kind::evaluation) return;
  finished_.back().safe_point = UINT64_MAX;
  finished_.back().safe_point = generation.state->request_safe_point(false);
  generation.watch_memory();
  if (examples > 0) generation.meter.count_block();
  own_totals_.examples += examples;
  own_totals_.sums = {own_totals_[0] + (added_.empty() ? 0 : added_[0])};
  if (!block.timed) return;
  const Duration took = generation.port.now() - block.began;
  const Duration busy = took - (generation.blocked() - block.blocked_before);
  const ReplicaSet* replicas = generation.node.replicas;
  generation.blocks.adapt(took, busy, examples > 0, generation.place(),
                          replicas && replicas->shared());
  if (examples > 0) files_.record_block_cost(static_cast<double>(busy.ns) / examples);
  if (const Checkpoints* checkpoints = generation.node.checkpoints;
      checkpoints && generation.is_leader()) {
    generation.blocks.asks_for_pause = checkpoints->is_overdue(
        generation.job_seconds(), (generation.port.now() - pass_opened_).seconds());
  }
}

std::optional<PassTotals> BlockLoops::try_to_close(WorkerGeneration& generation) {
  SharedState& state = *generation.state;
  if (kind_ == Kind::copying) {
    trains_ = operations_.synchronise(generation, loop_name()) || trains_;
  } else if (kind_ == Kind::zero_copy) {
    rows_.push_changes_together(generation);
    replicas_.end_exchanges(generation);
    state.end_pass();
    replicas_.average(generation);
    expiry_.remove_expired_rows(generation);
    position_.changed = position_.stepped = false;
    // Gather the model after the last epoch, so that the saved model equals the one that was
    // evaluated last, even if a node fails in between.
    const auto& epoch = position_.epoch;
    if (epoch && epoch->index + 1 == epoch->count) state.gather();
    require_equal_replicas(generation, epoch ? epoch->index : 0);
  }
  const ReplicaSet* replicas = generation.node.replicas;
  const auto spread = replicas && !replicas->shared() ? state.spread() : SharedState::Spread{};
  auto totals = operations_.close(generation, loop_name(),
                                  {trains_ ? 1.0 : 0.0, spread.distance2, spread.mean2},
                                  generation.blocks.all_finished());
  finished_.clear();
  if (totals && kind_ == Kind::evaluation) {
    // Parts that were evaluated before rows were lost say nothing about the present model.
    const uint32_t closed_pass = position_.pass - 1;
    generation.model_is_evaluated = !generation.log().history().has_lost_rows_since(closed_pass);
  }
  return totals;
}

void BlockLoops::end_loop(WorkerGeneration& generation, const PassTotals& totals) {
  generation.meter.switch_to(record::Activity::computing);
  generation.meter.work.set_in_collective(false);
  operations_.inside_blocks = false;
  position_.after_zero_copy = kind_ != Kind::copying && can_omit_barriers();
  files_.loop_examples = 0;
  finished_.clear();
  std::vector<double> blocks = totals.blocks;
  blocks.resize(std::max(blocks.size(), kFirstSumInBlock));
  totals_ = {blocks[kExamplesInBlock], {blocks.begin() + kFirstSumInBlock, blocks.end()}};
  if (kind_ == Kind::evaluation) {
    position_.last_evaluation = position_.pass - 1;
    return;
  }
  ++position_.counters.block_loops;
  position_.counters.blocks_before += plan_.blocks.size();
  if (totals.reduced[0] == 0) return;
  if (!position_.epoch) return position_.after_loop();
  EpochRecord& record = position_.records.back();
  record.samples += static_cast<uint64_t>(totals_.examples);
  record.seconds = totals.ended - position_.epoch->began;
  record.elapsed = totals.ended;
  if (declared_.averages_tables() && !config_.sync.average.rule.merges()) {
    // Both values are sums over the workers: reduced[1] of the squared distances to the mean, and
    // reduced[2] of the mean's squared length.
    record.spread = std::sqrt(totals.reduced[1] / std::max(totals.reduced[2], 1e-30));
  }
}

void BlockLoops::open_examples(size_t count, size_t size, Purpose purpose,
                               const std::string& data) {
  const std::string arguments = fmt::format(" of {} examples in blocks of {}{}", count, size,
                                            data.empty() ? "" : " (" + data + ")");
  if (size == 0 || size > UINT32_MAX || count / size >= kMaxBlocks) {
    throw Error(fmt::format(
        "blocks(){}: a block must have 1 to {} examples, and a loop must have fewer than {} blocks",
        arguments, UINT32_MAX, kMaxBlocks));
  }
  operations_.run({"blocks()", arguments});
  example_count_ = count;
  block_size_ = size;
  BlockPlan plan;
  for (size_t first = 0; first < count; first += size) {
    plan.blocks.push_back({static_cast<uint32_t>(std::min(size, count - first))});
  }
  open(Kind::copying, std::move(plan), purpose, data);
}

std::optional<Examples> BlockLoops::next_examples() {
  if (current_block_ && !stepped_in_block_) step(0);
  slot_.until_done([&](WorkerGeneration& generation) {
    rows_.push_edits(generation);
    if (current_block_) finish_block(generation, plan_.blocks[current_block_->work.block].examples);
    take_block(generation);
  });
  slot_.until_done([&](WorkerGeneration& generation) { rows_.refresh_replicas(generation); });
  if (!current_block_) return std::nullopt;
  const size_t first = current_block_->work.block * block_size_;
  return Examples(first, std::min(example_count_, first + block_size_));
}

void BlockLoops::for_each_block(const BlockPlan& plan, const std::function<void(Block&)>& body) {
  operations_.require_outside_blocks("for_each_block()");
  // Check that all workers have come here with the same plan, because they would otherwise wait for
  // each other in different places. To save time, later epochs omit this operation. The program
  // must then not have pushed, because a checkpoint during the loop would have pushes that no
  // operation in its log accounts for, and a resumed run would repeat them.
  if (!position_.epoch || position_.epoch->index == 0 || !can_omit_barriers()) {
    require_distinct_pairs_of_groups(plan);
    operations_.run({"for_each_block()", fmt::format(" with plan {:08x}", hash_of(plan) >> 32)});
  } else {
    operations_.require_no_updates("the last collective operation", "for_each_block()");
  }
  open(Kind::zero_copy, plan, Purpose::training);
  slot_.until_done([&](WorkerGeneration& generation) {
    while (take_block(generation)) {
      rows_.refresh_replicas(generation);
      const Work& work = current_block_->work;
      Block block(*this, generation.state->training(), work, plan_.blocks[work.block].examples);
      body(block);
      rows_.push_edits(generation);
      finish_block(generation, block.examples_);
    }
  });
  slot_.until_done([&](WorkerGeneration& generation) { rows_.refresh_replicas(generation); });
}

PartitionRows BlockLoops::partition(const Block& block, TableId table) {
  const DeclaredTable& declared = declared_.table(table);
  const auto& ranges = declared.details.partitions;
  const auto& first_ranges = declared_.table(TableId{0}).details.partitions;
  const auto partition_of = [&](uint32_t index) {
    const BlockSpec& spec = plan_.blocks[index];
    return Key{table.value == 0 ? spec.row_group : spec.column_group - first_ranges[0].count};
  };
  if (declared.exact) {
    throw Error(
        fmt::format("`{}` is exact: use push() in blocks(), not partition()", declared.spec.name));
  }
  if (table.value > 1 || ranges.size() != 1 || first_ranges.size() != 1 ||
      partition_of(block.index()).value >= ranges[0].count) {
    throw Error(fmt::format("partition() of `{}` needs a plan that grid() created for that table",
                            declared.spec.name));
  }
  const Key partition = partition_of(block.index());
  const uint32_t count = ranges[0].count;
  Parameters& parameters = block.parameters();
  PartitionRows rows;
  if (declared_.rotates()) {
    const Key later = partition_of(block.work().last_known.value_or(block.index()));
    parameters.prefetch(table, std::array{partition, later}, 0, 1);
    parameters.rows(table, {&partition, 1}, Access::write, {&rows.base_, 1});
    rows.stride_ = declared.spec.row_length;
  } else if (const auto direct = parameters.direct(table)) {
    rows.base_ = direct->base + partition.value * direct->stride;
    rows.stride_ = count * direct->stride;
  } else {
    std::vector<Key> keys(ranges[0].rows_in(static_cast<uint32_t>(partition.value)));
    for (uint32_t i = 0; i < keys.size(); ++i) keys[i] = Key{i * count + partition.value};
    rows.scattered_.resize(keys.size());
    parameters.rows(table, keys, Access::write, rows.scattered_);
  }
  return rows;
}

void BlockLoops::evaluate_parts(WorkerGeneration& generation, const Evaluation& evaluation) {
  const auto evaluate_part = [&](uint32_t part) {
    const Instant start = generation.port.now();
    const Duration blocked = generation.blocked();
    added_.assign(evaluation.sums, 0);
    evaluation.evaluate(part, generation.state->evaluation(), added_);
    generation.evaluating =
        generation.evaluating + (generation.port.now() - start) - (generation.blocked() - blocked);
    current_block_ = {Work{.block = part}};
    finish_block(generation, 1);
  };
  // Each part is evaluated on the node that has its partition. If some parts may have been done in
  // an earlier generation, the scheduler assigns the parts instead.
  const bool rotates = generation.node.tables.rotated() && generation.place().nodes > 1;
  if (rotates && evaluation.partition_of && generation.closed_last_pass && !generation.stopping()) {
    open_pass(generation);
    for_each_local_part(generation, evaluation, evaluate_part);
    return end_loop(generation, *try_to_close(generation));
  }
  while (take_block(generation)) {
    evaluate_part(current_block_->work.block);
    generation.state->evaluation().release_rows();
  }
}

std::vector<Metric> BlockLoops::evaluate(const Evaluation& evaluation) {
  operations_.ensure_updates_applied("evaluate()");
  BlockPlan plan;
  plan.blocks.assign(evaluation.parts, BlockSpec{.examples = 1});
  open(Kind::evaluation, std::move(plan), Purpose::evaluation);
  const Totals training_totals = totals_;
  slot_.until_done([&](WorkerGeneration& generation) { evaluate_parts(generation, evaluation); });
  // A replayed evaluation has pushed the replicas' changes, so they must be refreshed.
  slot_.until_done([&](WorkerGeneration& generation) { rows_.refresh_replicas(generation); });
  std::vector<double> sums = std::exchange(totals_, training_totals).sums;
  sums.resize(evaluation.sums);
  return evaluation.metrics(sums);
}

void BlockLoops::add(double value, size_t which) {
  if (!current_block_)
    throw Error("add() can only be called in a loop over blocks; use sum() elsewhere");
  if (which >= kMaxSums) {
    throw Error(
        fmt::format("add() supports {} sums, so index {} is out of range; use a table for more",
                    kMaxSums, which));
  }
  if (which >= added_.size()) added_.resize(which + 1);
  added_[which] += value;
}

void BlockLoops::step(size_t examples) {
  stepped_in_block_ = true;
  position_.worked_since_commit = true;
  if (examples == 0)
    examples = current_block_ ? plan_.blocks[current_block_->work.block].examples : 1;
  // An aborted step is not repeated, because clocks and rounds restart in each generation.
  bool begun = false;
  slot_.until_done([&](WorkerGeneration& generation) {
    rows_.push_changes_for_step(generation);
    const bool has_averaged = replicas_.resume_exchanges(generation);
    if (!std::exchange(begun, true) && !generation.catching_up()) {
      position_.stepped = true;
      generation.state->training().step(examples);
      if (!generation.node.steps && !has_averaged) replicas_.step(generation, examples);
    }
    rows_.refresh_replicas(generation);
  });
}

// Estimates the job's progress from this node's own examples, so that no message is needed.
void BlockLoops::report_progress(WorkerGeneration& generation, size_t examples) {
  if (generation.node.steps) return;  // with exact steps, loops over blocks do not train
  const uint64_t done =
      generation.node.examples_done.fetch_add(examples, std::memory_order_relaxed) + examples;
  RunReport* report = generation.report();
  if (!report) return;
  const auto per_epoch = static_cast<double>(std::max<uint64_t>(plan_examples_, 1));
  const uint32_t epoch = position_.epoch ? position_.epoch->index : 0;
  if (!examples_before_generation_) {
    examples_before_generation_ = epoch * per_epoch + examples_done_in(generation.log());
  }
  if (!report->events().wants_progress()) return;
  LiveState live;
  live.nodes = generation.place().nodes;
  const double in_generation = static_cast<double>(done) * live.nodes;
  const double in_job = *examples_before_generation_ + in_generation;
  live.epoch = epoch + 1;
  if (position_.epoch && !declared_.description().stops_early) live.epochs = position_.epoch->count;
  live.epoch_share = std::clamp(in_job / per_epoch - epoch, 0.0, 1.0);
  const double seconds = generation.seconds_since_begin();
  live.samples_per_second = seconds > 0 ? in_generation / seconds : 0;
  const double left = per_epoch * live.epochs - in_job;
  if (live.samples_per_second > 0 && left > 0) live.seconds_left = left / live.samples_per_second;
  if (own_totals_.examples > 0) live.loss = own_totals_[0] / own_totals_.examples;
  live.staleness = WorkerStats{generation.state->stats()}.total().staleness.mean();
  report->progress(live);
}

}  // namespace hemiola::runtime
