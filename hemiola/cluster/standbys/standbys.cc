#include "hemiola/cluster/standbys/standbys.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "hemiola/cluster/log_text.h"
#include "hemiola/cluster/standbys/link_probe.h"

namespace hemiola::standbys {
namespace {

using Role = Machine::Role;
using Outcome = Verdict::Outcome;

constexpr Duration kPersistence = seconds(30), kLongestGap = seconds(120);
constexpr double kReviewSeconds = 60;  // at least, between two measurements of a link
// A probe may cost the job a second.
constexpr Duration kBetweenReviews = seconds(100);
// The members' links are measured again if the step has changed by the first factor, but not more
// than once a minute unless it has grown by the second.
constexpr double kChangedStep = 1.25, kCollapse = 4;

bool is_new_problem(const Verdict& verdict, const Verdict& earlier) {
  return verdict.cause != Verdict::Cause::none &&
         (verdict.outcome != earlier.outcome || earlier.cause == Verdict::Cause::none);
}

double share_of(const Machine& machine, const Pace& pace) {
  double own = 0, all = 0;
  for (const NodeSpeed& node : machine.speeds) own += node.micro_batches;
  for (const NodeSpeed& node : pace.nodes) all += node.micro_batches;
  return all > 0 ? own / all : 0;
}

void note_missed_time(Machine& machine, const Verdict& verdict, Duration passed) {
  if (verdict.step_with < verdict.step_without) {
    machine.missed_seconds += passed.seconds() * (1 - verdict.step_with / verdict.step_without);
  } else {
    machine.missed_seconds = 0;
  }
}

void forget_measurements(Machine& machine) {
  machine.speeds.clear();
  machine.link = machine.link_to_second = std::nullopt;
  machine.step_with = 0;
}

}  // namespace

void Standbys::restart_meter() {
  std::vector<uint64_t> instances;
  std::vector<size_t> earlier_ranks;
  for (const Member& member : membership_.members) {
    instances.push_back(member.instance);
    const auto earlier = std::ranges::find(instances_, member.instance);
    if (earlier != instances_.end())
      earlier_ranks.push_back(static_cast<size_t>(earlier - instances_.begin()));
  }
  const bool has_shrunk =
      earlier_ranks.size() == instances.size() && instances.size() < instances_.size();
  meter_ = has_shrunk ? meter_.for_survivors(earlier_ranks) : PaceMeter();
  instances_ = std::move(instances);
}

void Standbys::on_membership_changed(Instant now) {
  std::vector<MachineId> present;
  for (const Member& member : membership_.members) {
    if (std::ranges::count(present, member.domain.machine) == 0)
      present.push_back(member.domain.machine);
  }
  const std::vector<MachineId> earlier = std::exchange(present_, present);
  double before = usual_of(meter_.samples());
  bool is_predicted = meter_.is_predicted();
  restart_meter();
  probe_.reset();
  if (present == earlier) return;

  // A trial compares two sets of machines, so it is void if another member goes.
  bool is_comparable = !earlier.empty(), has_trial = false;
  for (const MachineId id : earlier) {
    Machine& machine = records_[id].machine;
    const bool stays = std::ranges::count(present, id) > 0;
    is_comparable = is_comparable && (stays || machine.role == Role::on_trial);
    has_trial = has_trial || (stays && machine.role == Role::on_trial);
    if (stays) continue;
    machine.role = Role::standby;
    // It may have been lost because its link has collapsed.
    if (records_[id].standing.verdict.outcome != Outcome::waits) forget_measurements(machine);
  }
  const bool has_new_leader = earlier.empty() || earlier[0] != present[0];
  const bool has_same_second =
      !has_new_leader && earlier.size() > 1 && present.size() > 1 && earlier[1] == present[1];
  for (auto& [id, record] : records_) {
    if (has_trial && record.machine.role == Role::on_trial) {
      before = record.machine.step_without;
      is_predicted = record.machine.is_predicted;
    }
    if (has_new_leader) record.machine.link.reset();
    if (!has_same_second) record.machine.link_to_second.reset();
    record.is_invited = false;
    record.reversed_since.reset();
  }
  for (const MachineId id : present) {
    Record& record = records_[id];
    Machine& machine = record.machine;
    if (machine.role == Role::standby) {
      machine.missed_seconds = 0;
      record.admitted_at = now;
      record.steps_at_admission = steps_;
      record.standing = {};
    }
    const bool needs_trial = std::exchange(record.needs_trial, true);
    const bool is_on_trial =
        machine.role != Role::member && needs_trial && is_comparable && before > 0;
    machine.role = is_on_trial ? Role::on_trial : Role::member;
    machine.step_without = is_on_trial ? before : 0;
    machine.is_predicted = is_predicted;
  }
}

void Standbys::on_step(StepSample step, Instant now) {
  if (step.has_ended && std::exchange(has_probed_, probe_.has_value()) && !is_long(step.nodes))
    step.is_untypical = true;
  meter_.on_step(step, now);
  steps_ += step.has_ended ? step.fraction : 0;
  last_step_at_ = now;
  if (std::exchange(work_, step.work).kind == step.work.kind) return;
  precedents_.clear();
  for (auto& [id, record] : records_) {  // the warm start is over
    Machine& machine = record.machine;
    forget_measurements(machine);
    machine.step_without = 0;
    if (machine.role == Role::on_trial) machine.role = Role::member;
    record.standing = {};
  }
}

void Standbys::note_late_members(const CatchUp& catch_up) {
  for (auto& [id, record] : records_) {
    const bool may_fetch = catch_up.has_late_members && record.machine.role != Role::standby;
    record.machine.fetches_over = may_fetch ? record.last_link : std::nullopt;
    record.machine.replay_seconds = 0;
  }
  for (NodeId rank{0}; rank.value < membership_.nodes(); ++rank.value) {
    Machine& machine = records_[membership_.members[rank.value].domain.machine].machine;
    if (!catch_up.without_model.contains(rank)) machine.fetches_over.reset();
    if (const auto time = catch_up.replay_seconds.find(rank); time != catch_up.replay_seconds.end())
      machine.replay_seconds = std::max(machine.replay_seconds, time->second);
  }
}

void Standbys::on_link_measured(NodeId from, const LinkMeasured& measured, Instant now) {
  if (!probe_ || probe_->from != from || probe_->to != measured.peer) return;
  const Probe probe = *std::exchange(probe_, std::nullopt);
  Record& record = records_[probe.machine];
  (probe.is_from_second ? record.machine.link_to_second : record.machine.link) =
      Link{measured.round_trip, measured.bytes_per_second};
  if (!probe.is_from_second) record.last_link = record.machine.link;
  record.review_at = now + seconds(kReviewSeconds);
}

void Standbys::bar_if_in_debt(const Join& join, Instant now, Outbox& out) {
  if (!accounts_.bars(join.domain.machine, join.rank, now)) return void(barred_.erase(join.rank));
  const std::string text = accounts_.explain(join.as_member(), now);
  const auto [told, is_news] = barred_.try_emplace(join.rank);
  if (is_news) out.log(Level::warning, text);
  if (std::exchange(told->second, text) != text)
    out.send(join.rank, Kind::standby, encode(Standby{text}));
}

void Standbys::bar_debtors(const std::map<NodeId, Join>& joining, Instant now, Outbox& out) {
  std::erase_if(barred_, [&](const auto& entry) { return !joining.contains(entry.first); });
  for (const auto& [node, join] : joining) {
    if (!join.is_loading_data) bar_if_in_debt(join, now, out);
  }
}

std::vector<NodeId> Standbys::debtors_to_dismiss(uint32_t min_nodes) const {
  std::vector<NodeId> nodes = accounts_.members_to_dismiss();
  if (nodes.empty() || options_.admits_all || membership_.nodes() <= min_nodes) return {};
  nodes.resize(std::min<size_t>(nodes.size(), membership_.nodes() - min_nodes));
  return membership_.members[*membership_.rank_of(nodes[0])].is_launchers ? std::vector<NodeId>()
                                                                          : nodes;
}

void Standbys::on_join(NodeId node, const Join& join, Instant now, Outbox& out) {
  barred_.erase(node);
  bar_if_in_debt(join, now, out);
  if (barred_.contains(node)) return;
  const auto found = records_.find(join.domain.machine);
  if (found == records_.end() || found->second.standing.verdict.outcome != Outcome::waits) return;
  out.send(node, Kind::standby, encode(Standby{found->second.standing.text}));
}

bool Standbys::admits(const Join& join) const {
  if (barred_.contains(join.rank)) return false;
  if (!(options_.has_steps || is_judging_) || options_.admits_all || join.is_launchers) return true;
  const auto found = records_.find(join.domain.machine);
  if (found == records_.end()) return false;
  const Record& record = found->second;
  return record.is_invited || (record.machine.role != Role::standby &&
                               record.standing.verdict.outcome != Outcome::waits);
}

Standbys::Record& Standbys::note(NodeId node, const Member& member) {
  Record& record = records_[member.domain.machine];
  record.nodes.push_back(node);
  record.machine.name = member.machine_name();
  record.machine.override = options_.admits_all   ? Override::setting
                            : member.is_launchers ? Override::launcher
                                                  : Override::none;
  return record;
}

std::vector<Standbys::MachineId> Standbys::take_census(const std::map<NodeId, Join>& joining,
                                                       const std::set<NodeId>& leaving) {
  for (auto& [id, record] : records_) {
    record.nodes.clear();
    record.machine.nodes = 0;
  }
  for (const Member& member : membership_.members)
    note(member.node, member).machine.nodes += !leaving.contains(member.node);
  std::vector<MachineId> ids = present_;
  for (const auto& [node, join] : joining) {
    if (join.is_loading_data || barred_.contains(node) ||
        records_[join.domain.machine].machine.role != Role::standby)
      continue;
    Record& record = note(node, join.as_member());
    Machine& machine = record.machine;
    // It may have been judged on a relayed link.
    if (join.restored_routes > record.restored_routes) {
      record.restored_routes = join.restored_routes;
      forget_measurements(machine);
    }
    if (++machine.nodes == 1) ids.push_back(join.domain.machine);
    // It was judged before all of its nodes had started.
    if (!machine.speeds.empty() && machine.nodes > machine.speeds.size())
      forget_measurements(machine);
  }
  return ids;
}

bool Standbys::is_due_for_review(MachineId id, Instant now) const {
  const Record& record = records_.at(id);
  const auto must_wait = [&](NodeId node) { return accounts_.wait_of(id, node, now) > Duration{}; };
  return record.machine.role == Role::standby && record.machine.link && now >= record.review_at &&
         !record.nodes.empty() && std::ranges::none_of(record.nodes, must_wait);
}

void Standbys::take_measurements(const Pace& pace, Instant now) {
  const bool has_changed = std::max(pace.seconds, step_of_links_) >
                           kChangedStep * std::min(pace.seconds, step_of_links_);
  // The ordinary steps of a trial say nothing about the members' links.
  const bool has_trial = std::ranges::any_of(
      present_, [&](MachineId id) { return records_[id].machine.role == Role::on_trial; });
  const bool forgets_links = has_changed && (!has_trial || pace.steps == 0) &&
                             (pace.seconds > kCollapse * step_of_links_ ||
                              (now - links_since_).seconds() >= kReviewSeconds);
  if (forgets_links) links_since_ = now, step_of_links_ = pace.seconds;
  Record* reviewed = nullptr;
  for (auto& [id, record] : records_) {
    Machine& machine = record.machine;
    if (machine.role != Role::standby) machine.speeds.clear();
    if (machine.role != Role::standby && forgets_links)
      machine.link = machine.link_to_second = std::nullopt;
    if (is_due_for_review(id, now) && (!reviewed || record.review_at < reviewed->review_at))
      reviewed = &record;
  }
  if (reviewed && now >= next_review_at_) {
    forget_measurements(reviewed->machine);
    next_review_at_ = now + kBetweenReviews;
  }
  for (size_t rank = 0; rank < membership_.nodes(); ++rank)
    records_[membership_.members[rank].domain.machine].machine.speeds.push_back(
        pace.nodes.at(rank));
}

bool Standbys::probe_missing_link(const Fleet& fleet, const std::vector<MachineId>& ids,
                                  const std::vector<Verdict>& verdicts, Instant now, Outbox& out) {
  if (probe_ && (now - probe_->since > LinkProbe::kPatience + LinkProbe::kPatience ||
                 std::ranges::count(ids, probe_->machine) == 0))
    probe_.reset();
  const auto lacking = std::ranges::find_if(verdicts, [](const Verdict& v) {
    return v.outcome == Outcome::needs_link || v.outcome == Outcome::needs_link_to_second;
  });
  if (lacking == verdicts.end()) return false;
  const bool is_good_moment =
      fleet.is_overdue || present_.size() == 1 || meter_.is_early_in_step(options_.heartbeat, now);
  if (probe_ || !is_good_moment) return true;
  const MachineId id = ids[static_cast<size_t>(lacking - verdicts.begin())];
  const bool is_from_second = lacking->outcome == Outcome::needs_link_to_second;
  has_probed_ = true;
  probe_ = {id, is_from_second, records_[ids[is_from_second ? 1 : 0]].nodes[0],
            records_[id].nodes[0], now};
  out.send(probe_->from, Kind::measure_link, encode(LinkMeasured{probe_->to}));
  return true;
}

bool Standbys::is_confirmed(Record& record, const Verdict& verdict, Instant now) const {
  const Verdict& earlier = record.standing.verdict;
  const Role role = record.machine.role;
  const bool reverses = role == Role::member
                            ? is_new_problem(verdict, earlier)
                            : role == Role::standby && earlier.outcome == Outcome::waits &&
                                  verdict.outcome == Outcome::takes_part &&
                                  verdict.override == Override::none;
  if (!reverses) return record.reversed_since.reset(), true;
  if (!record.reversed_since) record.reversed_since = now;
  return now - *record.reversed_since >= kPersistence;
}

void Standbys::dismiss(Record& record, const Verdict& verdict, Instant now) {
  if (verdict.gives_way) {  // nothing was measured, so it only waits for the minimum
    for (const NodeId node : record.nodes) accounts_.charge_slowdown(node, 0);
    return forget_measurements(record.machine);
  }
  const auto steps = steps_ - record.steps_at_admission;
  const double cost = (now - record.admitted_at).seconds() - steps * verdict.step_without;
  record.machine.step_with = verdict.step_with;
  record.machine.has_failed_trial = true;
  precedents_.erase(record.standing.id);
  record.review_at = now;
  const double of_node =
      record.machine.role == Role::on_trial ? cost / static_cast<double>(record.nodes.size()) : 0;
  for (const NodeId node : record.nodes) accounts_.charge_slowdown(node, of_node);
}

Standbys::Changes Standbys::update(const std::map<NodeId, Join>& joining,
                                   const std::set<NodeId>& leaving, StateSize state,
                                   const CatchUp& catch_up, Instant now, Outbox& out) {
  const uint32_t min_nodes = std::max({options_.min_nodes, state.nodes_for_tables, 1u});
  bar_debtors(membership_.nodes() < min_nodes ? std::map<NodeId, Join>() : joining, now, out);
  if (auto debtors = debtors_to_dismiss(min_nodes); !debtors.empty()) return {std::move(debtors)};
  // Without steps, a program need not loop over blocks at all, and nobody may wait for that.
  is_judging_ = options_.has_steps || (last_step_at_ && now - *last_step_at_ < kLongestGap);
  if (!is_judging_) return {};
  const std::vector<MachineId> ids = take_census(joining, leaving);
  if (ids.size() < 2) return {};
  note_late_members(catch_up);
  Fleet fleet{.work = work_,
              .min_nodes = min_nodes,
              .reason_for_min_nodes = state.nodes_for_tables > options_.min_nodes
                                          ? Override::memory
                                          : Override::min_nodes,
              .state_bytes = state.bytes,
              .steps = meter_.samples(),
              .has_long_steps = meter_.has_long_steps()};
  for (const auto& [id, precedent] : precedents_) fleet.precedents.push_back(precedent);
  const std::optional<Pace> pace = meter_.pace(now);
  if (pace) {
    take_measurements(*pace, now);
    fleet.work = pace->work;
    fleet.step = pace->seconds;
    fleet.is_overdue = pace->steps == 0;
  }
  for (const MachineId id : ids) {
    const Record& record = records_[id];
    fleet.machines.push_back(record.machine);
    fleet.machines.back().is_stopgap =
        record.standing.verdict.override == fleet.reason_for_min_nodes;
  }
  const std::vector<Verdict> verdicts = judge(fleet);

  const bool lacks_link = probe_missing_link(fleet, ids, verdicts, now, out);

  Changes changes;
  for (size_t m = 0; m < ids.size(); ++m) {
    Record& record = records_[ids[m]];
    record.standing.id = ids[m];
    const Verdict& verdict = verdicts[m];
    // Machines that come together are decided together.
    const bool is_decided = verdict.override != Override::none ||
                            (!lacks_link && (verdict.outcome == Outcome::takes_part ||
                                             verdict.outcome == Outcome::waits));
    if (is_decided && record.machine.role == Role::standby)
      note_missed_time(record.machine, verdict, options_.heartbeat);
    if (is_decided && is_confirmed(record, verdict, now))
      apply(fleet, verdicts, m, record, changes, now, out);
    Standing& standing = record.standing;
    const Outcome outcome = standing.verdict.outcome;
    if (outcome == Outcome::undecided && (record.machine.role == Role::standby || !pace)) continue;
    standing.machine = record.machine.name;
    standing.bytes_per_second = record.last_link.value_or(Link{}).bytes_per_second;
    if (pace) standing.share = outcome == Outcome::waits ? 0 : share_of(record.machine, *pace);
    changes.standings.push_back(standing);
    standing.is_news = false;
  }
  return changes;
}

void Standbys::apply(const Fleet& fleet, const std::vector<Verdict>& verdicts, size_t m,
                     Record& record, Changes& changes, Instant now, Outbox& out) {
  const Verdict& verdict = verdicts[m];
  Machine& machine = record.machine;
  const bool waits = verdict.outcome == Outcome::waits;
  if (machine.role == Role::standby) record.is_invited = !waits;
  record.needs_trial = verdict.needs_trial;
  if (record.is_invited) return;

  Standing& standing = record.standing;
  const bool is_alone = waits && only_holder(fleet, verdicts);
  standing.is_news = machine.role == Role::on_trial || is_new_problem(verdict, standing.verdict) ||
                     (is_alone && !record.knows_of_single_holder);
  if (standing.is_news) standing.text = explain(fleet, verdicts, m);
  // A problem that was announced stays, because the model may not see what a trial has shown.
  if (standing.is_news || standing.verdict.cause == Verdict::Cause::none)
    standing.verdict = verdict;

  if (!waits) {
    if (machine.role == Role::on_trial && verdict.cause == Verdict::Cause::none &&
        record.last_link) {
      precedents_[standing.id] = {present_.size(), *record.last_link};
      machine.has_failed_trial = false;
    }
    machine.role = Role::member;
    return;
  }
  if (standing.is_news) {
    record.knows_of_single_holder = is_alone;
    for (const NodeId node : record.nodes)
      out.send(node, Kind::standby, encode(Standby{standing.text}));
  }
  if (machine.role == Role::standby) return;
  dismiss(record, verdict, now);
  changes.dismissed.insert(changes.dismissed.end(), record.nodes.begin(), record.nodes.end());
}

}  // namespace hemiola::standbys
