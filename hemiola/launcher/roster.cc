#include "hemiola/launcher/roster.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <signal.h>

#include <algorithm>
#include <ranges>

#include "hemiola/launcher/restart_rule.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola::fleet {
namespace {

constexpr size_t kMostGoneMachines = 16;

std::optional<bool> has_reached(const Status& from, const Status& to) {
  const auto probe = std::ranges::find(from.probes, to.machine, &Status::Probe::peer);
  return probe == from.probes.end() ? std::nullopt : std::optional(probe->has_reached);
}

const ProcessState* process_in(const Status& status, uint64_t instance) {
  const auto found = std::ranges::find(status.processes, instance, &ProcessState::instance);
  return found == status.processes.end() ? nullptr : &*found;
}

bool is_busy(const Status& status) {
  return status.is_uploading || std::ranges::any_of(status.processes, &ProcessState::running);
}

std::string first_line(const std::string& text) { return text.substr(0, text.find('\n')); }

void end_unseen(ProcessState& state) {
  if (!std::exchange(state.running, false)) return;
  state.lost_with_machine = true;
  state.exit_code = 128 + SIGKILL;
}

}  // namespace

Roster::Roster(const SavedAttempt& saved, Duration silence_limit, Instant now)
    : silence_limit_(silence_limit),
      now_(now),
      hears_since_(now),
      hears_until_(now),
      attempt_(saved.id),
      max_nodes_(saved.max_nodes),
      membership_(saved.membership),
      retired_(saved.retired.begin(), saved.retired.end()) {
  if (saved.processes.empty()) return;
  common_ = decode_startup_message(Bytes::copy_of(saved.startup));
  for (const SavedAttempt::Process& p : saved.processes) {
    machines_[p.machine] = {.status = {.machine = p.machine, .name = p.host},
                            .peer = {p.machine},
                            .last_heard = now,
                            .is_admitted = true};
    machines_[p.machine].label = p.label;
    places_[p.node] = {p.machine, p.local_rank};
    const ProcessState state{.node = p.node,
                             .instance = p.instance,
                             .host = p.host,
                             .user_program = common_.user_program,
                             .joins_later = p.joins_later,
                             .precedes_job = p.precedes_job,
                             .running = true};
    processes_[p.node] = {p.machine, state, {p.instance}};
    // A job of one node stores no membership.
    machines_[p.machine].has_member |=
        membership_.has(NodeId{p.node}, p.instance) || max_nodes_ == 1;
    if (retired_.contains(places_[p.node])) request(p.node, NodeProcess::Request::leave);
  }
  for (auto& [id, machine] : machines_) give_label(machine);  // its successor may have taken it
  set_leader(membership_.nodes() > 0  ? membership_.members[0].instance
             : processes_.contains(0) ? processes_.at(0).state.instance
                                      : 0);
}

SavedAttempt Roster::to_save() const {
  SavedAttempt saved{attempt_, encode_as_text(common_), max_nodes_, membership_};
  saved.retired.assign(retired_.begin(), retired_.end());
  for (const auto& [node, p] : processes_) {
    if (!has(p.machine)) continue;
    const uint32_t local_rank = places_.contains(node) ? places_.at(node).local_rank : 0;
    saved.processes.push_back({p.machine, p.state.host, node, local_rank, p.state.instance,
                               p.state.joins_later, p.state.precedes_job, label_of(p.machine)});
  }
  return saved;
}

// ---- Machines

// An agent that was started again keeps the name, and so the log, of its predecessor.
void Roster::give_label(Machine& machine) {
  if (!machine.label.empty()) return;
  const std::string name = as_file_name(machine.status.name);
  const MachineId before = machine.status.predecessor;
  std::string label = has(before) ? std::exchange(machines_.at(before).label, "") : "";
  if (const auto refused = labels_of_refused_.extract(before)) label = refused.mapped();
  const auto is_used = [this](const std::string& text) {
    return machine_labelled(text) != 0 ||
           std::ranges::count(std::views::values(labels_of_refused_), text) > 0;
  };
  for (int n = 1; label.empty() || is_used(label); ++n)
    label = n == 1 ? name : fmt::format("{}-{}", name, n);
  machine.label = label;
  std::erase_if(gone_, [&](const MachineStatus& gone) { return gone.name == label; });
}

std::string Roster::label_of(MachineId machine) const {
  return has(machine) ? machines_.at(machine).label : "";
}

MachineId Roster::machine_labelled(const std::string& label) const {
  for (const auto& [id, machine] : machines_) {
    if (machine.label == label) return id;
  }
  return 0;
}

MachineStatus Roster::describe(const Machine& machine) const {
  using enum MachineState;
  const MachineId id = machine.status.machine;
  MachineStatus status{.name = machine.label,
                       .state = waiting,
                       .domain = domain_of_address(address_of_nodes(machine.label, id))};
  const auto set = [&](MachineState state, std::string reason) {
    status.state = state;
    status.reason = std::move(reason);
  };
  if (!processes_.empty()) {
    set(waiting, nodes_on(id) > 0       ? "its program has ended"
                 : slots() > max_nodes_ ? "the job has as many nodes as --max-nodes allows"
                                        : "");
  }
  if (machine.is_dismissed) set(standby, "");
  std::vector<uint32_t> idle;
  for (const auto& [node, p] : processes_) {
    if (p.machine != id || !p.state.running) continue;
    status.nodes.push_back(node);
    const NodeReport& report = p.state.report;
    const bool is_participant =
        membership_.has(NodeId{node}, p.state.instance) && !p.state.becomes_standby();
    const bool trains = is_participant && !membership_.leaves(NodeId{node}) && !p.state.suspended;
    (trains && !is_silent(machine) ? status.training_nodes : idle).push_back(node);
    if (trains) continue;
    if (report.awaits_code && report.outcome) {
      set(refused, first_line(report.outcome->reason));
    } else if (p.state.suspended) {
      set(frozen, "its process is stopped, as by SIGSTOP");
    } else if (is_participant || (report.advanced && !machine.is_dismissed)) {
      set(leaving, "");
    } else if (!report.standby.empty() || machine.is_dismissed) {
      set(standby, reason_in(report.standby));
    } else if (report.prepared) {
      set(joining, membership_.nodes() > 0 ? "it is admitted between two steps"
                                           : "it is waiting for the other nodes");
    } else if (report.joined) {
      set(joining, "it is loading its data or warming up");
    } else {
      set(starting, holds_starts_ ? "the launcher is sending a checkpoint or data to node 0"
                                  : "its program is starting, and has not joined yet");
    }
  }
  if (!status.training_nodes.empty()) {
    const std::string why = status.reason.empty() ? "" : ": " + status.reason;
    set(training,
        idle.empty() ? "" : fmt::format("except for node {}{}", fmt::join(idle, ", node "), why));
  }
  if (machine.status.is_uploading && (status.state == training || status.state == waiting))
    status.reason = "it is sending files to the launcher";
  if (!machine.is_admitted) set(starting, "its links are being tested");
  if (machine.status.is_leaving) set(leaving, "");
  if (is_silent(machine))
    set(silent, fmt::format("for {:.0f} s", (now_ - machine.last_heard).seconds()));
  return status;
}

std::vector<MachineStatus> Roster::overview() const {
  std::vector<MachineStatus> all = gone_;
  for (const auto& [id, machine] : machines_) {
    if (!machine.label.empty()) all.push_back(describe(machine));
  }
  std::ranges::sort(all, {}, &MachineStatus::name);
  return all;
}

const ProcessState* Roster::leading_process() const {
  for (const auto& [node, p] : processes_) {
    if (p.state.instance == leading_instance_ && p.state.ending() == Ending::none) return &p.state;
  }
  return nullptr;
}

bool Roster::is_heard(const Machine& machine) const {
  return machine.peer.channel != 0 && now_ - machine.last_heard < kSuspension;
}

bool Roster::is_silent(const Machine& machine) const {
  return machine.peer.channel == 0 || now_ - machine.last_heard > kOutage;
}

bool Roster::is_member(const Process& p) const {
  return membership_.nodes() == 0 || membership_.has(NodeId{p.state.node}, p.state.instance);
}

bool Roster::runs_member(MachineId machine) const {
  return std::ranges::any_of(processes_, [&](const auto& entry) {
    return entry.second.machine == machine && entry.second.state.running && is_member(entry.second);
  });
}

// A process of an earlier launcher may have it, until its agent says otherwise.
bool Roster::has_model(const Process& p) const {
  return p.state.running && is_member(p) &&
         (p.state.report.advanced || (p.state.pid == 0 && machines_.at(p.machine).has_member));
}

bool Roster::keeps_model(const Membership& next) const {
  auto holders = processes_ | std::views::values |
                 std::views::filter([this](const Process& p) { return has_model(p); });
  return holders.empty() || std::ranges::any_of(holders, [&](const Process& p) {
           return next.has(NodeId{p.state.node}, p.state.instance);
         });
}

bool Roster::hears_model() const {
  Membership heard;
  for (const auto& [node, p] : processes_) {
    if (p.state.running && is_member(p) && is_heard(machines_.at(p.machine)))
      heard.members.push_back({.node = NodeId{node}, .instance = p.state.instance});
  }
  return heard.nodes() > 0 && keeps_model(heard);
}

// A member that was ordered to end while its machine was silent may have saved.
bool Roster::may_have_work(const Machine& machine) const {
  return machine.has_member && (runs_member(machine.status.machine) || is_busy(machine.status));
}

Duration Roster::silence_since(Instant last_heard) const {
  return hears_until_ - std::max(last_heard, hears_since_);
}

Roster::UnheardWork Roster::unheard_work() const {
  if (hears_model()) return {};
  UnheardWork unheard{.last_heard = model_heard_at_};
  for (const auto& [id, machine] : machines_) {
    if (is_heard(machine) || !may_have_work(machine)) continue;
    unheard.machines.push_back(id);
    unheard.last_heard = std::max(unheard.last_heard, machine.last_heard);
  }
  unheard.silence = silence_since(unheard.last_heard);
  return unheard;
}

bool Roster::was_evicted(const Machine& machine) const {
  const Status& status = machine.status;
  const auto has_trained = [](const ProcessState& p) { return p.running && p.report.advanced; };
  return std::ranges::any_of(status.processes, has_trained) && !machine.has_member &&
         !status.is_uploading;
}

void Roster::on_status(const Status& status, uint64_t channel, std::vector<std::string> addresses,
                       size_t order, Instant now) {
  Machine& machine = machines_[status.machine];
  if (machine.peer.channel != channel) on_outage_end(status.machine, now);
  machine.status = status;
  give_label(machine);
  machine.peer = {status.machine, channel, std::move(addresses)};
  machine.order = order;
  on_heard(status.machine, now);
  take_states(status);
  if (status.is_leaving) release_nodes(status.machine);
  if (status.machine != leader_) return;
  if (const auto* process = process_in(status, leading_instance_))
    awaits_leaders_end_ = process->running;
  has_results_ = !awaits_leaders_end_ && !status.is_uploading;
}

void Roster::take_states(const Status& status) {
  for (auto& [node, p] : processes_) {
    if (p.machine != status.machine || !p.state.running) continue;
    const ProcessState* reported = process_in(status, p.state.instance);
    if (!reported) {
      if (p.orders.startup.empty() || status.is_leaving) end_unseen(p.state);
      continue;
    }
    const ProcessState chosen = std::exchange(p.state, *reported);
    p.state.node = node;
    p.state.host = chosen.host;
    p.state.user_program = chosen.user_program;
    p.state.joins_later = chosen.joins_later;
    p.state.precedes_job = chosen.precedes_job;
    p.orders.startup.clear();
    if (has_model(p)) machines_.at(p.machine).has_member = true;
    if (p.state.report.joined) machines_.at(p.machine).is_deferred = false;
    if (p.state.becomes_standby() || is_member(p))
      machines_.at(p.machine).is_dismissed = p.state.becomes_standby();
    if (p.state.report.awaits_code && !chosen.report.awaits_code)
      note_refusal(p.machine, p.state.end_message());
    if (p.state.report.can_found && !p.can_found_since) p.can_found_since = now_;
    if (is_member(p) &&
        (p.state.ending() == Ending::stopped || p.state.ending() == Ending::finished))
      has_ended_gracefully_ = true;
  }
}

void Roster::on_heard(MachineId machine, Instant now) {
  const bool was_deaf = std::ranges::all_of(
      machines_, [&](const auto& entry) { return now - entry.second.last_heard > kOutage; });
  if (was_deaf) hears_since_ = now;
  hears_until_ = now;
  const Instant before = std::exchange(machines_.at(machine).last_heard, now);
  if (now - before > kOutage) on_outage_end(machine, now);
}

void Roster::on_outage_end(MachineId machine, Instant now) {
  if (!runs_member(machine)) return;
  if (now >= recovered_at_) recovers_since_ = now;
  recovered_at_ = now + kRecovery;
  awaits_returns_until_ = recovered_at_ + kSuspension;
}

// The proposer repeats a proposal that is ignored, unless its links have recovered by then.
void Roster::on_proposal(const Proposal& proposal, Instant now) {
  const Membership& next = proposal.membership;
  if (proposal.attempt != attempt_ || next.nodes() == 0 ||
      proposal.after != membership_.generation || next.generation <= proposal.after)
    return;
  if (holds_begin_ && membership_.nodes() == 0) return;
  // A node that has not heard that it may go would reopen the job with the state at which it left.
  if (has_ended_gracefully_ && membership_.leaves(next.members[0].node)) return;
  // A channel that keeps breaking must not hold up the job for ever.
  const bool is_recovering = now < std::min(recovered_at_, recovers_since_ + silence_limit_);
  const bool is_premature = std::ranges::any_of(processes_, [&](const auto& entry) {
    const auto& [machine, state, orders, can_found_since] = entry.second;
    const NodeId node{state.node};
    if (state.ending() != Ending::none || !membership_.has(node, state.instance) || next.has(node))
      return false;
    const Machine& host = machines_.at(machine);
    return is_recovering || (host.peer.channel == 0 && !has_waited()) ||
           (now - host.last_heard >= kOutage && !keeps_model(next));
  });
  if (is_premature) return;
  if (evicts_majority(next, now)) {
    if (!minority_since_) minority_since_ = now;
    if (now - *minority_since_ < silence_limit_) return;
  }
  minority_since_.reset();
  has_unseen_end_ = false;
  membership_ = next;
  for (auto& [id, machine] : machines_) machine.has_member = runs_member(id);
  if (next.members[0].instance != leading_instance_) set_leader(next.members[0].instance);
}

bool Roster::evicts_majority(const Membership& next, Instant now) const {
  size_t staying = 0, evicted = 0;
  for (const auto& [node, p] : processes_) {
    if (!membership_.rank_of(NodeId{node}) || !is_member(p)) continue;
    const ProcessState& state = p.state;
    if (next.has(NodeId{node}, state.instance)) {
      ++staying;
    } else if (state.report.advanced && state.ending() == Ending::none && !state.suspended) {
      evicted += now < awaits_returns_until_ || now - machines_.at(p.machine).last_heard < kOutage;
    }
  }
  return evicted > (keeps_model(next) ? staying : 0);
}

void Roster::set_leader(uint64_t instance) {
  has_replaced_remote_leader_ |= membership_.generation > Generation{1} &&
                                 !(has(leader_) && status_of(leader_).sees_run_folder);
  leading_instance_ = instance;
  leader_ = 0;
  for (const auto& [node, p] : processes_) {
    if (p.state.instance == instance) leader_ = p.machine;
  }
  leaders_.insert(leader_);
  awaits_leaders_end_ = true;
  has_results_ = false;
}

void Roster::admit_if_tested(Machine& machine) {
  const Status& own = machine.status;
  std::vector<std::string> relayed;
  bool was_reached = false;
  for (const Machine* other : usable_machines()) {
    const auto out = has_reached(own, other->status), in = has_reached(other->status, own);
    was_reached = was_reached || in == true;
    if (out == true || in == true) continue;
    if (!out || !in) return;
    relayed.push_back(fmt::format("{} at {}", other->label, other->status.address));
  }
  const std::string problem = fmt::format("{} at {} has no connection to or from {}", machine.label,
                                          own.address, fmt::join(relayed, ", "));
  if (!relayed.empty() && own.is_announced && !was_reached) {
    notices_.push_back("refused a machine: " + problem);
    note_refusal(own.machine, problem);
    dismissals_[own.machine] = {
        kFailedStatus,
        problem + "; open that port, or leave out --announce to have the launcher relay the links"};
    return;
  }
  if (!relayed.empty()) notices_.push_back(problem + ", so the launcher relays these links");
  machine.is_admitted = true;
  if (!processes_.empty() && slots() > max_nodes_) {
    notices_.push_back(
        fmt::format("{} waits as a spare, because the job may have only {} nodes (--max-nodes), "
                    "including those of standbys",
                    machine.label, max_nodes_));
  }
}

void Roster::note_refusal(MachineId machine, const std::string& problem) {
  const std::string label = label_of(machine);
  std::erase_if(refusals_, [&](const Orders::Refusal& known) { return known.machine == label; });
  refusals_.push_back({label, first_line(problem)});
  if (refusals_.size() > kMostGoneMachines) refusals_.erase(refusals_.begin());
}

void Roster::refuse(MachineId machine, const std::string& problem, const std::string& advice) {
  if (!has(machine)) return;
  note_refusal(machine, problem);
  labels_of_refused_[machine] = label_of(machine);
  notices_.push_back(fmt::format("refused {}: {}{}", label_of(machine), problem, advice));
  dismissals_[machine] = {kFailedStatus,
                          problem + "; this machine is left out of the job" + advice};
  remove(machine);
}

void Roster::update(Instant now) {
  now_ = now;
  if (has_failed_to_stop()) return;
  const bool hears_member = hears_model();
  std::set<MachineId> succeeded;
  for (auto& [id, machine] : machines_) {
    if (!is_heard(machine)) continue;
    const Status& status = machine.status;
    succeeded.insert(status.predecessor);
    if (!machine.is_admitted) admit_if_tested(machine);
    if (status.is_leaving && !is_stopping_ && !is_busy(status))
      dismissals_[id] = {kStoppedEarlyStatus, "this machine has left the job"};
  }
  std::vector<MachineId> gone;
  for (const auto& [id, machine] : machines_) {
    const Duration silence = silence_since(machine.last_heard);
    // A predecessor that still answers has only had its disk cloned.
    const bool has_ended =
        silence > kOutage && (succeeded.contains(id) || (hears_member && was_evicted(machine)));
    // One that has announced that it leaves is not expected back.
    const bool is_awaited = may_have_work(machine) && (hears_member || !machine.status.is_leaving);
    const bool is_given_up = silence >= silence_limit_ && !is_awaited;
    if (has_ended || is_given_up || dismissals_.contains(id)) gone.push_back(id);
  }
  for (const MachineId id : gone) remove(id);

  for (auto& [node, p] : processes_) {
    if (has_model(p))
      model_heard_at_ = std::max(model_heard_at_, machines_.at(p.machine).last_heard);
    if (p.state.running && p.state.report.awaits_code) {
      const bool blocks_spare = has_own_code(p.machine) && slots() > max_nodes_;
      p.orders.kill = p.orders.kill || blocks_spare || status_of(p.machine).is_leaving;
    }
    if (!misses_its_order(p) || holds_up_stop(p)) continue;
    end_unseen(p.state);
    p.state.killed_by_supervisor = true;
  }
  if (membership_.nodes() == 0 && !needs_node_0()) choose_founder();
}

bool Roster::needs_node_0() const {
  return !common_.user_program || (common_.flags.resume && !common_.place.on_one_machine);
}

bool Roster::is_starting(const Process& p) const {
  return p.state.ending() == Ending::none && p.state.running && !p.state.suspended &&
         !is_silent(machines_.at(p.machine));
}

void Roster::choose_founder() {
  const auto current = processes_.find(founder_);
  const bool may_come = current != processes_.end() && is_starting(current->second);
  has_founder_ = has_founder_ || (may_come && places_.contains(founder_));
  if (may_come && current->second.can_found_since) return;
  for (const auto& [node, p] : processes_) {
    if (!is_starting(p) || !p.can_found_since ||
        (may_come && now_ - *p.can_found_since < kWaitForFounder))
      continue;
    founder_ = node;
    has_founder_ = true;
    return;
  }
}

Membership Roster::started_processes() const {
  Membership started;
  if (!places_.contains(founder_)) return started;
  const auto add = [&](uint32_t node, MachineId machine) {
    const std::string address = address_of_nodes(label_of(machine), machine);
    started.members.push_back(
        {.node = NodeId{node}, .address = address, .domain = {0, domain_of_address(address)}});
  };
  add(founder_, places_.at(founder_).machine);
  for (const auto& [node, p] : processes_) {
    if (node != founder_ && is_starting(p)) add(node, p.machine);
  }
  return started;
}

// A stop waits longer than a kill, because it would save.
bool Roster::misses_its_order(const Process& p) const {
  if (!p.state.running || (!p.orders.kill && p.orders.signal == 0)) return false;
  const Machine& machine = machines_.at(p.machine);
  return holds_starts_ ||
         (!is_heard(machine) && (p.orders.kill || now_ - machine.last_heard >= silence_limit_));
}

bool Roster::holds_up_stop(const Process& p) const {
  return misses_its_order(p) && p.orders.signal != 0 && !has_ended_gracefully_ &&
         membership_.has(NodeId{p.state.node}, p.state.instance);
}

bool Roster::has_failed_to_stop() const {
  const auto is_at_work = [this](const auto& entry) {
    const auto& [id, machine] = entry;
    return is_heard(machine) && (runs_member(id) || machine.status.is_uploading);
  };
  return std::ranges::any_of(processes_,
                             [this](const auto& entry) { return holds_up_stop(entry.second); }) &&
         std::ranges::none_of(machines_, is_at_work);
}

void Roster::release_nodes(MachineId machine) {
  std::erase_if(places_, [&](const auto& entry) {
    if (entry.second.machine != machine) return false;
    removed_nodes_.push_back(entry.first);
    has_founder_ = has_founder_ && entry.first != founder_;
    return true;
  });
}

void Roster::remove(MachineId machine) {
  release_nodes(machine);
  for (auto& [node, p] : processes_) {
    if (p.machine == machine) end_unseen(p.state);
  }
  if (const std::string label = label_of(machine); !label.empty()) {
    const auto dismissal = dismissals_.find(machine);
    const bool was_refused = dismissal != dismissals_.end() && !status_of(machine).is_leaving;
    gone_.push_back({label,
                     was_refused                     ? MachineState::refused
                     : status_of(machine).is_leaving ? MachineState::left
                                                     : MachineState::lost,
                     was_refused ? first_line(dismissal->second.reason) : ""});
    if (gone_.size() > kMostGoneMachines) gone_.erase(gone_.begin());
  }
  machines_.erase(machine);
}

Orders Roster::orders_for(MachineId machine) const {
  Orders orders{attempt_, membership_.nodes() > 0 ? membership_ : started_processes(), leader_};
  for (const auto& [id, other] : machines_) orders.peers.push_back(other.peer);
  orders.processes = process_orders_for(machine);
  orders.refusals = refusals_;
  return orders;
}

std::vector<Orders::Process> Roster::process_orders_for(MachineId machine) const {
  std::vector<Orders::Process> orders;
  for (const auto& [node, p] : processes_) {
    if (p.machine == machine && !holds_starts_) orders.push_back(p.orders);
  }
  return orders;
}

Role Roster::role_of(MachineId machine) const {
  return machine == leader_           ? Role::leader
         : leaders_.contains(machine) ? Role::earlier_leader
                                      : Role::other;
}

// ---- Attempts

std::vector<const Roster::Machine*> Roster::usable_machines() const {
  std::vector<const Machine*> usable;
  for (const auto& [id, machine] : machines_) {
    if (machine.is_admitted && is_heard(machine) && !machine.status.is_leaving)
      usable.push_back(&machine);
  }
  std::ranges::stable_sort(usable, {}, &Machine::order);
  return usable;
}

bool Roster::is_settled() const {
  return std::ranges::all_of(machines_, [&](const auto& entry) {
    const Machine& machine = entry.second;
    if (machine.peer.channel == 0) return has_waited() || !runs_member(entry.first);
    if (can_take_over() || !is_heard(machine)) return true;
    // A process that still runs there is about to be killed, or to save.
    return machine.is_admitted && !is_busy(machine.status) && now_ - machine.last_heard < kOutage;
  });
}

uint32_t Roster::slots() const {
  uint32_t sum = 0;
  for (const Machine* machine : usable_machines()) {
    for (uint32_t rank = 0; rank < machine->status.slots; ++rank)
      sum += !retired_.contains({machine->status.machine, rank});
  }
  return sum;
}

bool Roster::can_take_over() const {
  return std::ranges::any_of(processes_,
                             [](const auto& entry) { return entry.second.state.pid != 0; });
}

void Roster::begin(uint64_t attempt, StartupMessage common, uint32_t max_nodes,
                   uint32_t min_nodes) {
  HEMIOLA_CHECK(slots() > 0);
  attempt_ = attempt;
  max_nodes_ = max_nodes;
  has_run_before_ = has_run_before_ || membership_.nodes() > 0;
  has_ended_gracefully_ = has_unseen_end_ = is_stopping_ = holds_begin_ = false;
  failed_starts_.clear();
  unready_node_0_ = 0;
  good_starts_.clear();
  founder_ = 0;
  has_founder_ = true;
  membership_ = {};
  minority_since_.reset();
  for (auto& [id, machine] : machines_) machine.has_member = false;
  places_.clear();
  processes_.clear();
  removed_nodes_.clear();
  common_ = std::move(common);
  take_added_nodes();
  place_nodes(usable_machines(), min_nodes);
  common_.nodes = static_cast<uint32_t>(places_.size());
  common_.settings.push_back({"cluster.nodes", std::to_string(common_.nodes), "the launcher"});
  leader_ = places_.at(0).machine;
  leaders_ = {leader_};
  has_replaced_remote_leader_ = false;
  awaits_leaders_end_ = false;
  has_results_ = true;  // until it reports a process
  common_.place.rendezvous = address_of_nodes(label_of(leader_), leader_);
}

std::vector<uint32_t> Roster::take_added_nodes() {
  if (!removed_nodes_.empty())
    return {};  // the caller must first learn that their numbers are free
  auto machines = usable_machines();
  if (membership_.nodes() == 0)
    std::erase_if(machines, [](const Machine* machine) { return machine->is_deferred; });
  return place_nodes(std::move(machines), max_nodes_);
}

uint32_t Roster::nodes_on(MachineId machine) const {
  return static_cast<uint32_t>(
      std::ranges::count(places_, machine, [](const auto& entry) { return entry.second.machine; }));
}

bool Roster::is_taken(const Slot& slot) const {
  return std::ranges::any_of(places_, [&](const auto& entry) { return entry.second == slot; });
}

Slot Roster::free_slot_on(MachineId machine) const {
  Slot free{machine};
  while (retired_.contains(free) || is_taken(free)) ++free.local_rank;
  return free;
}

void Roster::stop(int signal) {
  is_stopping_ = true;
  for (auto& [node, p] : processes_) p.orders.signal = signal;
}

void Roster::retire(uint32_t node) {
  if (places_.contains(node)) retired_.insert(places_.at(node));
}

// Round-robin, so that the machines can keep each other's backups in equal shares.
std::vector<uint32_t> Roster::place_nodes(std::vector<const Machine*> machines, uint32_t end) {
  std::vector<uint32_t> added;
  const auto nodes = [this](const Machine* machine) { return nodes_on(machine->status.machine); };
  for (uint32_t node = 0; node < end; ++node) {
    if (places_.contains(node) || processes_.contains(node)) continue;
    std::erase_if(machines, [&](const Machine* machine) {
      return free_slot_on(machine->status.machine).local_rank >= machine->status.slots;
    });
    if (machines.empty()) break;
    places_.emplace(node, free_slot_on(std::ranges::min(machines, {}, nodes)->status.machine));
    added.push_back(node);
  }
  return added;
}

void Roster::start(StartupMessage startup) {
  NodePlace& where = startup.place;
  const uint32_t node = where.self.value;
  for (const Slot& slot : retired_) {
    if (has(slot.machine) && !is_taken(slot)) places_.try_emplace(node, slot);
  }
  if (!places_.contains(node)) {
    const auto machines = usable_machines();
    if (machines.empty()) throw Error("no machine can run it", ErrorCode::unavailable);
    places_.emplace(node, free_slot_on(machines[node % machines.size()]->status.machine));
  }
  retired_.erase(places_.at(node));
  const MachineId machine = places_.at(node).machine;
  where.address = address_of_nodes(label_of(machine), machine);
  const ProcessState state{.node = node,
                           .instance = where.instance,
                           .host = where.on_one_machine ? "" : label_of(machine),
                           .user_program = startup.user_program,
                           .joins_later = where.joins_later,
                           .precedes_job = where.precedes_job,
                           .running = true};
  processes_[node] = {machine,
                      state,
                      {.instance = where.instance,
                       .startup = encode_as_text(startup),
                       .slot = places_.at(node).local_rank}};
  if (node == 0 && machine == leader_ && membership_.nodes() == 0)
    leading_instance_ = where.instance;
}

std::vector<ProcessState> Roster::processes() const {
  std::vector<ProcessState> states;
  for (const auto& [node, p] : processes_) {
    states.push_back(p.state);
    if (p.state.running && !is_heard(machines_.at(p.machine))) states.back().suspended = true;
  }
  return states;
}

void Roster::forget(uint32_t node) {
  const auto entry = processes_.extract(node);
  if (!entry) return;
  const Process& p = entry.mapped();
  has_unseen_end_ |= p.state.lost_with_machine && is_member(p);
  if (p.state.is_fault() && places_.contains(node)) exclude_if_told(p);
  if (p.state.report.joined) {
    good_starts_.insert(p.machine);
  } else if (p.state.is_fault()) {
    failed_starts_[p.machine] = p.state.end_message();
  }
  // A built-in model's errors are about its data, which are the same everywhere.
  const bool may_work_elsewhere = p.state.user_program || p.state.ending() == Ending::dismissed;
  if (node == 0 && needs_node_0() && may_work_elsewhere)
    unready_node_0_ = p.state.report.prepared || p.state.is_graceful() ? 0 : p.machine;
}

// An attempt that begins with a machine that differs from the checkpoint must not cost it its
// place, or the others theirs. Once another machine has resumed the job, that decides who differs.
bool Roster::defer_if_it_differs_at_restart(const Process& p) {
  const bool is_at_restart =
      common_.flags.resumes_own_checkpoint && p.state.precedes_job && !p.state.report.advanced;
  const auto can_begin = [&](const Machine* other) {
    return other->status.machine != p.machine && !other->is_deferred;
  };
  if (!is_at_restart || !p.state.reported(ErrorCode::differs) ||
      std::ranges::none_of(usable_machines(), can_begin))
    return false;
  return machines_.at(p.machine).is_deferred = true;
}

void Roster::exclude_if_told(const Process& p) {
  if (p.state.report.awaits_code) {
    // It was ended for a spare, or for another attempt, which must not begin with its code.
    const bool loses_place = p.state.killed_by_supervisor && has_own_code(p.machine) &&
                             !is_stopping_ && !has_ended_gracefully_;
    if (!loses_place) return;
  }
  if (defer_if_it_differs_at_restart(p)) return;
  if (p.state.is_excluded())
    set_aside(p.state.node, p.state.end_message(), p.state.report.outcome->code);
}

void Roster::set_aside(uint32_t node, const std::string& problem, ErrorCode cause) {
  if (!places_.contains(node)) return;
  const Slot slot = places_.at(node);
  note_refusal(slot.machine, problem);
  retired_.insert(slot);
  removed_nodes_.push_back(node);
  places_.erase(node);
  const bool is_faulty = cause == ErrorCode::faulty &&
                         std::ranges::any_of(std::views::keys(machines_), [&](MachineId other) {
                           return other != slot.machine && runs_member(other);
                         });
  if (nodes_on(slot.machine) > 0 && !is_faulty) return notices_.push_back(problem);
  const std::string label = label_of(slot.machine);
  if (is_faulty) faulty_.emplace_back(label, status_of(slot.machine));
  refuse(slot.machine, problem, is_faulty ? "" : reminder_);
  if (cause == ErrorCode::differs && different_.insert(label).second && different_.size() > 1) {
    notices_.push_back(fmt::format(
        "warning: {} all differ from the job, so the machine that began it may be the wrong one",
        fmt::join(different_, ", ")));
  }
}

// A failure ends the attempt before the other machines have had their time.
std::vector<MachineId> Roster::unready_machines() const {
  if (membership_.nodes() > 0) return {};
  // What has failed after join() on so many machines in turn is the program.
  const bool blames_program =
      std::ranges::count_if(usable_machines(), &Machine::is_deferred) + 1 >= FailedStarts::kMany;
  std::vector<MachineId> unready;
  bool has_other = false;
  for (const Machine* machine : usable_machines()) {
    const MachineId id = machine->status.machine;
    if (machine->is_deferred) continue;
    if (failed_starts_.empty() ? id == unready_node_0_ && !blames_program
                               : failed_starts_.contains(id)) {
      unready.push_back(id);
    } else {
      has_other = true;
    }
  }
  return has_other ? unready : std::vector<MachineId>();
}

bool Roster::has_broken_machines() const {
  const auto has_worked = [this](MachineId id) { return !failed_starts_.contains(id); };
  return membership_.nodes() == 0 && !failed_starts_.empty() &&
         (has_run_before_ || std::ranges::any_of(good_starts_, has_worked));
}

void Roster::refuse_broken_machines() {
  if (!has_broken_machines()) return;
  for (const auto& [machine, problem] : failed_starts_) refuse(machine, problem, reminder_);
}

bool Roster::hears_upload() const {
  return std::ranges::any_of(machines_ | std::views::values, [&](const Machine& machine) {
    return machine.status.is_uploading && is_heard(machine);
  });
}

bool Roster::is_collecting() const {
  return std::ranges::any_of(machines_, [&](const auto& entry) {
    const auto& [id, machine] = entry;
    if (id != leader_) return machine.status.is_uploading && is_heard(machine);
    const ProcessState* process = process_in(machine.status, leading_instance_);
    return (machine.status.is_uploading || (process && process->running)) &&
           now_ - machine.last_heard < silence_limit_;
  });
}

bool Roster::hears_most_members() const {
  const auto heard = std::ranges::count_if(membership_.members, [&](const Member& member) {
    const auto found = processes_.find(member.node.value);
    return found != processes_.end() && is_connected(found->second.machine);
  });
  return 2 * heard > std::ssize(membership_.members);
}

bool Roster::has_lost_member() const {
  return std::ranges::any_of(membership_.members,
                             [&](const Member& m) { return !places_.contains(m.node.value); });
}

}  // namespace hemiola::fleet
