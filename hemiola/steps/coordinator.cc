#include "hemiola/steps/coordinator.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>
#include <tuple>

namespace hemiola::steps {
namespace {

// A node that always arrives last may never be measured.
constexpr uint32_t kMostWarmUpSteps = 8;

void require_valid(MicroBatches of) {
  require_well_formed(of.count > 0 && of.count <= kMostAtOnce && of.first < of.first + of.count);
}

}  // namespace

void Coordinator::report_step(const auto& estimates, bool has_ended, Instant now) {
  bool are_measured = true;
  for (NodeId node{0}; node.value < nodes_; ++node.value) {
    sample_.nodes[node.value].micro_batch_seconds = estimates.seconds_each(node);
    are_measured = are_measured && estimates.speed_of(node).settled() > 0;
  }
  sample_.is_untypical =
      !is_warm_ || audit_ || barrier_.has_late_members() || (rows_ && rows_->is_copying());
  sample_.has_ended = has_ended;
  cluster_.on_step(sample_, now);
  if (!has_ended) return;
  std::ranges::fill(sample_.nodes, NodeSpeed{});
  last_step_ended_ = now;
  if (barrier_.has_late_members()) return;
  ++steps_ended_;
  // The first local steps are planned at once.
  const uint64_t least =
      sample_.work.kind == StepWork::Kind::local ? 2 * LocalPlanner::kLookAhead : 1;
  is_warm_ = steps_ended_ >= (are_measured ? least : kMostWarmUpSteps);
  if (is_warm_ && !audit_) newcomers_.clear();
}

Coordinator::Coordinator(const Options& options, const Accumulator& accumulator,
                         LeadersMemory& memory, const std::vector<Member>& members,
                         ClusterLink cluster)
    : options_(options),
      memory_(memory),
      accumulator_(accumulator),
      nodes_(static_cast<uint32_t>(members.size())),
      cluster_(std::move(cluster)),
      jury_(members, options.only_warns),
      scheduler_(nodes_, options.tuning.time_between_assignments),
      sample_{.nodes = std::vector<NodeSpeed>(nodes_)} {
  for (NodeId node{0}; node.value < nodes_; ++node.value) catch_up_.without_model.insert(node);
  report_catch_up();
  if (!options.tables.empty()) rows_.emplace(options, members);
}

void Coordinator::on_message(const Envelope& message, Instant now, Outbox& out) {
  if (has_failed_) return;
  switch (message.kind) {
    case Kind::step_status:
      statuses_.emplace_back(message.from, decode<StepStatus>(message.body));
      last_audit_ = now;
      if (statuses_.size() == nodes_) resume(now, out);
      return;
    case Kind::arrival:
      on_arrival(message.from, decode<Arrival>(message.body), now, out);
      break;
    case Kind::state_request:  // they were admitted together, so none of them has a donor
      for (const NodeId node : catch_up_.without_model) barrier_.on_state_request(node);
      break;
    case Kind::state_received:
      catch_up_.without_model.erase(message.from);
      barrier_.on_state_received(message.from, now);
      planner_->set_has_model(message.from, true);
      report_catch_up();
      break;
    case Kind::replay_time:
      catch_up_.replay_seconds[message.from] = decode<ReplayTime>(message.body).shortest.seconds();
      return report_catch_up();
    case Kind::local_step_begun:
      return on_local_step(message.from, decode<LocalStepBegun>(message.body), now, out);
    case Kind::claim:
      on_claim(message.from, decode<Claim>(message.body), now, out);
      break;
    case Kind::lease_returned:
      scheduler_.on_lease_returned(message.from, decode<LeaseReturned>(message.body).count, now);
      break;
    case Kind::micro_batches_added:
      for (MicroBatchReport& report : decode<MicroBatchesAdded>(message.body).reports) {
        scheduler_.on_report(message.from, report.of, now);
        sample_.nodes[message.from.value].micro_batches += report.of.count;
        add_report(message.from, std::move(report));
      }
      break;
    case Kind::audit_answer:
      on_audit_answer(message.from, decode<AuditAnswer>(message.body), now, out);
      break;
    case Kind::sum_discarded:
      on_sum_discarded(message.from, now);
      break;
    case Kind::copies_received:
      return rows_.value().on_copies_received(now);
    case Kind::has_result: {
      if (rows_) on_row_result(message.from, decode<RowResult>(message.body), out);
      if (has_failed_) return;
      if (outcome_ && ++nodes_with_result_ == results_needed()) commit(now, out);
      break;
    }
    default:
      require_well_formed(false);
  }
  advance(now, out);
  measure_wait_for_newcomers(now, out);
  if (catch_up_.has_late_members != barrier_.has_late_members()) report_catch_up();
}

void Coordinator::report_catch_up() {
  catch_up_.has_late_members = barrier_.has_late_members();
  cluster_.on_catch_up(catch_up_);
}

void Coordinator::on_timer(Instant now, Outbox& out) {
  if (timer_ && *timer_ <= now) timer_.reset();
  advance(now, out);
  measure_wait_for_newcomers(now, out);
}

void Coordinator::resume(Instant now, Outbox& out) {
  if (std::ranges::none_of(statuses_, [](const auto& entry) { return entry.second.has_model; })) {
    return fail({"all nodes that had the model have failed before a new node had received it; "
                 "continue from the last checkpoint with --resume",
                 ErrorCode::state_lost},
                out);
  }
  const Sabotage sabotage = options_.tuning.sabotage;
  const auto progress_of = [sabotage](const auto& entry) {
    const StepStatus& status = entry.second;
    const bool is_ignored = sabotage == Sabotage::ignores_late_commit && status.late_steps > 0;
    return std::tuple(status.knows_job && !is_ignored, status.open.step, status.open.repeats);
  };
  const auto furthest = std::ranges::max_element(statuses_, {}, progress_of);
  open_ = furthest->second.open;
  for (auto& entry : statuses_) {
    take_status(entry.first, entry.second, out);
    if (rows_)
      rows_->on_status(entry.first, entry.second.rows, open_.step - entry.second.open.step);
    if (progress_of(entry) != progress_of(*furthest)) continue;
    for (MicroBatchReport& report : entry.second.added) add_report(entry.first, std::move(report));
    for (const MicroBatches of : entry.second.enqueued) {
      require_valid(of);
      enqueued_.insert_range(of.indices());
    }
  }
  barrier_.open_step(open_.step);
  resume_planning(out);
  if (rows_) rows_->on_speeds(micro_batch_seconds(), now, true);
  if (auto failure = rows_ ? rows_->resume(now, out) : std::nullopt)
    return fail(std::move(*failure), out);
  statuses_.clear();
  report_catch_up();
  send_to_all(Kind::open_step, encode(open_), out);
}

// No step is committed without a new node, so this node's grid is that of the open step.
void Coordinator::take_status(NodeId node, const StepStatus& status, Outbox& out) {
  if (status.has_model) catch_up_.without_model.erase(node);
  if (status.is_newcomer) newcomers_.insert(node);
  if (status.needs_audit) unaudited_.insert(node);
  if (status.has_offered_state) barrier_.set_has_offered_state(node);
  barrier_.set_late(node, (status.knows_job ? status.open.step : open_.step) + status.late_steps);
  if (!status.knows_job && options_.tuning.sabotage != Sabotage::forgets_grid)
    out.send(node, Kind::rounding_grid, accumulator_.grid().state());
}

std::vector<double> Coordinator::micro_batch_seconds() const {
  std::vector<double> times;
  for (NodeId n{0}; n.value < nodes_; ++n.value)
    times.push_back(scheduler_.speed_of(n).settled() > 0 ? scheduler_.seconds_each(n) : 0);
  return times;
}

void Coordinator::resume_planning(Outbox& out) {
  LocalPlanning furthest;
  for (const auto& [node, status] : statuses_) {
    furthest.planned_steps = std::max(furthest.planned_steps, status.planning.planned_steps);
    furthest.pause_at = std::max(furthest.pause_at, status.planning.pause_at);
  }
  if (options_.tuning.sabotage == Sabotage::forgets_plans) furthest.planned_steps = 0;
  planner_.emplace(nodes_, furthest, options_.rounds);
  for (const auto& [node, status] : statuses_) {
    planner_->set_has_model(node, status.has_model);
    planner_->set_speed(node, SpeedEstimate(status.micro_batch_seconds));
    scheduler_.set_speed(node, SpeedEstimate(status.micro_batch_seconds));
  }
  if (furthest.planned_steps == 0) return;
  send_to_all(Kind::local_step_plan, encode(LocalStepPlan{furthest, {}}), out);
}

void Coordinator::on_local_step(NodeId node, LocalStepBegun begun, Instant now, Outbox& out) {
  require_well_formed(planner_.has_value());
  warn_of_several_at_once(begun.most_at_once, out);
  begun.wants_pause = begun.wants_pause || cluster_.wants_pause();
  if (sample_.work.kind != StepWork::Kind::local) {  // the warm start is over, if there was one
    sample_ = {options_.local_work, std::vector<NodeSpeed>(nodes_)};
    steps_ended_ = 0;
    is_warm_ = false;
    for (NodeId n{0}; n.value < nodes_; ++n.value) planner_->set_speed(n, scheduler_.speed_of(n));
  }
  sample_.work.micro_batches = begun.micro_batches;
  // The job advances as fast as it is planned.
  for (const auto& [to, plan] : planner_->on_step_begun(node, begun, now)) {
    out.send(to, Kind::local_step_plan, encode(plan));
    sample_.nodes[to.value].micro_batches = plan.share.end - plan.share.first;
    if (to.value + 1 == nodes_) report_step(*planner_, true, now);
  }
}

void Coordinator::on_arrival(NodeId node, const Arrival& arrival, Instant now, Outbox& out) {
  if (arrival.is_step() && arrival.steps_done < open_.step) return;  // it has crossed the commit
  if (catch_up_.replay_seconds.erase(node) > 0) report_catch_up();
  const bool is_first = !barrier_.position();
  if (options_.tuning.sabotage == Sabotage::skips_late_audit && barrier_.is_late(node))
    unaudited_.erase(node);
  if (auto mismatch =
          barrier_.on_arrival(node, arrival, is_first || !(audit_ || are_all_reported()))) {
    has_failed_ = true;  // the others wait until that node's failure ends the generation or the job
    return out.send(mismatch->junior, Kind::steps_failed,
                    encode(StepsFailed{std::move(mismatch->why)}));
  }
  if (!arrival.is_step()) return planner_.value().on_arrival(node);
  warn_of_several_at_once(arrival.most_at_once, out);
  scheduler_.set_most_at_once(node, arrival.most_at_once);
  // A step may end while the node still computes a micro-batch that another one has taken over.
  const Instant free_since = std::max(last_step_ended_, last_claims_[node]);
  if (steps_ended_ > 0) sample_.nodes[node.value].update_seconds = (now - free_since).seconds();
  if (!is_first) return;
  step_began_ = now;
  open_scheduler(now);
}

void Coordinator::warn_of_several_at_once(uint32_t most_at_once, Outbox& out) {
  if (most_at_once == 1 || std::exchange(memory_.has_warned_of_several_at_once, true)) return;
  out.log(
      Level::warning,
      "with --micro-batches-at-once, dropout masks depend on the machine, and so does a loss that "
      "compares the examples of a batch, weighs them unequally, or sees their padding");
}

void Coordinator::open_scheduler(Instant now) {
  std::vector<bool> accepted(barrier_.position()->micro_batches);
  const auto accept = [&](uint32_t index) {
    require_well_formed(index < accepted.size());
    accepted[index] = true;
  };
  std::ranges::for_each(std::views::keys(reports_), accept);
  std::ranges::for_each(enqueued_, accept);
  scheduler_.open(open_.step, std::move(accepted), now);
}

void Coordinator::on_claim(NodeId node, Claim claim, Instant now, Outbox& out) {
  require_valid(claim.of);
  last_claims_[node] = now;
  claim.accepted = !second_opinions_.is_suspect(node) && scheduler_.claim(node, claim, now);
  if (claim.ends_lease) return;
  if (options_.tuning.sabotage == Sabotage::accepts_duplicates) {
    claim.accepted = claim.step == open_.step && !outcome_;
  }
  out.send(node, Kind::claim_answer, encode(claim));
}

void Coordinator::add_report(NodeId sender, MicroBatchReport report) {
  const size_t tensors = options_.tensors.size();
  require_well_formed(report.largest.size() == tensors || (report.largest.size() == tensors + 1 &&
                                                           report.largest.back() == kNotFinite));
  const MicroBatches of = report.of;
  require_valid(of);
  require_well_formed(!barrier_.position() || of.last() < barrier_.position()->micro_batches);
  const bool is_negative_control = options_.tuning.sabotage != Sabotage::none;
  for (const uint32_t index : of.indices()) {
    require_well_formed(!reports_.contains(index) || is_negative_control);
    enqueued_.erase(index);
    reports_[index] = {{.of = {index, 0}}, sender};
  }
  reports_[of.first] = {std::move(report), sender};
}

bool Coordinator::is_audit_due(Instant now) const {
  if (!are_audits_useful_ || !barrier_.have_all_compared() || barrier_.hashes().size() < 2)
    return false;
  if (std::ranges::any_of(unaudited_, [this](NodeId node) { return !barrier_.is_late(node); }))
    return true;
  double slowest = longest_answer_.seconds();
  for (NodeId node{0}; node.value < nodes_; ++node.value)
    slowest = std::max(slowest, scheduler_.speed_of(node).seconds());
  return (now - last_audit_).seconds() * options_.tuning.audit_budget >=
         slowest * rounds_of_last_audit_;
}

void Coordinator::begin_audit(const std::vector<NodeId>& released, Instant now, Outbox& out) {
  audit_.emplace(jury_, barrier_.hashes(), open_.step, barrier_.position()->micro_batches, out);
  last_audit_ = now;
  longest_answer_ = {};
  idle_after_audit_ = {released.begin(), released.end()};
  std::erase_if(unaudited_, [this](NodeId node) { return !barrier_.is_late(node); });
}

void Coordinator::on_audit_answer(NodeId node, AuditAnswer answer, Instant now, Outbox& out) {
  scheduler_.on_audit_answer(node, answer.spent, now);
  if (!audit_ || !audit_->is_open())
    return second_opinions_.on_answer(node, std::move(answer), out);
  if (is_warm_) longest_answer_ = std::max(longest_answer_, answer.spent);
  // It need not wait for the others, because its sum would be dropped with it.
  if (idle_after_audit_.erase(node) > 0) scheduler_.set_idle(node);
  if (is_audit_of_newcomers() && !newcomers_.contains(node) && !waits_for_newcomers_since_)
    cluster_.add_to_pause(seconds(answer.spent.seconds() / (nodes_ - newcomers_.size())));
  audit_->on_answer(node, std::move(answer.digest), out);
  are_audits_useful_ = audit_->was_useful();
  rounds_of_last_audit_ = audit_->rounds();
  if (!audit_->needs_equal_models()) return;
  barrier_.insist_on_repair();
  unaudited_.insert(node);
}

void Coordinator::on_sum_discarded(NodeId node, Instant now) {
  require_well_formed(second_opinions_.is_suspect(node));
  second_opinions_.on_sum_discarded();
  unaudited_.insert(node);
  std::erase_if(reports_, [node](const auto& entry) { return entry.second.sender == node; });
  sample_.nodes[node.value].micro_batches = 0;
  assign_again(now);
}

void Coordinator::assign_again(Instant now) {
  open_scheduler(now);
  for (NodeId node{0}; node.value < nodes_; ++node.value) {
    if (!second_opinions_.is_suspect(node) && !barrier_.is_late(node)) scheduler_.set_idle(node);
  }
}

void Coordinator::advance(Instant now, Outbox& out) {
  if (has_failed_ || outcome_ || !barrier_.position()) return;
  const Arrival position = *barrier_.position();
  const std::vector<NodeId> released = barrier_.take_released(now, out);
  for (const NodeId node : released) out.send(node, Kind::proceed, encode(barrier_.answer()));
  if (!position.is_step()) {
    if (barrier_.all_have_proceeded()) barrier_.end();
    return;
  }
  if (!released.empty() && is_audit_due(now)) {
    begin_audit(released, now, out);
  } else {
    for (const NodeId node : released) scheduler_.set_idle(node);
  }
  // The sum overwrites the last step's result, so all programs must have finished with that.
  if (barrier_.all_have_proceeded() && are_all_reported() && !(audit_ && audit_->is_open()) &&
      second_opinions_.confirm(open_, reports_, scheduler_, out)) {
    begin_sum_or_repeat(now, out);
    if (outcome_) return;
  }
  const auto decisions = scheduler_.assign(now);
  for (const auto& [node, assignment] : decisions.assignments) {
    out.send(node, Kind::assignment, encode(assignment));
  }
  for (const NodeId node : decisions.revocations) out.send(node, Kind::revoke_lease, {});
  if (decisions.ask_again) wake_by(*decisions.ask_again, out);
}

bool Coordinator::are_all_reported() const {
  return reports_.size() == barrier_.position()->micro_batches;
}

bool Coordinator::is_audit_of_newcomers() const {
  return audit_ && audit_->is_open() &&
         std::ranges::any_of(newcomers_, [this](NodeId node) { return !barrier_.is_late(node); });
}

void Coordinator::measure_wait_for_newcomers(Instant now, Outbox& out) {
  if (const auto since = std::exchange(waits_for_newcomers_since_, std::nullopt)) {
    cluster_.add_to_pause(now - *since);
    step_began_ = step_began_ + (now - *since);
  }
  if (newcomers_.empty() || !barrier_.position() || outcome_) return;
  const bool waits = barrier_.have_all_arrived_but(newcomers_)
                         ? barrier_.is_anyone_waiting() || are_all_reported()
                         : are_all_reported() && is_audit_of_newcomers();
  if (!waits) return;
  waits_for_newcomers_since_ = now;
  wake_by(now + seconds(1), out);  // the wait may end with the generation
}

// A late member's transfer shares the links with the step. An audit is counted by itself.
void Coordinator::measure_slowdown(Instant now) {
  const Duration took = now - step_began_;
  if (audit_) return;
  if (!barrier_.has_late_members()) {
    if (newcomers_.empty()) memory_.usual_step = took;
  } else if (memory_.usual_step > Duration{} && took > memory_.usual_step) {
    cluster_.add_to_pause(took - memory_.usual_step);
  }
}

void Coordinator::wake_by(Instant when, Outbox& out) {
  if (timer_ && *timer_ <= when) return;
  timer_ = when;
  out.wake_at(StateMachineId::steps, when, 0);
}

// The reports are added in the order of the micro-batches, so the totals are reproducible too.
StepOutcome Coordinator::outcome_of_reports() const {
  StepOutcome outcome{.micro_batches = static_cast<uint32_t>(reports_.size()),
                      .largest = std::vector<Exponent>(options_.tensors.size(), kUnused),
                      .pause = cluster_.wants_pause() ||
                               (barrier_.anyone_wants_pause() && !barrier_.has_late_members()),
                      .had_late_members = barrier_.has_late_members()};
  StepTotals& totals = outcome.totals;
  for (const auto& [index, report] : reports_) {
    if (report.is_in_earlier_one()) continue;
    totals.examples += report.examples;
    totals.weight += report.weight;
    totals.values.resize(std::max(totals.values.size(), report.values.size()));
    for (size_t i = 0; i < report.values.size() && report.weight > 0; ++i) {
      totals.values[i] += report.weight * report.values[i];
    }
    for (size_t tensor = 0; tensor < outcome.largest.size(); ++tensor) {
      outcome.largest[tensor] = std::max(outcome.largest[tensor], report.largest[tensor]);
    }
  }
  for (double& value : totals.values) value = totals.weight > 0 ? value / totals.weight : 0;
  return outcome;
}

void Coordinator::begin_sum_or_repeat(Instant now, Outbox& out) {
  StepOutcome outcome = outcome_of_reports();
  const bool has_ranges = options_.precision == SumPrecision::fixed64 &&
                          options_.tuning.sabotage != Sabotage::ignores_overflow;
  std::optional<size_t> out_of_range;
  for (size_t tensor = 0; has_ranges && !out_of_range && tensor < open_.ranges.size(); ++tensor) {
    const Exponent largest = outcome.largest[tensor];
    const bool has_fallen = accumulator_.grid().has_fallen(tensor, largest, open_) &&
                            options_.tuning.sabotage != Sabotage::ignores_fall;
    if (has_fallen || !open_.ranges[tensor].fits(largest, outcome.micro_batches))
      out_of_range = tensor;
  }
  if (!out_of_range) return begin_sum(std::move(outcome), now, out);
  out.log(Level::info,
          fmt::format("step {} is repeated, because `{}` needs a different fixed-point range",
                      open_.step + 1, options_.tensors[*out_of_range].name));
  for (size_t tensor = 0; tensor < open_.ranges.size(); ++tensor) {
    const Exponent largest = outcome.largest[tensor];
    if (has_sum(largest) && largest != kAllZero) open_.ranges[tensor] = Range::around(largest);
  }
  ++open_.repeats;
  reports_.clear();
  send_to_all(Kind::open_step, encode(open_), out);
  assign_again(now);
}

void Coordinator::begin_sum(StepOutcome outcome, Instant now, Outbox& out) {
  RowAuthors authors{{}, outcome.totals.weight};
  double row_bytes = 0;
  for (const auto& [index, report] : reports_) {
    authors.nodes.push_back(report.is_in_earlier_one() ? RowAuthors::kInEarlierOne : report.sender);
    row_bytes += static_cast<double>(report.row_bytes);
  }
  if (rows_) send_to_all(Kind::row_authors, encode(authors), out);
  send_to_all(Kind::begin_sum, encode(outcome), out);
  // A row is read once, and its gradient goes to each holder.
  const double row_traffic = row_bytes * (1 + options_.copies) / std::max(nodes_, 2u);
  sample_.work = {.micro_batches = outcome.micro_batches,
                  .bytes = accumulator_.traffic(outcome) + row_traffic,
                  .is_warm_start = options_.local_work.overlaps,
                  .is_compressed = accumulator_.is_compressed()};
  outcome_ = std::move(outcome);
  report_step(scheduler_, false, now);
}

void Coordinator::on_row_result(NodeId node, const RowResult& result, Outbox& out) {
  const std::optional<NodeId> other = rows_->on_result(node, result);
  if (!other) return;
  const std::string why = fmt::format(
      "{} and {} have different copies of some rows after {} steps, so one of them is faulty; test "
      "their memory, and resume from an earlier checkpoint without that machine",
      jury_.name_of(node), jury_.name_of(*other), open_.step);
  if (options_.only_warns) return jury_.warn_of(node, why, out);
  fail({why, ErrorCode::disputed}, out);
}

uint32_t Coordinator::results_needed() const {
  const Sabotage sabotage = options_.tuning.sabotage;
  if (sabotage == Sabotage::commits_early) return 1;
  return nodes_ - (sabotage == Sabotage::commits_without_late && barrier_.has_late_members());
}

void Coordinator::commit(Instant now, Outbox& out) {
  measure_slowdown(now);
  report_step(scheduler_, true, now);
  if (const auto slow = scheduler_.take_long_warm_up())
    out.log(Level::warning, warm_up_advice(jury_.name_of(slow->first), slow->second));
  if (rows_) rows_->on_speeds(micro_batch_seconds(), now, false);
  if (rows_) rows_->commit(now, out);
  for (size_t tensor = 0; tensor < open_.ranges.size(); ++tensor) {
    open_.ranges[tensor] = open_.ranges[tensor].after(outcome_->largest[tensor]);
  }
  ++open_.step;
  open_.repeats = 0;
  reports_.clear();
  outcome_.reset();
  nodes_with_result_ = 0;
  audit_.reset();
  second_opinions_.end_step();
  barrier_.end();
  barrier_.open_step(open_.step);
  send_to_all(Kind::open_step, encode(open_), out);
}

void Coordinator::send_to_all(Kind kind, const Bytes& body, Outbox& out) const {
  for (NodeId node{0}; node.value < nodes_; ++node.value) out.send(node, kind, body);
}

void Coordinator::fail(StepsFailed failure, Outbox& out) {
  has_failed_ = true;
  send_to_all(Kind::steps_failed, encode(failure), out);
}

}  // namespace hemiola::steps
