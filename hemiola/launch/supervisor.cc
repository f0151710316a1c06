#include "hemiola/launch/supervisor.h"

#include <fmt/core.h>
#include <poll.h>
#include <signal.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "hemiola/core/text/failure_text.h"
#include "hemiola/launch/control_socket.h"
#include "hemiola/launch/exit_table.h"
#include "hemiola/launch/host_checkpoints.h"
#include "hemiola/launch/job_policy.h"
#include "hemiola/launch/node_process.h"
#include "hemiola/launch/places.h"
#include "hemiola/launch/remote_events.h"
#include "hemiola/launch/run_identity.h"
#include "hemiola/launch/store_process.h"
#include "hemiola/launch/this_process.h"
#include "hemiola/net/leave_requests.h"
#include "hemiola/net/membership/membership_server.h"
#include "hemiola/storage/checkpoint_folder.h"

namespace hemiola {
namespace {

// How often to check for what no file descriptor announces, such as a suspended node.
constexpr int kCheckIntervalMs = 100;
constexpr Duration kExternalStoreInterval = seconds(1);

Instant steady_now() {
  return {std::chrono::nanoseconds(std::chrono::steady_clock::now().time_since_epoch()).count()};
}

// What all attempts at a job share.
struct SupervisedJob {
  const EventListener listener;
  HostCheckpoints host_checkpoints;
  FailureHistory history = {};
  std::map<uint32_t, uint32_t> starts = {};  // by node
};

// Supervises one attempt at the job: from starting all nodes until no process runs any more.
class Supervisor {
 public:
  Supervisor(const EngineConfig& config, const Flags& flags, const LaunchOptions& options,
             SupervisedJob& job)
      : config_(config),
        flags_(flags),
        job_(job),
        policy_({config.cluster.nodes, config.survives(), config.cluster.patience,
                 config.cluster.hang_limit},
                job.history),
        places_(config, flags, options),
        relayed_events_(options.hosts.empty() ? "" : flags.events_file),
        signals_(intercept_stop_signals()) {
    if (!places_.store_socket().empty()) store_.emplace(options.program, places_.store_socket());
    if (config.survives() && !flags.run_folder.empty()) {  // requests find a job by its folder
      control_socket_.emplace(places_.folder() + "/control", flags.run_folder);
    }
  }

  JobPolicy::Result run() {
    for (uint32_t n = 0; n < config_.cluster.nodes; ++n) start_node(n, false);
    while (!processes_.empty() || !failed_starts_.empty() || !policy_.is_ending()) handle_events();
    if (!killed_on_request_) output_.drain();
    if (interrupted_) std::fputs("hemiola: interrupted; all nodes have ended\n", stderr);
    return policy_.result();
  }

  // The table is left out if it would add nothing to the reason of a failure.
  void print_exit_table() const {
    if (has_notable_end_) std::fputs(exit_table(ends_).c_str(), stderr);
  }

 private:
  // ---- The processes

  // Returns the process id, or 0 after a failure, which the policy sees like any other end.
  int start_node(uint32_t node, bool later) {
    try {
      const StartupMessage startup =
          places_.startup_message_for(node, later, policy_.has_begun(), job_.starts[node]++);
      NodeProcess& p =
          processes_.try_emplace(node, startup, places_.command_for(node)).first->second;
      if (const auto& held = places_.held_membership()) p.send_membership(*held);
      return p.state().pid;
    } catch (const std::exception& error) {
      const NodeOutcome outcome{kFailedStatus, code_of(error),
                                fmt::format("node {}: {}", node, exception_text(error))};
      failed_starts_[node] = {.node = node, .report = {.outcome = outcome}};
      return 0;
    }
  }

  void consult_policy() {
    std::vector<ProcessState> states;
    for (auto& [node, state] : std::exchange(failed_starts_, {})) states.push_back(state);
    for (const auto& [node, p] : processes_) states.push_back(p.state());
    const bool may_read = !config_.has_external_store() || steady_now() >= next_store_read_ ||
                          !std::ranges::all_of(states, &ProcessState::running);
    if (may_read && policy_.needs_membership(states)) {
      membership_ = places_.stored_membership();
      next_store_read_ = steady_now() + kExternalStoreInterval;
    }
    const JobPolicy::Actions actions = policy_.update(states, membership_, steady_now());
    for (const ProcessState& state : states) {
      if (!state.running) record_end(state);
    }
    for (const std::string& notice : actions.notices) print_notice(notice);
    for (const uint32_t node : actions.kill) processes_.at(node).kill();
    for (const uint32_t node : actions.start) start_node(node, true);
    for (auto& [node, p] : processes_) {
      if (actions.stop_job) p.request(NodeProcess::Request::end_job);
    }
  }

  void record_end(const ProcessState& p) {
    if (auto entry = processes_.extract(p.node)) output_.write(entry.mapped().take_output());
    // A shell reports its command's signal in its exit code.
    const int signal = p.report.outcome ? p.signal : p.exit_code - 128;
    const bool was_killed = signal > 0 && signal < NSIG && !p.killed_by_supervisor;
    if (was_killed) job_.listener(NodeKilled{p.node, signal});
    if (p.node == 0 && p.reported(ErrorCode::state_lost) && flags_.resume_is_unverified &&
        !policy_.has_begun()) {
      job_.host_checkpoints.discard(p.host, flags_.resume);
    }
    add_end(ends_, {p.node, p.pid, p.host.empty() ? "here" : p.host, p.end_summary(),
                    (steady_now() - start_time_).seconds(), job_.starts[p.node] - 1});
    has_notable_end_ = has_notable_end_ || was_killed || p.joins_later ||
                       p.ending() == Ending::lost || (p.ending() == Ending::left && !interrupted_);
  }

  // ---- The event loop

  void handle_events() {
    std::vector<pollfd> fds = {{signals_.get(), POLLIN, 0},
                               {control_socket_ ? control_socket_->fd() : -1, POLLIN, 0},
                               {output_.waiting_fd(), POLLOUT, 0}};
    for (const auto& [node, p] : processes_) {
      fds.push_back({p.exit_fd(), POLLIN, 0});
      fds.push_back({p.report_fd(), POLLIN, 0});
    }
    ::poll(fds.data(), fds.size(), kCheckIntervalMs);
    on_signals();
    for (auto& [node, p] : processes_) {
      if (!p.reap()) p.read_reports();
    }
    serve_remote_nodes();
    consult_policy();
    if (fds[1].revents & POLLIN) {
      control_socket_->serve([this](const ControlRequest& r) { return on_request(r); });
    }
    if (store_ && store_->restart_if_ended()) {
      print_notice("the membership store exited and was restarted");
    }
  }

  // Passes on the events and output of the nodes on other hosts, and stores their membership.
  void serve_remote_nodes() {
    std::optional<Membership>& held = places_.held_membership();
    output_.write();
    for (auto& [node, p] : processes_) {
      if (const auto checkpoint = p.take_checkpoint())
        job_.host_checkpoints.on_report(p.host(), *checkpoint);
      relayed_events_.append(p.take_events());
      if (!output_.full()) output_.write(p.take_output());
      for (const Outbox::Proposal& proposal : p.take_proposals()) {
        if (!held) break;
        const bool accepted = net::may_replace(proposal, *held);
        if (accepted) held = proposal.membership;
        for (auto& [other_node, other] : processes_) {
          if (accepted || other_node == node) other.send_membership(*held);
        }
      }
      p.keep_link_alive();
    }
  }

  void on_signals() {
    signalfd_siginfo info;
    while (::read(signals_.get(), &info, sizeof info) == sizeof info) {
      const auto signal_kind = signal_times_.classify(std::chrono::steady_clock::now());
      if (signal_kind == net::SignalTimes::Occurrence::second) {
        killed_on_request_ = true;
        policy_.on_second_signal();
      }
      if (signal_kind != net::SignalTimes::Occurrence::first) continue;
      const auto signal = static_cast<int>(info.ssi_signo);
      interrupted_ = true;
      policy_.on_signal(signal);
      std::fputs(
          "\nhemiola: shutting down gracefully and saving progress; send a second signal to stop "
          "immediately\n",
          stderr);
      for (auto& [node, p] : processes_) p.interrupt(signal);
      job_.listener(StopRequested{});
    }
  }

  // ---- Adding and removing nodes on request

  ControlResponse on_request(const ControlRequest& request) {
    if (policy_.is_ending()) return {false, "the job is ending\n"};
    return request.what == ControlRequest::What::join ? add_nodes(request.count)
                                                      : remove_nodes(request);
  }

  ControlResponse add_nodes(uint32_t count) {
    const uint32_t max_nodes = config_.max_nodes();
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
      asked_to_leave_.erase(free[i]);
      policy_.on_added(free[i]);
      const int pid = start_node(free[i], true);
      response.text += pid != 0 ? fmt::format("started node {} (process {})\n", free[i], pid)
                                : fmt::format("node {} cannot be started yet\n", free[i]);
    }
    return response;
  }

  ControlResponse remove_nodes(const ControlRequest& request) {
    if (!policy_.has_begun()) {
      return {false, "the nodes are still connecting; try again once the job is running\n"};
    }
    std::vector<uint32_t> staying;
    for (uint32_t n = 0; n < config_.max_nodes(); ++n) {
      if (processes_.contains(n) && !asked_to_leave_.contains(n)) staying.push_back(n);
    }
    std::vector<uint32_t> leaving = request.nodes;
    for (const uint32_t n : leaving) {
      if (std::erase(staying, n) == 0 && !policy_.awaits_restart(n)) {
        return {false, fmt::format("node {} is not running, or is already leaving\n", n)};
      }
    }
    // If no nodes are named, those with the highest numbers leave.
    for (uint32_t i = 0; request.nodes.empty() && i < request.count && !staying.empty(); ++i) {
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
      if (processes_.contains(n)) processes_.at(n).request(NodeProcess::Request::leave);
      response.text += fmt::format("asked node {} to leave\n", n);
    }
    return response;
  }

  const EngineConfig& config_;
  const Flags& flags_;
  SupervisedJob& job_;
  JobPolicy policy_;
  LaunchPlaces places_;
  RelayedEventFile relayed_events_;
  const net::Fd signals_;
  net::SignalTimes signal_times_;
  std::optional<StoreProcess> store_;
  std::optional<ControlSocket> control_socket_;
  // By node, until the policy has seen their end.
  std::map<uint32_t, NodeProcess> processes_;
  std::map<uint32_t, ProcessState> failed_starts_;
  WriteQueue output_{STDOUT_FILENO};  // of the nodes on other hosts
  std::set<uint32_t> asked_to_leave_;
  std::optional<Membership> membership_;  // as last read
  Instant next_store_read_;
  const Instant start_time_ = steady_now();
  std::vector<NodeEnd> ends_;
  bool has_notable_end_ = false;
  bool interrupted_ = false, killed_on_request_ = false;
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

// The newest checkpoint with a sequence number above `known`, or else `current`.
ResumeFlags newer_checkpoint(const FindCheckpoint& newest, uint32_t known,
                             const ResumeFlags& current) {
  try {
    const ResumeFlags found = newest();
    return found.number > known ? found : current;
  } catch (const Error&) {
    return current;
  }
}

}  // namespace

int supervise(const EngineConfig& config, const Flags& flags, const LaunchOptions& options,
              const FindCheckpoint& newest) {
  SupervisedJob job{supervisor_listener(flags),
                    HostCheckpoints(flags.run_folder, checkpoint_folder(config, flags))};
  Flags attempt = flags;
  const uint32_t known = next_sequence(checkpoint_folder(config, flags)) - 1;
  LaunchOptions attempt_options = options;
  ResumeFlags found_here = flags.resume;  // the newest checkpoint that this machine sees
  const auto has_checkpoint = [&] {
    return job.host_checkpoints.has_report() ||
           newer_checkpoint(newest, known, found_here).number > 0;
  };
  for (;;) {
    using enum JobPolicy::Result::Restart;
    Supervisor supervisor(config, attempt, attempt_options, job);
    const JobPolicy::Result result = supervisor.run();
    if (result.restart == no || (result.restart == only_from_checkpoint && !has_checkpoint())) {
      for (const RunFailed& failure : result.failures) job.listener(failure);
      supervisor.print_exit_table();
      if (result.exit_code != kDoneStatus || !flags.quiet) job.host_checkpoints.print_location();
      return result.exit_code;
    }
    for (const RunFailed& failure : result.failures) print_notice(failure.text);
    std::fputs("hemiola: the running nodes no longer have the whole model\n", stderr);
    const std::string last_path = attempt.resume.path;
    attempt = flags;
    attempt.resume = found_here = newer_checkpoint(newest, known, found_here);
    attempt_options = options;
    // An address for node 0 that the user has chosen ties that node to its host.
    job.host_checkpoints.prepare_restart(attempt, attempt_options.hosts,
                                         config.connections.rendezvous.empty());
    const ResumeFlags& next = attempt.resume;
    if (!job.history.allows_restart(next.path != last_path)) {
      job.listener(RunFailed{
          result.exit_code == kRetryStatus ? ErrorCode::state_lost : ErrorCode::job_failed,
          fmt::format("the job ends: it has lost its model {} times without a new checkpoint",
                      FailureHistory::kMaxAttemptsWithoutCheckpoint)});
      return result.exit_code;
    }
    const std::string how = next ? "resumes from " + next.path
                                 : "starts from the beginning: there is no checkpoint yet";
    std::fprintf(stderr, "hemiola: the job %s\n", how.c_str());
  }
}

}  // namespace hemiola
