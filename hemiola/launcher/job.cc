#include "hemiola/launcher/job.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <signal.h>

#include <algorithm>

#include "hemiola/unstable/core/text/failure_text.h"

namespace hemiola::fleet {

Job::Job(const EngineConfig& config, const LaunchOptions& options, const JobInputs& inputs,
         Start start, Instant now)
    : config_(config),
      options_(options),
      inputs_(inputs),
      has_predecessor_(start.has_predecessor),
      started_at_(now),
      now_(now),
      flags_(std::move(start.flags)),
      unseen_checkpoints_(start.next_checkpoint),
      roster_(start.inherited, config.cluster.silence_limit, now) {}

void Job::on_signal(int signal, Instant now) {
  has_signal_ = true;
  if (!attempt_) return;
  attempt_->policy.on_signal(signal, now);
  roster_.stop(signal);
}

void Job::on_second_signal() {
  has_second_signal_ = true;
  if (attempt_) attempt_->policy.on_second_signal();
}

Job::Effects Job::update(Instant now) {
  now_ = now;
  roster_.update(now);
  effects_.notices.append_range(roster_.take_notices());
  if (attempt_ && !attempt_->has_ended() && !roster_.has_failed_to_stop()) consult_policy();
  carry_out(decide());
  return std::exchange(effects_, {});
}

void Job::carry_out(const Decision& decision) {
  using enum Decision::What;
  const bool is_repeated = decision.what == last_.what &&
                           (decision.what == wait_for_work || decision.reasons == last_.reasons);
  if (!is_repeated) effects_.notices.append_range(decision.reasons);
  // A pause in the wait for machines is no reason to announce it again.
  if (!decision.reasons.empty() || last_.what != wait_for_machines || attempt_) last_ = decision;
  if (decision.newer_checkpoint) {
    flags_.resume = decision.newer_checkpoint;
    flags_.resumes_own_checkpoint = has_had_attempt_;
    unseen_checkpoints_ = flags_.resume.number + 1;
  }
  if (decision.what == wait_for_machines) {
    lacks_machines_since_ = lacks_machines_since_.value_or(now_);
  } else if (decision.what == give_up_work) {
    for (const MachineId machine : decision.machines) give_up(machine);
  } else if (decision.what == try_again) {
    if (roster_.membership().nodes() > 0) paused_since_ = now_;
    if (!decision.was_false_start)
      attempts_without_checkpoint_ =
          decision.newer_checkpoint ? 0 : attempts_without_checkpoint_ + 1;
    for (const MachineId machine : decision.machines) roster_.defer(machine);
    if (decision.machines.empty() && is_open_to_machines()) roster_.refuse_broken_machines();
    attempt_.reset();
  } else if (decision.what == exit) {
    effects_.events.append_range(decision.failures);
    effects_.exit_code = decision.exit_code;
    if (attempt_ && attempt_->has_notable_end) effects_.exit_table = exit_table(attempt_->ends);
  } else if (decision.what == begin) {
    begin_attempt();
  }
}

void Job::give_up(MachineId machine) {
  roster_.remove(machine);
  effects_.given_up.push_back(machine);
}

// ---- The processes of an attempt

void Job::begin_attempt() {
  const bool takes_over = roster_.can_take_over();
  has_had_attempt_ = true;
  lacks_machines_since_.reset();
  if (!takes_over) {
    StartupMessage common = inputs_.startup_of_attempt(flags_);
    // A scheduler's machines may have more GPUs than the first.
    const bool takes_all = options_.task && !config_.has_named("cluster.max_nodes");
    const uint32_t max_nodes = std::max(config_.max_nodes(), takes_all ? roster_.slots() : 0);
    if (config_.survives())
      common.settings.push_back({"cluster.max_nodes", std::to_string(max_nodes), "the launcher"});
    roster_.begin(inputs_.new_attempt_id(), std::move(common), max_nodes,
                  config_.cluster.min_nodes);
    effects_.has_begun_attempt = true;
    works_since_ = now_;
  }
  const uint32_t nodes = roster_.common_startup().nodes;
  attempt_.emplace(JobPolicy({.nodes = nodes,
                              .survives = config_.survives(),
                              .patience = config_.cluster.patience,
                              .hang_limit = config_.cluster.hang_limit,
                              .replaces_only_node = config_.cluster.survives_failures,
                              .needs_node_0 = roster_.needs_node_0(),
                              .min_nodes = is_open_to_machines() ? 0 : config_.cluster.min_nodes},
                             history_),
                   now_);
  for (const ProcessState& p : roster_.processes()) {
    ++starts_[p.node];
    // The previous launcher may have begun to stop the job.
    if (!p.running && p.ending() == Ending::left) {
      roster_.vacate(p.node);
    } else {
      attempt_->processes.insert(p.node);
    }
  }
  for (uint32_t node = 0; node < nodes && !takes_over; ++node) start_node(node, false);
}

// The policy sees a failure like any other end.
void Job::start_node(uint32_t node, bool later) try {
  const bool precedes_job = !attempt_->policy.has_begun();
  StartupMessage startup = inputs_.startup_of_process(
      {.self = NodeId{node}, .joins_later = later, .precedes_job = precedes_job}, starts_[node]++);
  if (paused_since_ && precedes_job)
    startup.flags.paused_seconds = (now_ - *paused_since_).seconds();
  roster_.start(std::move(startup));
  attempt_->processes.insert(node);
} catch (const std::exception& error) {
  const NodeOutcome outcome{kFailedStatus, code_of(error),
                            fmt::format("node {}: {}", node, exception_text(error))};
  attempt_->failed_starts[node] = {.node = node, .report = {.outcome = outcome}};
}

void Job::consult_policy() {
  JobPolicy& policy = attempt_->policy;
  std::vector<ProcessState> states;
  for (auto& [node, state] : std::exchange(attempt_->failed_starts, {})) states.push_back(state);
  states.append_range(roster_.processes());
  for (const ProcessState& state : states) {
    if (!state.running) record_end(state);  // which may set its node aside
  }
  for (const uint32_t node : roster_.take_removed_nodes()) policy.on_removed(node);
  const JobPolicy::Actions actions = policy.update(states, roster_.membership(), now_);
  roster_.hold_begin(policy.is_ending());
  effects_.notices.append_range(actions.notices);
  for (const auto& [node, problem] : actions.set_aside) roster_.set_aside(node, problem);
  for (const uint32_t node : actions.kill) roster_.orders_for_node(node).kill = true;
  for (const uint32_t node : actions.start) start_node(node, true);
  for (const uint32_t node : attempt_->processes) {
    if (actions.stop_job) roster_.request(node, NodeProcess::Request::end_job);
  }
  effects_.notices.append_range(roster_.take_notices());
  if (!config_.survives() || policy.is_ending()) return;
  for (const uint32_t node : roster_.take_added_nodes()) add_node(node);
}

void Job::record_end(const ProcessState& p) {
  if (attempt_->processes.erase(p.node)) roster_.forget(p.node);
  // A shell reports its command's signal in its exit code.
  const int signal = p.report.outcome ? p.signal : p.exit_code - 128;
  const bool was_killed = signal > 0 && signal < NSIG && !p.killed_by_supervisor;
  if (was_killed) effects_.events.emplace_back(NodeKilled{p.node, signal});
  add_end(attempt_->ends, {p.node, p.pid, p.host.empty() ? "here" : p.host, p.end_summary(),
                           (now_ - attempt_->began_at).seconds(), starts_[p.node] - 1});
  attempt_->has_notable_end |= was_killed || !p.precedes_job || p.ending() == Ending::lost ||
                               (p.ending() == Ending::left && !has_signal_);
}

// ---- Adding and removing nodes on request

ControlResponse Job::resize(const ControlRequest& request, Instant now) {
  now_ = now;
  // The user knows that these are gone.
  const std::vector<MachineId> unheard = roster_.unheard_work().machines;
  const auto is_unheard = [&](const std::string& name) {
    return std::ranges::contains(unheard, roster_.machine_labelled(name));
  };
  if (!request.machines.empty() && std::ranges::all_of(request.machines, is_unheard)) {
    for (const std::string& name : request.machines) give_up(roster_.machine_labelled(name));
    return {true, fmt::format("gave up {}\n", fmt::join(request.machines, ", "))};
  }
  if (!attempt_) return {false, "the job has no running nodes\n"};
  if (attempt_->policy.is_ending()) return {false, "the job is ending\n"};
  if (!config_.survives()) {
    return {false,
            "the job cannot be resized, because it has cluster.on_loss=end or at most one node "
            "(--max-nodes)\n"};
  }
  return request.what == ControlRequest::What::join ? add_nodes(request.count)
                                                    : remove_nodes(request);
}

void Job::add_node(uint32_t node) {
  attempt_->asked_to_leave.erase(node);
  attempt_->failed_starts.erase(node);
  attempt_->policy.on_added(node);
  start_node(node, true);
}

ControlResponse Job::add_nodes(uint32_t count) {
  const uint32_t max_nodes = roster_.max_nodes();
  std::vector<uint32_t> free;
  for (uint32_t n = 0; n < max_nodes; ++n) {
    if (!attempt_->processes.contains(n) && !attempt_->failed_starts.contains(n)) free.push_back(n);
  }
  std::ranges::stable_partition(free,
                                [this](uint32_t n) { return !attempt_->policy.awaits_restart(n); });
  if (free.size() < count) {
    return {false,
            fmt::format("the job may have at most {} nodes at a time (--max-nodes), and has {}\n",
                        max_nodes, max_nodes - free.size())};
  }
  ControlResponse response{true, ""};
  for (uint32_t i = 0; i < count; ++i) {
    add_node(free[i]);
    response.text += attempt_->processes.contains(free[i])
                         ? fmt::format("started node {}\n", free[i])
                         : fmt::format("node {} cannot be started yet\n", free[i]);
  }
  return response;
}

ControlResponse Job::remove_nodes(const ControlRequest& wanted) {
  if (!attempt_->policy.has_begun()) {
    return {false, "the nodes are still connecting; try again once the job is running\n"};
  }
  std::vector<uint32_t> staying;
  for (uint32_t n = 0; n < roster_.max_nodes(); ++n) {
    if (attempt_->processes.contains(n) && !attempt_->asked_to_leave.contains(n))
      staying.push_back(n);
  }
  std::vector<uint32_t> leaving = wanted.nodes;
  for (const uint32_t n : leaving) {
    if (std::erase(staying, n) == 0 && !attempt_->policy.awaits_restart(n)) {
      return {false, fmt::format("node {} is not running, or is already leaving\n", n)};
    }
  }
  const auto nodes_of = [machines = roster_.overview()](const std::string& name) {
    return std::ranges::find(machines, name, &MachineStatus::name)->nodes;
  };
  for (const std::string& name : wanted.machines) {
    if (roster_.machine_labelled(name) == 0 || name.empty())
      return {false, fmt::format("the job has no machine `{}`; see `hemiola status`\n", name)};
    for (const uint32_t n : nodes_of(name)) std::erase(staying, n);
  }
  // If none are named, the nodes with the highest numbers leave.
  const bool names_none = wanted.nodes.empty() && wanted.machines.empty();
  for (uint32_t i = 0; names_none && i < wanted.count && !staying.empty(); ++i) {
    leaving.push_back(staying.back());
    staying.pop_back();
  }
  if (const uint32_t min_nodes = std::max(config_.cluster.min_nodes, 1u);
      staying.size() < min_nodes) {
    const char* advice = is_open_to_machines()
                             ? "; add a machine first, or send SIGTERM to that `hemiola join`, "
                               "and the job saves and waits for others"
                             : "";
    return {false,
            fmt::format("{} nodes would remain, but the job needs at least {} (--min-nodes){}\n",
                        staying.size(), min_nodes, advice)};
  }
  ControlResponse response{true, ""};
  for (const uint32_t n : leaving) {
    attempt_->asked_to_leave.insert(n);
    attempt_->policy.on_removed(n);
    roster_.retire(n);
    if (attempt_->processes.contains(n)) roster_.request(n, NodeProcess::Request::leave);
    response.text += fmt::format("asked node {} to leave\n", n);
  }
  for (const std::string& name : wanted.machines) {
    const MachineId machine = roster_.machine_labelled(name);
    const bool is_connected = roster_.is_connected(machine);
    if (is_connected) {
      effects_.departures.push_back(machine);
      attempt_->asked_to_leave.insert_range(nodes_of(name));
    }
    response.ok = response.ok && is_connected;
    response.text += is_connected ? "asked " + name + " to leave\n" : name + " is not connected\n";
  }
  return response;
}

}  // namespace hemiola::fleet
