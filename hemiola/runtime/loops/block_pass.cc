#include "hemiola/runtime/loops/block_pass.h"

#include <utility>

#include "hemiola/core/random.h"
#include "hemiola/runtime/loops/held_blocks.h"

namespace hemiola::runtime {

void BlockPass::begin_generation(WorkerGeneration& generation) {
  generation.after_step = [this, &generation](size_t n) {
    model_.expiry.count_step();
    display_.after_step_in_block(generation, n);
  };
  display_.begin_generation();
  if (!options_.holds_blocks) current_.reset();
  if (!options_.holds_blocks || generation.has_missed_result()) finished_.clear();
  if (generation.node.first_pass || generation.was_concluded) return;
  std::vector<uint32_t> own;
  for (const FinishedBlock& finished : finished_) own.push_back(finished.block.block);
  if (current_) own.push_back(current_->work.block);
  share_held_blocks(generation, declared_, model_.stamps, own, options_.plan.blocks.size());
  if (!finished_.empty()) {
    const uint64_t point = generation.state->request_safe_point(false);
    for (FinishedBlock& finished : finished_) finished.safe_point = point;
  }
  if (!current_) return;
  current_->timed = false;
  // The scheduler learns the plan from a request of the leader's worker. That worker may be busy
  // with a long block, so the request is sent now.
  if (!generation.is_leader()) return;
  open_client(generation);
  generation.blocks.request();
}

void BlockPass::open(WorkerGeneration& generation, Options options) {
  options_ = std::move(options);
  if (options_.purpose == Purpose::evaluation)
    generation.meter.switch_to(record::Activity::evaluating);
  display_.begin_blocks(options_.plan.examples());
}

std::shared_ptr<const BlockPlan> BlockPass::plan_for(WorkerGeneration& generation) const {
  BlockPlan plan = options_.plan;
  if (options_.only_reads) return std::make_shared<const BlockPlan>(std::move(plan));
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

void BlockPass::open_client(WorkerGeneration& generation) {
  model_.mirrored.end_mean();
  generation.begin_new_work();
  const bool evaluates = options_.only_reads;
  const bool rotates = generation.node.tables.rotated() && generation.place().nodes > 1;
  // An evaluation belongs to the loop before it. The order of blocks does not depend on the number
  // of the pass, so a run that is resumed with more epochs equals one that was never interrupted.
  const uint32_t loop = evaluates && loops_ > 0 ? loops_ - 1 : loops_;
  const bool continues = generation.blocks.is_open(position_.pass());  // after a pause
  const uint64_t seed = mix(mix(config_.seed, loop), 2 * loop + (evaluates ? 1 : 0));
  const uint32_t look_ahead = rotates ? 2U : options_.plan.looks_ahead ? 1U : 0U;
  generation.blocks.open({.number = position_.pass(),
                          .plan = plan_for(generation),
                          .seed = seed,
                          .fixed = config_.sync.strict,
                          .look_ahead = evaluates ? 0U : look_ahead,
                          .always_requests_ahead = evaluates || rotates,
                          .batches = !evaluates && !uses_stamps(),
                          .one_at_a_time = uses_stamps(),
                          .trains = !evaluates,
                          .may_stop = may_stop()},
                         finished_);
  opened_at_ = generation.job_seconds();
  if (evaluates || continues) return;
  generation.model_is_evaluated = false;
  generation.state->begin_pass(loop);
}

const Work* BlockPass::take_block(WorkerGeneration& generation) {
  generation.meter.end_work();
  generation.meter.work.set_in_collective(true);
  std::optional<PassTotals> totals = operations_.begin(generation);
  if (!totals && !generation.blocks.is_open(position_.pass())) {
    const bool all_are_here = generation.closed_last_pass || !options_.holds_blocks;
    if (all_are_here && generation.stopping() && may_stop()) pause(generation);
    if (uses_stamps())
      prepare_stamps(generation, declared_, model_.stamps, options_.plan.blocks.size());
    if (options_.has_boundaries && !options_.only_reads)
      checkpoints_.keep_start_of_pass(generation);
    open_client(generation);
  }
  while (!totals) {
    if (auto work = options_.plan.blocks.empty() ? std::nullopt : generation.blocks.next()) {
      work->epoch = position_.epoch() ? position_.epoch()->index : loops_;
      current_ = {*work, generation.port.now(), generation.blocked()};
      generation.meter.begin_work(
          options_.only_reads ? WorkNote::Kind::evaluation : WorkNote::Kind::block, loops_,
          work->block);
      sums_.clear();
      if (options_.holds_blocks) model_.stamps.begin_block(work->block);
      return current();
    }
    if (options_.synchronise) options_.synchronise(generation);
    totals = try_to_close(generation, generation.blocks.all_finished());
    if (totals) break;
    generation.blocks.pauses_after_repeats = false;
    pause(generation);
    open_client(generation);
  }
  end(generation, std::move(*totals));
  return nullptr;
}

void BlockPass::pause(WorkerGeneration& generation) {
  if (options_.has_boundaries) {
    if (!generation.start_of_pass) boundaries_.mark_blocks();
    boundaries_.pause_in_pass(generation);
  } else if (generation.stopping() && may_stop()) {
    boundaries_.conclude(generation, Concluded::early);
  }
}

void BlockPass::finish_block(WorkerGeneration& generation, double examples) {
  const CurrentBlock block = *std::exchange(current_, std::nullopt);
  model_.stamps.end_block();
  generation.meter.work.advance();
  std::vector<double> values{examples};
  values.insert(values.end(), sums_.begin(), sums_.end());
  // The block is added to the list before any call that could abort the attempt. A training block
  // may be reported only when its updates are backed up, so its safe point is UINT64_MAX until
  // request_safe_point() returns the real one.
  finished_.push_back({{block.work.block, std::move(values)}, 0});
  if (options_.only_reads) return;
  finished_.back().safe_point = UINT64_MAX;
  finished_.back().safe_point = generation.state->request_safe_point(false);
  generation.watch_memory();
  display_.after_block(examples, sums_.empty() ? 0 : sums_[0]);
  if (!block.timed) return;
  const Duration took = generation.port.now() - block.began;
  const Duration busy = took - (generation.blocked() - block.blocked_before);
  const ReplicaSet* replicas = generation.node.replicas;
  generation.blocks.adapt(took, busy, examples > 0, generation.place(),
                          replicas && replicas->shared());
  if (examples > 0) display_.record_block_cost(static_cast<double>(busy.ns) / examples);
  // A loop that trains asks even without boundaries, so that the user learns of the obstacle.
  if (options_.has_boundaries || (model_.access.has_changed() && !position_.obstacle().empty())) {
    generation.blocks.asks_for_pause = boundaries_.wants_pause(generation, opened_at_);
  }
}

std::optional<PassTotals> BlockPass::try_to_close(WorkerGeneration& generation,
                                                  std::vector<BlockDone> done) {
  const ReplicaSet* replicas = generation.node.replicas;
  const auto spread =
      replicas && !replicas->shared() ? generation.state->spread() : SharedState::Spread{};
  auto totals = operations_.close(generation, "the end of " + options_.name,
                                  {spread.distance2, spread.mean2}, std::move(done));
  finished_.clear();
  if (totals && options_.only_reads) {
    // Parts that were evaluated before rows were lost say nothing about the present model.
    generation.model_is_evaluated =
        !generation.log().history().has_lost_rows_since(position_.pass() - 1);
  }
  return totals;
}

void BlockPass::close_with(WorkerGeneration& generation, std::vector<BlockDone> done) {
  end(generation, *try_to_close(generation, std::move(done)));
}

void BlockPass::end(WorkerGeneration& generation, PassTotals totals) {
  generation.meter.switch_to(record::Activity::computing);
  generation.meter.work.set_in_collective(false);
  finished_.clear();
  totals_ = std::move(totals);
  if (totals_.blocks.empty()) totals_.blocks = {0};
  if (options_.only_reads) return;
  ++loops_;
  model_.stamps.end_loop(options_.plan.blocks.size());
}

}  // namespace hemiola::runtime
