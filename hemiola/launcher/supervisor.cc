#include "hemiola/launcher/supervisor.h"

#include <fmt/format.h>
#include <poll.h>
#include <signal.h>

#include <algorithm>
#include <cstdio>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "hemiola/agent/node_process.h"
#include "hemiola/control/private_folder.h"
#include "hemiola/control/run_identity.h"
#include "hemiola/control/this_process.h"
#include "hemiola/launcher/control_socket.h"
#include "hemiola/launcher/exit_table.h"
#include "hemiola/launcher/job_policy.h"
#include "hemiola/unstable/core/text/failure_text.h"
#include "hemiola/unstable/storage/checkpoint_folder.h"

namespace hemiola {
namespace {

// What all attempts at a job share.
struct SupervisedJob {
  const EventListener listener;
  fleet::Fleet& fleet;
  InterceptedSignals signals = {};
  FailureHistory history = {};
  std::map<uint32_t, uint32_t> starts = {};  // by node

  const PrivateFolder folder{};
  std::optional<ControlSocket> control_socket = {};  // requests find a job by its folder

  using Resize = std::function<ControlResponse(const ControlRequest&)>;
  void answer_requests(const Resize& resize) {
    if (!control_socket) return;
    control_socket->serve([&](const ControlRequest& request) -> ControlResponse {
      using enum ControlRequest::What;
      if (request.what == status) return {true, status_text(fleet.status())};
      if (request.what == status_as_json) return {true, status_json(fleet.status())};
      return resize ? resize(request) : ControlResponse{false, "the job has no running nodes\n"};
    });
  }

  // Returns true at the first signal.
  bool wait(const Resize& resize = {}) {
    answer_requests(resize);
    fleet.wait(
        {{signals.fd(), POLLIN, 0}, {control_socket ? control_socket->fd() : -1, POLLIN, 0}});
    if (!signals.update()) return false;
    std::fputs(
        "\nhemiola: shutting down gracefully and saving progress; send a second signal to stop "
        "immediately\n",
        stderr);
    listener(StopRequested{});
    return true;
  }
};

// Supervises one attempt at the job: from starting all nodes until no process runs any more.
class Supervisor {
 public:
  Supervisor(const EngineConfig& config, const Flags& flags, SupervisedJob& job)
      : config_(config),
        job_(job),
        roster_(job.fleet.roster()),
        first_nodes_(job.fleet.begin(flags)),
        policy_({.nodes = first_nodes_,
                 .survives = config.survives(),
                 .patience = config.cluster.patience,
                 .hang_limit = config.cluster.hang_limit,
                 .replaces_only_node = config.cluster.survives_failures,
                 .needs_node_0 = roster_.needs_node_0(),
                 .min_nodes = job.fleet.is_open_to_machines() ? 0 : config.cluster.min_nodes},
                job.history) {}

  bool has_begun() const { return policy_.has_begun(); }

  JobPolicy::Result run() {
    for (const ProcessState& p : roster_.processes()) {
      processes_.insert(p.node);
      ++job_.starts[p.node];
    }
    if (processes_.empty()) {
      for (uint32_t n = 0; n < first_nodes_; ++n) start_node(n, false);
    }
    while (!processes_.empty() || !failed_starts_.empty() || !policy_.is_ending()) handle_events();
    while (roster_.is_collecting() && !job_.signals.has_second()) {
      if (job_.wait()) policy_.on_signal(job_.signals.first(), steady_now());
    }
    JobPolicy::Result result = policy_.result();
    job_.fleet.end(result);
    if (job_.signals.first() == 0) return result;
    std::fputs("hemiola: interrupted; all nodes have ended\n", stderr);
    return {result.exit_code, result.failures};
  }

  // The table is left out if it would add nothing to the reason of a failure.
  void print_exit_table() const {
    if (has_notable_end_) std::fputs(exit_table(ends_).c_str(), stderr);
  }

 private:
  // ---- The processes

  // The policy sees a failure like any other end.
  void start_node(uint32_t node, bool later) {
    try {
      job_.fleet.start(
          {.self = NodeId{node}, .joins_later = later, .precedes_job = !policy_.has_begun()},
          job_.starts[node]++);
      processes_.insert(node);
    } catch (const std::exception& error) {
      const NodeOutcome outcome{kFailedStatus, code_of(error),
                                fmt::format("node {}: {}", node, exception_text(error))};
      failed_starts_[node] = {.node = node, .report = {.outcome = outcome}};
    }
  }

  void request(uint32_t node, NodeProcess::Request request) {
    roster_.orders_for_node(node).request = static_cast<char>(request);
  }

  void consult_policy() {
    std::vector<ProcessState> states;
    for (auto& [node, state] : std::exchange(failed_starts_, {})) states.push_back(state);
    for (const ProcessState& state : roster_.processes()) states.push_back(state);
    for (const ProcessState& state : states) {
      if (!state.running) record_end(state);  // which may set its node aside
    }
    for (const uint32_t node : roster_.take_removed_nodes()) policy_.on_removed(node);
    const JobPolicy::Actions actions = policy_.update(states, roster_.membership(), steady_now());
    roster_.hold_begin(policy_.is_ending());
    for (const std::string& notice : actions.notices) print_notice(notice);
    for (const auto& [node, problem] : actions.set_aside) roster_.set_aside(node, problem);
    for (const uint32_t node : actions.kill) roster_.orders_for_node(node).kill = true;
    for (const uint32_t node : actions.start) start_node(node, true);
    for (const uint32_t node : processes_) {
      if (actions.stop_job) request(node, NodeProcess::Request::end_job);
    }
  }

  void record_end(const ProcessState& p) {
    if (processes_.erase(p.node)) roster_.forget(p.node);
    // A shell reports its command's signal in its exit code.
    const int signal = p.report.outcome ? p.signal : p.exit_code - 128;
    const bool was_killed = signal > 0 && signal < NSIG && !p.killed_by_supervisor;
    if (was_killed) job_.listener(NodeKilled{p.node, signal});
    add_end(ends_, {p.node, p.pid, p.host.empty() ? "here" : p.host, p.end_summary(),
                    (steady_now() - start_time_).seconds(), job_.starts[p.node] - 1});
    has_notable_end_ = has_notable_end_ || was_killed || !p.precedes_job ||
                       p.ending() == Ending::lost ||
                       (p.ending() == Ending::left && job_.signals.first() == 0);
  }

  // ---- The event loop

  void handle_events() {
    if (job_.wait([this](const ControlRequest& request) { return on_request(request); })) {
      policy_.on_signal(job_.signals.first(), steady_now());
      roster_.stop(job_.signals.first());
    }
    if (job_.signals.has_second()) policy_.on_second_signal();
    consult_policy();
    if (config_.survives() && !policy_.is_ending()) {
      for (const uint32_t node : roster_.take_added_nodes()) add_node(node);
    }
  }

  // ---- Adding and removing nodes on request

  ControlResponse on_request(const ControlRequest& request) {
    if (policy_.is_ending()) return {false, "the job is ending\n"};
    if (!config_.survives()) {
      return {false,
              "the job cannot be resized, because it has cluster.on_loss=end or at most one node "
              "(--max-nodes)\n"};
    }
    return request.what == ControlRequest::What::join ? add_nodes(request.count)
                                                      : remove_nodes(request);
  }

  void add_node(uint32_t node) {
    asked_to_leave_.erase(node);
    failed_starts_.erase(node);
    policy_.on_added(node);
    start_node(node, true);
  }

  ControlResponse add_nodes(uint32_t count) {
    const uint32_t max_nodes = roster_.max_nodes();
    std::vector<uint32_t> free;
    for (uint32_t n = 0; n < max_nodes; ++n) {
      if (!processes_.contains(n) && !failed_starts_.contains(n)) free.push_back(n);
    }
    std::ranges::stable_partition(free, [this](uint32_t n) { return !policy_.awaits_restart(n); });
    if (free.size() < count) {
      return {false,
              fmt::format("the job may have at most {} nodes at a time (--max-nodes), and has {}\n",
                          max_nodes, max_nodes - free.size())};
    }
    ControlResponse response{true, ""};
    for (uint32_t i = 0; i < count; ++i) {
      add_node(free[i]);
      response.text += processes_.contains(free[i])
                           ? fmt::format("started node {}\n", free[i])
                           : fmt::format("node {} cannot be started yet\n", free[i]);
    }
    return response;
  }

  ControlResponse remove_nodes(const ControlRequest& wanted) {
    if (!policy_.has_begun()) {
      return {false, "the nodes are still connecting; try again once the job is running\n"};
    }
    std::vector<uint32_t> staying;
    for (uint32_t n = 0; n < roster_.max_nodes(); ++n) {
      if (processes_.contains(n) && !asked_to_leave_.contains(n)) staying.push_back(n);
    }
    std::vector<uint32_t> leaving = wanted.nodes;
    for (const uint32_t n : leaving) {
      if (std::erase(staying, n) == 0 && !policy_.awaits_restart(n)) {
        return {false, fmt::format("node {} is not running, or is already leaving\n", n)};
      }
    }
    const auto nodes_of = [machines = roster_.overview()](const std::string& name) {
      return std::ranges::find(machines, name, &fleet::MachineStatus::name)->nodes;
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
      return {false,
              fmt::format("{} nodes would remain, but the job needs at least {} (--min-nodes)\n",
                          staying.size(), min_nodes)};
    }
    ControlResponse response{true, ""};
    for (const uint32_t n : leaving) {
      asked_to_leave_.insert(n);
      policy_.on_removed(n);
      roster_.retire(n);
      if (processes_.contains(n)) request(n, NodeProcess::Request::leave);
      response.text += fmt::format("asked node {} to leave\n", n);
    }
    for (const std::string& name : wanted.machines) {
      const bool is_connected = job_.fleet.ask_to_leave(roster_.machine_labelled(name));
      if (is_connected)
        std::ranges::copy(nodes_of(name), std::inserter(asked_to_leave_, asked_to_leave_.end()));
      response.ok = response.ok && is_connected;
      response.text +=
          is_connected ? "asked " + name + " to leave\n" : name + " is not connected\n";
    }
    return response;
  }

  const EngineConfig& config_;
  SupervisedJob& job_;
  fleet::Roster& roster_;
  const uint32_t first_nodes_;
  JobPolicy policy_;
  // By node, until the policy has seen their end.
  std::set<uint32_t> processes_;
  std::map<uint32_t, ProcessState> failed_starts_;
  std::set<uint32_t> asked_to_leave_;
  const Instant start_time_ = steady_now();
  std::vector<NodeEnd> ends_;
  bool has_notable_end_ = false;
};

// This is not an EventStream, whose terminal listener may start a thread.
EventListener supervisor_listener(const Flags& flags) {
  const EventListener file =
      flags.events_file.empty() ? EventListener() : json_lines_listener(flags.events_file);
  return [file](const RunEvent& event) {
    if (file) file(event);
    if (const auto* failed = std::get_if<RunFailed>(&event)) print_notice(failed->text);
  };
}

int run_attempts(const EngineConfig& config, Flags flags, SupervisedJob& job,
                 const FindCheckpoint& newest) {
  const std::string folder = checkpoint_folder(config, flags);
  uint32_t unseen = next_sequence(folder);
  const auto takes_newer_checkpoint = [&](bool is_own) {
    if (!has_checkpoint_since(folder, unseen)) return false;
    try {
      const ResumeFlags found = newest();
      if (found.number < unseen) return false;
      flags.resume = found;
      flags.resumes_own_checkpoint = is_own;
      unseen = found.number + 1;
      return true;
    } catch (const Error&) {
      return false;
    }
  };
  for (bool is_restart = false;; is_restart = true) {
    while (!job.fleet.is_ready()) {
      if (job.wait()) return kStoppedEarlyStatus;
    }
    if (takes_newer_checkpoint(is_restart) || is_restart ||  // a machine may have brought one
        (!flags.resume && job.fleet.has_lost_earlier_nodes())) {
      print_notice(flags.resume ? "the job resumes from " + flags.resume.path
                                : "the job starts from the beginning: there is no checkpoint yet");
    }
    using enum JobPolicy::Result::Restart;
    Supervisor supervisor(config, flags, job);
    const JobPolicy::Result result = supervisor.run();
    const bool has_advanced = result.restart != no && takes_newer_checkpoint(true);
    if (result.restart == no ||
        (result.restart == only_from_checkpoint && flags.resume.number == 0)) {
      for (const RunFailed& failure : result.failures) job.listener(failure);
      supervisor.print_exit_table();
      return result.exit_code;
    }
    for (const RunFailed& failure : result.failures) print_notice(failure.text);
    if (result.was_false_start) {
      print_notice("the job had not begun, and starts again with the machines that are ready");
      continue;
    }
    if (result.exit_code != kStoppedEarlyStatus && supervisor.has_begun())
      print_notice("the running nodes no longer have the whole model");
    if (!job.history.allows_restart(has_advanced)) {
      job.listener(RunFailed{
          result.exit_code == kRetryStatus ? ErrorCode::state_lost : ErrorCode::job_failed,
          fmt::format("the job ends: it has {} {} times without a new checkpoint",
                      supervisor.has_begun() ? "lost its model" : "failed",
                      FailureHistory::kMaxAttemptsWithoutCheckpoint)});
      return result.exit_code;
    }
  }
}

}  // namespace

int supervise(const EngineConfig& config, const Flags& flags, fleet::Fleet& fleet,
              const FindCheckpoint& newest) try {
  SupervisedJob job{supervisor_listener(flags), fleet};
  if (!flags.run_folder.empty())
    job.control_socket.emplace(job.folder.path() + "/control", flags.run_folder);
  const int code = run_attempts(config, flags, job, newest);
  job.control_socket.reset();
  fleet.close(code);
  return code;
} catch (const std::exception& error) {
  fleet.close(exit_code(code_of(error)));
  throw;
}

}  // namespace hemiola
