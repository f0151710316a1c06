#include "hemiola/cluster/work/work_coordinator.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "hemiola/cluster/log_text.h"

namespace hemiola {
namespace {

// A scheduler is kept between passes, because it remembers which rows each node had. A program
// whose plan differs in every pass must not accumulate schedulers, though.
constexpr size_t kMaxSchedulers = 16;

}  // namespace

Duration WorkCoordinator::elapsed(Instant now) const {
  return running_since_ ? elapsed_before_ + (now - *running_since_) : elapsed_before_;
}

void WorkCoordinator::set_clock(Duration elapsed, std::optional<Instant> running_since) {
  elapsed_before_ = elapsed;
  running_since_ = running_since;
}

void WorkCoordinator::on_membership_changed(Instant changed_at) {
  log_ = log_at_start_ = {};
  if (!interrupted_since_) interrupted_since_ = changed_at;
  unfinished_reported_ = 0;
  unfinished_assigned_ = std::max<uint64_t>(unfinished_assigned_, assigned_.size());
  rows_recovered_ = {};
  schedulers_.clear();
  recent_plans_.clear();
  planned_pass_.reset();
  waiting_for_plan_.clear();
  assigned_.clear();
  pass_meter_ = PassMeter(membership_.nodes(), membership_.workers());
  paused_ = false;
  reducer_ = Reducer(membership_.workers());
  complete_sum_.reset();
  block_reports_missing_ = 0;
  awaited_sums_.clear();
  finished_.clear();
}

void WorkCoordinator::on_ready(const Ready& ready) {
  log_.merge(ready.progress_log);
  unfinished_reported_ += ready.blocks_reassigned;
  rows_recovered_ += ready.rows;
}

void WorkCoordinator::start(Instant now) {
  // A new leader may not know how long the job has run.
  if (!running_since_ || elapsed(now) < log_.elapsed()) set_clock(log_.elapsed(), now);
  if (log_.history().empty()) log_.history().resumed_at = elapsed(now);
  if (log_.history().empty() && membership_.generation > Generation{1}) {
    // No node can join before work has begun, so the membership has changed because initial nodes
    // have failed or left.
    uint32_t lost = 0, left = 0;
    for (NodeId node{0}; node.value < options_.nodes; ++node.value) {
      if (!membership_.has(node)) ++(left_before_work_.contains(node) ? left : lost);
    }
    log_.history().add_departures_before_work(lost, left);
  }
  log_at_start_ =
      options_.sabotage == ClusterSabotage::reassigns_finished_blocks ? ProgressLog{} : log_;
  // A leader that assigned the blocks itself also knows those of the nodes that have failed.
  log_.history().begun(membership_, (now - *interrupted_since_).seconds(),
                       std::max(unfinished_reported_, unfinished_assigned_), rows_recovered_);
  if (rows_recovered_.lost() > 0) log_.history().record_lost_rows(log_.pass());
  interrupted_since_.reset();
  unfinished_assigned_ = 0;
}

std::optional<WorkCoordinator::OtherPlan> WorkCoordinator::on_plan(
    uint32_t pass, std::shared_ptr<const BlockPlan> plan, Instant now, Outbox& out) {
  if (knows_plan_of(pass)) return {};
  planned_pass_ = pass;
  examples_in_plan_ = static_cast<double>(plan->examples());
  const uint64_t hash = hash_of(*plan);
  const uint32_t workers_per_node = membership_.members.front().workers;
  schedulers_.try_emplace(hash, std::move(plan), membership_.workers(), workers_per_node,
                          log_at_start_.only_current_pass());
  std::erase(recent_plans_, hash);
  recent_plans_.push_back(hash);
  if (recent_plans_.size() > kMaxSchedulers) {
    schedulers_.erase(recent_plans_.front());
    recent_plans_.pop_front();
  }
  for (const WantBlock& want : std::exchange(waiting_for_plan_, {})) {
    if (auto other = on_want_block(want, now, out)) return other;
  }
  return {};
}

std::optional<WorkCoordinator::OtherPlan> WorkCoordinator::on_want_block(const WantBlock& want,
                                                                         Instant now, Outbox& out) {
  if ((stopping_ && want.may_stop) || paused_) {
    refuse_block(want, out);
    return {};
  }
  if (!knows_plan_of(want.pass)) {
    waiting_for_plan_.push_back(want);
    return {};
  }
  const NodeId node = node_of(want.worker, membership_);
  const auto blocks = static_cast<uint32_t>(scheduler().plan().blocks.size());
  if (want.pass == *planned_pass_ &&
      (want.blocks != blocks || want.plan_hash != scheduler().plan_hash())) {
    return OtherPlan{node, fmt::format("{} splits the training data into {} blocks and {} into "
                                       "{}{}: are the data files the same?",
                                       name_of(node), want.blocks, name_of(options_.self), blocks,
                                       want.blocks == blocks ? " different blocks" : "")};
  }
  const auto given = scheduler().assign_blocks(want.worker, want.pass, want.seed, want.unfinished,
                                               want.max_blocks);
  assigned_.insert(given.begin(), given.end());
  double examples = 0;
  for (const uint32_t block : given)
    examples += static_cast<double>(scheduler().plan().blocks[block].examples);
  if (want.pass == training_pass_ && examples > 0)
    pass_meter_.on_assigned(want.pass, *membership_.rank_of(node), given.size(),
                            examples / examples_in_plan_, now);
  out.send(node, Kind::give_block, encode(GiveBlock{want.worker, want.pass, given}));
  return {};
}

void WorkCoordinator::refuse_block(const WantBlock& want, Outbox& out) {
  const bool blocks_withheld = !knows_plan_of(want.pass) || scheduler().any_left(want.pass);
  out.send(node_of(want.worker, membership_), Kind::give_block,
           encode(GiveBlock{want.worker, want.pass, {}, blocks_withheld}));
}

void WorkCoordinator::stop(Outbox& out) {
  stopping_ = true;
  std::erase_if(waiting_for_plan_, [&](const WantBlock& want) {
    if (want.may_stop) refuse_block(want, out);
    return want.may_stop;
  });
}

void WorkCoordinator::on_blocks_done(const BlocksDone& done, Instant now, Outbox& out) {
  for (const BlockDone& block : done.blocks) {
    log_.add(done.pass, block);
    assigned_.erase(block.block);
  }
  --block_reports_missing_;
  announce_sum_if_due(now, out);
}

std::string WorkCoordinator::on_reduce_part(ReducePart part, Instant now, Outbox& out) {
  Reducer::Result result = reducer_.add(std::move(part));
  if (!result.sum) return result.error;
  block_reports_missing_ += result.sum->block_reports;
  complete_sum_ = std::move(result.sum);
  announce_sum_if_due(now, out);
  return {};
}

// The result goes to this node, which is the root of the tree of sums.
void WorkCoordinator::announce_sum_if_due(Instant now, Outbox& out) {
  const bool waits_for_reports =
      block_reports_missing_ > 0 && options_.sabotage != ClusterSabotage::closes_pass_early;
  if (!complete_sum_ || waits_for_reports) return;
  ReducePart total = *std::exchange(complete_sum_, std::nullopt);
  ReduceSum sum{total.round, total.blocks_withheld ? std::nullopt : total.closes, {}, stopping_};
  if (total.closes) paused_ = false;
  if (sum.closes && *sum.closes == log_.pass()) {
    sum.totals = log_.close(std::move(total.values), elapsed(now).seconds());
  } else {
    sum.totals.reduced = std::move(total.values);
  }
  out.send(options_.self, Kind::reduce_sum, encode(sum));
}

// One late worker holds up the part of its whole subtree. The heartbeats show which nodes of that
// subtree have already contributed, and their workers are left out.
std::vector<WorkerId> WorkCoordinator::late_workers(const Reducer::Waiting& sum) const {
  std::vector<WorkerId> late = sum.missing;
  std::erase_if(late, [&](WorkerId worker) {
    const auto awaited = awaited_sums_.find(node_of(worker, membership_));
    return awaited != awaited_sums_.end() && awaited->second == sum.round;
  });
  return late.empty() ? sum.missing : late;
}

bool WorkCoordinator::on_finished(WorkerId worker) {
  finished_.insert(worker);
  return finished_.size() >= membership_.workers();
}

std::string WorkCoordinator::awaited() const {
  if (!waiting_for_plan_.empty())
    return name_of(options_.self) + ", which has not yet split the training data into blocks";
  if (const auto reduce = reducer_.waiting())
    return fmt::format("reduce {} of {}", reduce->round,
                       names_of(late_workers(*reduce), membership_));
  if (finished_.empty()) return "";
  std::vector<WorkerId> missing;
  for (uint32_t w = 0; w < membership_.workers(); ++w) {
    if (!finished_.contains(WorkerId{w})) missing.push_back(WorkerId{w});
  }
  return missing.empty() ? "" : names_of(missing, membership_) + " to finish";
}

}  // namespace hemiola
