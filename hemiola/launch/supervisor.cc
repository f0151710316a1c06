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
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "hemiola/core/text/human.h"
#include "hemiola/launch/control_socket.h"
#include "hemiola/launch/host_checkpoints.h"
#include "hemiola/launch/job_result.h"
#include "hemiola/launch/node_process.h"
#include "hemiola/launch/places.h"
#include "hemiola/launch/remote_events.h"
#include "hemiola/launch/run_identity.h"
#include "hemiola/launch/store_process.h"
#include "hemiola/net/leave_requests.h"
#include "hemiola/net/membership/membership_server.h"
#include "hemiola/storage/checkpoint_folder.h"

namespace hemiola {
namespace {

// After the first failure, the other nodes get this long to report their reasons, and the leader
// to write the run's report.
constexpr auto kFailureGrace = std::chrono::milliseconds(1500);
// After one node has seen the end of the job, the others must see it within this time.
constexpr auto kShutdownGrace = std::chrono::seconds(2);
// A node that is still writing its results may take longer, and is checked again this often. Over
// ssh we cannot see whether a node is writing, so it gets kRemoteWaits such periods.
constexpr auto kWriteWait = std::chrono::seconds(10);
constexpr int kRemoteWaits = 3;
// A node is not restarted after kMaxEarlyFailures of its processes in a row have each ended within
// kEarlyFailureWindow of their start.
constexpr auto kEarlyFailureWindow = std::chrono::seconds(2);
constexpr int kMaxEarlyFailures = 3;
// How often to check for what no file descriptor announces: a stopped node or a failed store.
constexpr int kCheckIntervalMs = 200;
// Before the nodes have met, they cannot remove a stopped node. We kill it after this many checks.
constexpr int kMaxStoppedChecks = 15;
// The job fails when its model was lost this many times without a new checkpoint.
constexpr int kMaxAttemptsWithoutProgress = 3;

// How many processes each node has had, over all attempts.
using StartCounts = std::map<uint32_t, uint32_t>;

// Supervises one attempt at the job: from starting all nodes until no process runs any more.
class Supervisor {
 public:
  Supervisor(const EngineConfig& config, const Flags& flags, const LaunchOptions& options,
             StartCounts& starts, const EventListener& listener, HostCheckpoints& host_checkpoints,
             std::function<bool()> has_checkpoint)
      : config_(config),
        flags_(flags),
        listener_(listener),
        host_checkpoints_(host_checkpoints),
        has_checkpoint_(std::move(has_checkpoint)),
        places_(config, flags, options),
        on_hosts_(!options.hosts.empty()),
        relayed_events_(on_hosts_ ? flags.events_file : ""),
        starts_(starts),
        signals_(intercept_stop_signals()),
        result_{.user_program = places_.user_program(), .nodes = config.cluster.nodes} {
    if (!places_.store_socket().empty()) store_.emplace(options.program, places_.store_socket());
    if (config.survives() && !flags.run_folder.empty()) {  // requests find a job by its folder
      control_socket_.emplace(places_.folder() + "/control", flags.run_folder);
    }
  }
  ~Supervisor() { kill_all(); }

  // Returns the job's exit code, or nothing if the job's state was lost, wholly or in part.
  std::optional<int> run() {
    for (uint32_t n = 0; n < config_.cluster.nodes; ++n) start_node(n, false);
    while (any_running()) handle_events();
    for (const auto& p : processes_) {
      note_checkpoint_of(*p);
      relayed_events_.append(p->take_events());
      output_.write(p->take_output());
    }
    if (!killed_on_request_) output_.drain();
    if (state_lost_) return std::nullopt;
    return report_job_result(result_, processes_, listener_);
  }

 private:
  using Clock = NodeProcess::Clock;

  // ---- The processes

  NodeProcess& start_node(uint32_t node, bool later) {
    const StartupMessage startup = places_.startup_message_for(node, later, starts_[node]++);
    processes_.push_back(std::make_unique<NodeProcess>(startup, places_.command_for(node)));
    if (const auto& held = places_.held_membership()) processes_.back()->send_membership(*held);
    return *processes_.back();
  }

  bool any_running() const { return std::ranges::any_of(processes_, &NodeProcess::running); }

  NodeProcess* running(uint32_t node) const {
    for (const auto& p : processes_) {
      if (p->running() && p->node() == node) return p.get();
    }
    return nullptr;
  }

  void kill_all() {
    for (const auto& p : processes_) p->kill();
  }

  bool interrupted() const { return result_.interrupt_signal != 0; }
  bool is_ending() const { return interrupted() || result_.done || deadline_; }
  // A job begins only when all its initial nodes have met.
  bool is_gathering() const {
    return config_.survives() && !is_ending() && !places_.job_has_begun();
  }
  // Without this node, the others would wait for it until their time runs out.
  bool is_needed_to_begin(const NodeProcess& p) const {
    return p.node() < config_.cluster.nodes && !places_.job_has_begun();
  }

  // True if no running process belongs to the last membership. Any others have joined too late to
  // receive the job's state.
  bool no_member_runs() {
    const auto membership = places_.stored_membership();
    store_unanswered_ = !membership && config_.has_external_store();
    if (!membership || membership->over()) return false;
    // Before the first membership, the processes with which this attempt began count as members.
    return std::ranges::none_of(processes_, [&](const auto& p) {
      return p->running() && (membership->generation > Generation{0}
                                  ? membership->has(NodeId{p->node()}, p->instance())
                                  : !p->joined_later());
    });
  }

  void abandon_attempt() {
    state_lost_ = true;
    kill_all();
  }

  // ---- The event loop

  void handle_events() {
    std::vector<pollfd> fds = {{signals_.get(), POLLIN, 0},
                               {control_socket_ ? control_socket_->fd() : -1, POLLIN, 0},
                               {output_.waiting_fd(), POLLOUT, 0}};
    for (const auto& p : processes_) {
      if (!p->running()) continue;
      fds.push_back({p->exit_fd(), POLLIN, 0});
      // A local built-in node exits right after it has reported, so its exit is the only event.
      if (result_.user_program || p->remote()) fds.push_back({p->report_fd(), POLLIN, 0});
    }
    ::poll(fds.data(), fds.size(), timeout_ms());
    for (const auto& p : processes_) p->read_reports();
    if (on_hosts_) serve_remote_nodes();
    if (fds[0].revents & POLLIN) on_signals();
    if (result_.user_program) notice_reported_success();
    if (fds[1].revents & POLLIN) {
      control_socket_->serve([this](const ControlRequest& r) { return on_request(r); });
    }
    // By index, because on_end() may append a replacement.
    for (size_t i = 0; i < processes_.size(); ++i) {
      if (processes_[i]->reap()) on_end(*processes_[i]);
    }
    if (store_ && store_->restart_if_ended()) {
      print_notice("the membership store exited and was restarted");
    }
    if (deadline_ && Clock::now() >= *deadline_) on_deadline();
    if (!deadline_ && config_.survives() && any_running()) check_periodically();
  }

  int timeout_ms() const {
    if (!deadline_) return config_.survives() || on_hosts_ ? kCheckIntervalMs : -1;
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(*deadline_ - Clock::now());
    return static_cast<int>(std::clamp<int64_t>(left.count(), 0, kCheckIntervalMs));
  }

  void serve_remote_nodes() {
    std::optional<Membership>& held = places_.held_membership();
    output_.write();
    for (const auto& p : processes_) {
      note_checkpoint_of(*p);
      relayed_events_.append(p->take_events());
      if (!output_.full()) output_.write(p->take_output());
      for (const Outbox::Proposal& proposal : p->take_proposals()) {
        if (!held) break;
        const bool accepted = net::may_replace(proposal, *held);
        if (accepted) held = proposal.membership;
        for (const auto& other : processes_) {
          if (held->has(NodeId{other->node()}, other->instance())) admitted_.insert(other.get());
          if (accepted || other == p) other->send_membership(*held);
        }
      }
      p->keep_link_alive();
    }
  }

  void note_checkpoint_of(NodeProcess& p) {
    if (const auto checkpoint = p.take_checkpoint())
      host_checkpoints_.on_report(p.host(), *checkpoint);
  }

  void check_periodically() {
    if (Clock::now() < next_check_) return;
    next_check_ = Clock::now() + std::chrono::milliseconds(kCheckIntervalMs);
    for (const auto& p : processes_) {
      int& checks = stopped_checks_[p.get()];
      checks = p->joined() && p->stopped() ? checks + 1 : 0;
      if (checks != kMaxStoppedChecks || places_.job_has_begun()) continue;
      print_notice(fmt::format("node {} is stopped, so the others cannot begin", p->node()));
      p->send_signal(SIGKILL);  // not kill(): it is to be replaced like any lost node
    }
    if (store_unanswered_ && !is_ending() && no_member_runs()) abandon_attempt();
    if (!is_ending() && has_only_stopped_survivors()) {
      print_notice(fmt::format(
          "all nodes that have not failed have been stopped for {} (cluster.patience_s)",
          human_seconds(config_.cluster.patience.seconds())));
      abandon_attempt();
    }
  }

  // Whether a member has failed and all others have been stopped for longer than the job waits.
  // Nobody can then admit a replacement. If no member has failed, the user may have paused the job.
  bool has_only_stopped_survivors() {
    const auto is_overdue = [this](const auto& p) {
      const double stopped_for = stopped_checks_[p.get()] * kCheckIntervalMs / 1000.0;
      return stopped_for > config_.cluster.patience.seconds();
    };
    if (std::ranges::none_of(processes_, is_overdue)) return false;
    const auto membership = places_.stored_membership();
    if (!membership || membership->over()) return false;
    bool has_failure = false;
    for (const auto& p : processes_) {
      if (!membership->has(NodeId{p->node()}, p->instance())) continue;
      if (p->running() && !is_overdue(p)) return false;
      has_failure = has_failure || !p->running();
    }
    return has_failure;
  }

  void on_signals() {
    signalfd_siginfo info;
    while (::read(signals_.get(), &info, sizeof info) == sizeof info) {
      const auto signal_kind = signal_times_.classify(Clock::now());
      if (signal_kind == net::SignalTimes::Occurrence::second) {
        killed_on_request_ = true;
        kill_all();
      }
      if (signal_kind != net::SignalTimes::Occurrence::first) continue;
      result_.interrupt_signal = static_cast<int>(info.ssi_signo);
      std::fputs(
          "\nhemiola: shutting down gracefully and saving progress; send a second signal to stop "
          "immediately\n",
          stderr);
      for (const auto& p : processes_) p->interrupt(result_.interrupt_signal);
      listener_(StopRequested{});
    }
  }

  // ---- Adding and removing nodes on request

  ControlResponse on_request(const ControlRequest& request) {
    if (is_ending()) return {false, "the job is ending\n"};
    return request.what == ControlRequest::What::join ? add_nodes(request.count)
                                                      : remove_nodes(request);
  }

  ControlResponse add_nodes(uint32_t count) {
    const uint32_t max_nodes = config_.max_nodes();
    std::vector<uint32_t> free;
    for (uint32_t n = 0; n < max_nodes; ++n) {
      if (!running(n)) free.push_back(n);
    }
    if (free.size() < count) {
      return {false,
              fmt::format("the job may have at most {} nodes at a time (--max-nodes), and has {}\n",
                          max_nodes, max_nodes - free.size())};
    }
    ControlResponse response{true, ""};
    for (uint32_t i = 0; i < count; ++i) {
      asked_to_leave_.erase(free[i]);
      const NodeProcess& p = start_node(free[i], true);
      response.text += fmt::format("started node {} (process {})\n", p.node(), p.pid());
    }
    return response;
  }

  ControlResponse remove_nodes(const ControlRequest& request) {
    if (is_gathering()) {
      return {false, "the nodes are still connecting; try again once the job is running\n"};
    }
    std::vector<uint32_t> staying;
    for (uint32_t n = 0; n < config_.max_nodes(); ++n) {
      if (running(n) && !asked_to_leave_.contains(n)) staying.push_back(n);
    }
    std::vector<uint32_t> leaving = request.nodes;
    for (const uint32_t n : leaving) {
      if (std::erase(staying, n) == 0) {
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
      running(n)->request(NodeProcess::Request::leave);
      response.text += fmt::format("asked node {} to leave\n", n);
    }
    return response;
  }

  // ---- When a process ends

  void on_end(NodeProcess& p) {
    const int signal = p.exit_code() - 128;  // a shell reports its command's signal in this way
    if (signal > 0 && signal < NSIG && !p.ended_gracefully())
      listener_(NodeKilled{p.node(), signal});
    if (result_.user_program && handle_program_end(p)) return;
    if (p.ended_as(kLeftStatus)) return on_left(p);
    if (p.ended_gracefully()) return on_job_done(p.ended_as(kStoppedEarlyStatus));
    if (result_.done && (failed_transiently(p) || p.joined_later())) {
      p.ignore_failure();
      return print_notice(p.end_message() + "; the job had already finished");
    }
    const bool lost = p.killed() || p.ended_as(kFencedStatus);
    // If the last member ends with an error of its own, the job has failed and is not tried again.
    const bool was_last =
        p.ended_as(kNodeOnlyFailureStatus) && config_.survives() && no_member_runs();
    if (config_.survives() && !is_ending() &&
        (lost ? no_member_runs() : p.reported(ErrorCode::state_lost))) {
      print_notice(p.end_message());
      if (!lost && p.node() == 0 && flags_.resume_is_unverified && !places_.job_has_begun()) {
        host_checkpoints_.discard(p.host(), flags_.resume);
      }
      return abandon_attempt();
    }
    // Without a shared folder, the nodes may lack a checkpoint that we can give them at a restart.
    if (config_.survives() && !is_ending() && p.reported(ErrorCode::rows_lost) &&
        (state_lost_ || has_checkpoint_())) {
      return abandon_attempt();
    }
    const bool may_continue = config_.survives() && !deadline_ && any_running() && !was_last;
    if (may_continue && lost) return replace(p);
    // A node that fails to join, or is refused, does not end the job. If the job itself has failed,
    // the other nodes will end by themselves.
    if (may_continue && !p.reported(ErrorCode::cut_off) && !is_needed_to_begin(p) &&
        (p.joined_later() || p.ended_as(kNodeOnlyFailureStatus))) {
      p.ignore_failure();
      return print_notice(p.end_message() + "; it is not restarted");
    }
    if (!result_.first_failed) result_.first_failed = &p;
    if (!deadline_) deadline_ = Clock::now() + kFailureGrace;
  }

  // Returns false if the general rules in on_end() apply.
  bool handle_program_end(NodeProcess& p) {
    if (p.succeeded_without_job()) return true;
    const bool too_late = p.reported(ErrorCode::job_over) && !p.ended_gracefully();
    if (too_late || (p.got_signal() && p.exit_status_decides() && !p.ended_gracefully())) {
      p.ignore_failure();
      return true;
    }
    if (p.killed()) {
      // If the program does not use Hemiola, the nodes that are done need not run again.
      const bool independent = !p.joined() && config_.survives() && !is_ending() &&
                               std::ranges::any_of(processes_, [](const auto& other) {
                                 return !other->running() && other->succeeded_without_job();
                               });
      if (independent) replace(p);
      return independent;
    }
    if (!p.exit_status_decides() || p.ended_gracefully()) return false;
    if (result_.done && p.joined_later() && !p.outcome() && !p.remote()) return false;
    fail_program(p);
    return true;
  }

  // The other processes may wait for this one forever, because it has failed outside Hemiola or
  // before the job has begun.
  void fail_program(const NodeProcess& p) {
    if (!result_.first_failed) result_.first_failed = &p;
    if (!std::exchange(program_failed_, true)) deadline_ = Clock::now() + kFailureGrace;
  }

  void on_left(NodeProcess& p) {
    if (is_gathering()) return replace(p);
    result_.any_left = result_.any_left || !interrupted();
    // The nodes that took over its rows may have failed at the same moment.
    if (config_.survives() && !is_ending() && no_member_runs()) abandon_attempt();
  }

  void replace(NodeProcess& p) {
    const uint32_t node = p.node();
    const std::string cause = p.end_message();
    int& early_failures = early_failures_[node];
    early_failures = p.end_time() - p.start_time() < kEarlyFailureWindow ? early_failures + 1 : 0;
    if (interrupted() || asked_to_leave_.contains(node)) {
      print_notice(cause);
    } else if (early_failures < kMaxEarlyFailures) {
      const NodeProcess& next = start_node(node, true);
      print_notice(fmt::format("{}; started again as process {}", cause, next.pid()));
    } else if (is_needed_to_begin(p)) {
      return fail_program(p);
    } else {
      print_notice(fmt::format("{}; it has failed early {} times in a row and is not restarted",
                               cause, kMaxEarlyFailures));
    }
    p.ignore_failure();
  }

  // ---- When the job ends

  // A user program may keep running for a long time after it has reported the end of the job.
  void notice_reported_success() {
    for (const auto& p : processes_) {
      const int status = p->outcome() ? p->outcome()->status : kFailedStatus;
      if (status == kDoneStatus || status == kStoppedEarlyStatus)
        on_job_done(status == kStoppedEarlyStatus);
    }
  }

  // One node has seen the end of the job, so the results are on disk. Processes that are not
  // members are no longer needed.
  void on_job_done(bool early) {
    result_.stopped_early = result_.stopped_early || early;
    if (std::exchange(result_.done, true)) return;
    if (!deadline_ && config_.survives()) deadline_ = Clock::now() + kShutdownGrace;
    const auto membership = store_ ? places_.stored_membership() : places_.held_membership();
    if (!membership || membership->generation == Generation{0}) return;
    for (const auto& p : processes_) {
      p->read_reports();
      const bool member = membership->has(NodeId{p->node()}, p->instance());
      // Over ssh we cannot see whether a former member is still writing.
      const bool may_be_writing = p->remote() ? admitted_.contains(p.get()) : p->finishing();
      if (!member && (p->stopped() || !may_be_writing)) p->kill();
    }
  }

  // The job is over, but some processes still run.
  void on_deadline() {
    deadline_.reset();
    for (const auto& p : processes_) {
      p->read_reports();
      if (p->running() && !deserves_more_time(*p)) p->kill();
    }
    if (!any_running()) return;
    deadline_ = Clock::now() + kWriteWait;
    if (result_.user_program && result_.done) return;
    for (const auto& p : processes_) {
      if (!p->running() || ++waits_[p.get()] < 2) continue;
      std::fprintf(stderr, "hemiola: waiting for node %u (process %d) to write its results\n",
                   p->node(), p->pid());
    }
  }

  // We wait for processes that write results or run the rest of a user program, but not for those
  // that are frozen or have never joined.
  bool deserves_more_time(const NodeProcess& p) {
    if (program_failed_) return false;
    // After kRetryStatus the other nodes may be writing an emergency checkpoint.
    const NodeProcess* failed = result_.first_failed;
    if (failed && !result_.done && !failed->ended_as(kRetryStatus)) return false;
    if (result_.user_program && result_.done) {
      return p.outcome() || (!p.stopped() && (p.finishing() || p.remote() || !p.joined_later()));
    }
    return !p.stopped() && (p.finishing() || (p.remote() && waits_[&p] < kRemoteWaits));
  }

  const EngineConfig& config_;
  const Flags& flags_;
  const EventListener& listener_;
  HostCheckpoints& host_checkpoints_;
  const std::function<bool()> has_checkpoint_;  // whether a restart would find one of this run
  LaunchPlaces places_;
  const bool on_hosts_;
  RelayedEventFile relayed_events_;
  StartCounts& starts_;
  const net::Fd signals_;
  net::SignalTimes signal_times_;
  std::optional<StoreProcess> store_;
  std::optional<ControlSocket> control_socket_;
  NodeProcesses processes_;
  WriteQueue output_{STDOUT_FILENO};  // of the nodes on other hosts
  JobResult result_;
  std::set<uint32_t> asked_to_leave_;
  std::set<const NodeProcess*> admitted_;   // on other hosts: those that have ever been members
  std::map<uint32_t, int> early_failures_;  // by node, in a row
  std::map<const NodeProcess*, int> stopped_checks_;  // in a row
  std::map<const NodeProcess*, int> waits_;           // periods of kWriteWait that it was given
  std::optional<Clock::time_point> deadline_;         // set once the job is over or has failed
  Clock::time_point next_check_;
  bool killed_on_request_ = false;
  bool program_failed_ = false;
  bool state_lost_ = false;
  // The external store did not answer when no_member_runs() last asked, so the check is repeated.
  bool store_unanswered_ = false;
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
  const EventListener listener = supervisor_listener(flags);
  Flags attempt = flags;
  StartCounts starts;
  const uint32_t known = next_sequence(checkpoint_folder(config, flags)) - 1;
  LaunchOptions attempt_options = options;
  ResumeFlags found_here = flags.resume;  // the newest checkpoint that this machine sees
  HostCheckpoints host_checkpoints(flags.run_folder, checkpoint_folder(config, flags));
  const auto has_checkpoint = [&] {
    return host_checkpoints.has_report() || newer_checkpoint(newest, known, found_here).number > 0;
  };
  for (int without_progress = 0;;) {
    const std::optional<int> status = Supervisor(config, attempt, attempt_options, starts, listener,
                                                 host_checkpoints, has_checkpoint)
                                          .run();
    if (status) {
      if (*status != kDoneStatus || !flags.quiet) host_checkpoints.print_location();
      return *status;
    }
    std::fputs("hemiola: the running nodes no longer have the whole model\n", stderr);
    const std::string last_path = attempt.resume.path;
    attempt = flags;
    attempt.resume = found_here = newer_checkpoint(newest, known, found_here);
    attempt_options = options;
    // An address for node 0 that the user has chosen ties that node to its host.
    host_checkpoints.prepare_restart(attempt, attempt_options.hosts,
                                     config.connections.rendezvous.empty());
    const ResumeFlags& next = attempt.resume;
    without_progress = next.path == last_path ? without_progress + 1 : 0;
    if (without_progress == kMaxAttemptsWithoutProgress) {
      listener(RunFailed{
          ErrorCode::state_lost,
          fmt::format("the job ends: it has lost its model {} times without a new checkpoint",
                      kMaxAttemptsWithoutProgress)});
      return kRetryStatus;
    }
    const std::string how = next ? "resumes from " + next.path
                                 : "starts from the beginning: there is no checkpoint yet";
    std::fprintf(stderr, "hemiola: the job %s\n", how.c_str());
  }
}

}  // namespace hemiola
