#include "hemiola/steps/coordinator.h"

#include <fmt/core.h>

#include <algorithm>
#include <tuple>

namespace hemiola::steps {

Coordinator::Coordinator(const Options& options, std::vector<NodeId> names, ClusterLink cluster)
    : options_(options),
      nodes_(static_cast<uint32_t>(names.size())),
      cluster_(std::move(cluster)),
      meeting_(std::move(names)),
      scheduler_(nodes_, options.tuning.time_between_assignments) {
  cluster_.defer_departures(true);
}

void Coordinator::on_message(const Envelope& message, Instant now, Outbox& out) {
  if (has_failed_) return;
  switch (message.kind) {
    case Kind::step_status:
      statuses_.emplace_back(message.from, decode<StepStatus>(message.body));
      if (statuses_.size() == nodes_) resume(out);
      return;
    case Kind::arrival:
      on_arrival(message.from, decode<Arrival>(message.body), out);
      break;
    case Kind::state_received:
      meeting_.on_state_received(message.from);
      planner_->set_has_model(message.from, true);
      cluster_.defer_departures(!meeting_.all_have_model());
      break;
    case Kind::local_step_begun:
      return on_local_step(message.from, decode<LocalStepBegun>(message.body), out);
    case Kind::claim:
      on_claim(message.from, decode<Claim>(message.body), now, out);
      break;
    case Kind::lease_returned:
      scheduler_.on_lease_returned(message.from, decode<LeaseReturned>(message.body).count, now);
      break;
    case Kind::micro_batches_added:
      for (MicroBatchReport& report : decode<MicroBatchesAdded>(message.body).reports) {
        add_report(std::move(report));
      }
      break;
    case Kind::has_result: {
      const uint32_t needed = options_.tuning.sabotage == Sabotage::commits_early ? 1 : nodes_;
      if (outcome_ && ++nodes_with_result_ == needed) commit(out);
      break;
    }
    default:
      require_well_formed(false);
  }
  advance(now, out);
}

void Coordinator::on_timer(Instant now, Outbox& out) {
  if (timer_ && *timer_ <= now) timer_.reset();
  advance(now, out);
}

void Coordinator::resume(Outbox& out) {
  const auto progress_of = [](const auto& entry) {
    const StepStatus& status = entry.second;
    return std::tuple(status.has_model, status.open.step, status.open.repeats);
  };
  const auto furthest = std::ranges::max_element(statuses_, {}, progress_of);
  if (!furthest->second.has_model) {
    return fail({"all nodes that had the model have failed before a new node had received it; "
                 "continue from the last checkpoint with --resume",
                 true},
                out);
  }
  open_ = furthest->second.open;
  for (auto& entry : statuses_) {
    if (!entry.second.has_model) meeting_.set_lacks_model(entry.first);
    if (progress_of(entry) != progress_of(*furthest)) continue;
    for (MicroBatchReport& report : entry.second.added) add_report(std::move(report));
  }
  resume_planning(out);
  statuses_.clear();
  cluster_.defer_departures(!meeting_.all_have_model());
  send_to_all(Kind::open_step, encode(open_), out);
}

void Coordinator::resume_planning(Outbox& out) {
  LocalPlanning furthest;
  for (const auto& [node, status] : statuses_) {
    furthest.planned_steps = std::max(furthest.planned_steps, status.planning.planned_steps);
    furthest.pause_at = std::max(furthest.pause_at, status.planning.pause_at);
  }
  if (options_.tuning.sabotage == Sabotage::forgets_plans) furthest.planned_steps = 0;
  planner_.emplace(nodes_, furthest);
  for (const auto& [node, status] : statuses_) planner_->set_has_model(node, status.has_model);
  if (furthest.planned_steps == 0) return;
  send_to_all(Kind::local_step_plan, encode(LocalStepPlan{furthest, {}}), out);
}

void Coordinator::on_local_step(NodeId node, LocalStepBegun begun, Outbox& out) {
  require_well_formed(planner_.has_value());
  begun.wants_pause = begun.wants_pause || cluster_.is_stopping();
  for (const auto& [to, plan] : planner_->on_step_begun(node, begun)) {
    out.send(to, Kind::local_step_plan, encode(plan));
  }
}

void Coordinator::on_arrival(NodeId node, const Arrival& arrival, Outbox& out) {
  const bool is_first = !meeting_.position();
  if (auto mismatch = meeting_.on_arrival(node, arrival)) {
    has_failed_ = true;  // the others wait until that node's failure ends the generation or the job
    return out.send(mismatch->junior, Kind::steps_failed,
                    encode(StepsFailed{std::move(mismatch->why)}));
  }
  if (is_first && arrival.is_step()) open_scheduler();
}

void Coordinator::open_scheduler() {
  std::vector<bool> accepted(meeting_.position()->micro_batches);
  for (const auto& [index, report] : reports_) {
    require_well_formed(index < accepted.size());
    accepted[index] = true;
  }
  scheduler_.open(open_.step, std::move(accepted));
}

void Coordinator::on_claim(NodeId node, Claim claim, Instant now, Outbox& out) {
  claim.accepted = scheduler_.claim(node, claim.step, claim.index, now);
  if (options_.tuning.sabotage == Sabotage::accepts_duplicates) {
    claim.accepted = claim.step == open_.step && !outcome_;
  }
  out.send(node, Kind::claim_answer, encode(claim));
}

void Coordinator::add_report(MicroBatchReport report) {
  require_well_formed(report.largest.size() == options_.tensors.size());
  reports_[report.index] = std::move(report);
}

void Coordinator::advance(Instant now, Outbox& out) {
  if (has_failed_ || outcome_ || !meeting_.position()) return;
  const Arrival position = *meeting_.position();
  for (const NodeId node : meeting_.take_released(out)) {
    out.send(node, Kind::proceed, {});
    if (position.is_step()) scheduler_.set_idle(node);
  }
  if (!position.is_step()) {
    if (meeting_.all_have_proceeded()) meeting_.end();
    return;
  }
  // The sum overwrites the last step's result, so all programs must have finished with that.
  if (meeting_.all_have_proceeded() && reports_.size() == position.micro_batches) {
    begin_sum_or_repeat(out);
    if (outcome_) return;
  }
  const auto decisions = scheduler_.assign(now);
  for (const auto& [node, assignment] : decisions.assignments) {
    out.send(node, Kind::assignment, encode(assignment));
  }
  for (const NodeId node : decisions.revocations) out.send(node, Kind::revoke_lease, {});
  if (decisions.ask_again && (!timer_ || *decisions.ask_again < *timer_)) {
    timer_ = decisions.ask_again;
    out.wake_at(StateMachineId::steps, *timer_, 0);
  }
}

// The reports are added in the order of the micro-batches, so the totals are reproducible too.
StepOutcome Coordinator::outcome_of_reports() const {
  StepOutcome outcome{.micro_batches = static_cast<uint32_t>(reports_.size()),
                      .largest = std::vector<Exponent>(options_.tensors.size(), kUnused),
                      .pause = meeting_.anyone_wants_pause() || cluster_.is_stopping()};
  StepTotals& totals = outcome.totals;
  for (const auto& [index, report] : reports_) {
    totals.examples += report.examples;
    totals.weight += report.weight;
    totals.values.resize(std::max(totals.values.size(), report.values.size()));
    for (size_t i = 0; i < report.values.size() && report.weight > 0; ++i) {
      totals.values[i] += report.weight * report.values[i];
    }
    for (size_t tensor = 0; tensor < report.largest.size(); ++tensor) {
      outcome.largest[tensor] = std::max(outcome.largest[tensor], report.largest[tensor]);
    }
  }
  for (double& value : totals.values) value = totals.weight > 0 ? value / totals.weight : 0;
  return outcome;
}

void Coordinator::begin_sum_or_repeat(Outbox& out) {
  StepOutcome outcome = outcome_of_reports();
  const bool has_ranges = options_.precision == SumPrecision::fixed64 &&
                          options_.tuning.sabotage != Sabotage::ignores_overflow;
  std::optional<size_t> out_of_range;
  for (size_t tensor = 0; has_ranges && !out_of_range && tensor < open_.ranges.size(); ++tensor) {
    if (!open_.ranges[tensor].fits(outcome.largest[tensor], outcome.micro_batches))
      out_of_range = tensor;
  }
  if (!out_of_range) {
    send_to_all(Kind::begin_sum, encode(outcome), out);
    outcome_ = std::move(outcome);
    return;
  }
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
  open_scheduler();
  for (NodeId node{0}; node.value < nodes_; ++node.value) scheduler_.set_idle(node);
}

void Coordinator::commit(Outbox& out) {
  for (size_t tensor = 0; tensor < open_.ranges.size(); ++tensor) {
    open_.ranges[tensor] = open_.ranges[tensor].after(outcome_->largest[tensor]);
  }
  ++open_.step;
  open_.repeats = 0;
  reports_.clear();
  outcome_.reset();
  nodes_with_result_ = 0;
  meeting_.end();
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
