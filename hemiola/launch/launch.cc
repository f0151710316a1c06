#include "hemiola/launch/launch.h"

#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <filesystem>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "hemiola/cluster/verdict.h"
#include "hemiola/core/check.h"
#include "hemiola/core/text/failure_text.h"
#include "hemiola/launch/control_socket.h"
#include "hemiola/launch/places.h"
#include "hemiola/launch/process.h"
#include "hemiola/launch/table.h"
#include "hemiola/net/leave_requests.h"
#include "hemiola/net/membership/membership_store.h"
#include "hemiola/net/socket.h"
#include "hemiola/storage/checkpoint_folder.h"
#include "hemiola/train/checkpoint_run.h"

namespace hemiola {
namespace {

using net::Fd;
using std::chrono::steady_clock;

// After the first failure the other nodes get this long to report their reasons; no time if the
// first was killed by a signal.
constexpr auto kLastWords = std::chrono::milliseconds(1500);
// When one node has seen the end of the job, the others must end within this time.
constexpr auto kLeave = std::chrono::seconds(2);
// A node that still writes its results may take longer; it is named this often. Over ssh we cannot
// see whether a node still writes: give it kHope more periods.
constexpr auto kSayWait = std::chrono::seconds(10);
constexpr int kHope = 3;
// A node that has died this early, this many times in a row, is not started again.
constexpr auto kShortLife = std::chrono::seconds(2);
constexpr int kShortLives = 3;
// How often to check that the membership store and the nodes still run.
constexpr int kLookMs = 200;
// Before the nodes have met, none of them can drop one that is stopped for so many looks.
constexpr int kStoppedLooks = 15;

// Give up when all nodes have died this many times without a new checkpoint.
constexpr int kInVain = 3;

using Process = NodeProcess;

// On a terminal the cursor may be behind the live line of a node.
void tell_user(const std::string& line) {
  std::fprintf(stderr, "%shemiola: %s\n", ::isatty(STDERR_FILENO) == 1 ? "\r\x1b[K" : "",
               line.c_str());
}

// Its machine or the others have failed it: the job itself may be sound.
bool had_bad_luck(const Process& p) {
  return p.killed() || p.exited_with(kFencedStatus) || p.exited_with(kAgainStatus);
}

// The newest checkpoint after number `known`, or else the one that this attempt resumed from.
ResumeFlags last_checkpoint(const Job& job, const Flags& flags, uint32_t known) {
  Progress silent({.quiet = true});
  try {
    const ResumeFlags last = checkpoint_to_resume(job, flags, "", silent);
    return last.number > known ? last : flags.resume;
  } catch (const Error&) {
    return flags.resume;
  }
}

class Launcher {
 public:
  Launcher(const Job& job, const Flags& flags, const LaunchOptions& options)
      : job_(job), flags_(flags), options_(options), places_(job, flags, options) {}

  int run() {
    block_signals();
    try {
      if (!places_.views().empty()) start_service();
      if (job_.survives()) control_socket_.emplace(places_.folder() + "/desk", flags_.out);
      for (uint32_t n = 0; n < job_.cluster.nodes; ++n) start_node(n, false);
      while (any_running()) wait_for_something();
    } catch (...) {
      end_all();
      end_service();
      throw;
    }
    end_service();
    return all_dead_ ? 1 : conclude();
  }

  // The job failed because all nodes that knew its state died: start it again.
  bool all_dead() const { return all_dead_; }

 private:
  void block_signals() {
    sigset_t set;
    sigemptyset(&set);
    for (const int s : {SIGINT, SIGTERM, SIGHUP, SIGUSR1}) sigaddset(&set, s);
    sigprocmask(SIG_BLOCK, &set, nullptr);
    signals_ = Fd(::signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK));
    if (!signals_) {
      throw Error("cannot wait for signals: " + errno_text(errno));
    }
  }

  // The membership store is a process of its own, so it can be restarted when it dies.
  void start_service() {
    service_ = ::fork();
    if (service_ < 0) throw Error("cannot start the membership store; raise `ulimit -u`");
    if (service_ != 0) return;
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    ::signal(SIGINT, SIG_IGN);
    std::string word = "keep-views", path = places_.views(), program = options_.program;
    char* arguments[] = {program.data(), word.data(), path.data(), nullptr};
    ::execv(options_.program.c_str(), arguments);
    ::_exit(127);
  }

  void end_service() {
    if (service_ <= 0) return;
    ::kill(service_, SIGKILL);
    ::waitpid(service_, nullptr, 0);
    service_ = 0;
  }

  Process& start_node(uint32_t node, bool later) {
    const NodeOrder order = places_.order_for(node, later);
    processes_.push_back(std::make_unique<Process>(order, places_.where(node)));
    if (later) came_later_.insert(processes_.back().get());
    return *processes_.back();
  }

  bool any_running() const {
    return std::any_of(processes_.begin(), processes_.end(), [](auto& p) { return p->running(); });
  }

  Process* running(uint32_t node) const {
    for (const auto& p : processes_) {
      if (p->running() && p->node() == node) return p.get();
    }
    return nullptr;
  }

  void wait_for_something() {
    std::vector<pollfd> fds = {{signals_.get(), POLLIN, 0},
                               {control_socket_ ? control_socket_->fd() : -1, POLLIN, 0}};
    for (const auto& p : processes_) {
      if (p->running()) fds.push_back({p->fd(), POLLIN, 0});
    }
    if (::poll(fds.data(), fds.size(), timeout_ms()) == 0 && !deadline_) look();
    if (fds[0].revents & POLLIN) interrupted();
    if (fds[1].revents & POLLIN)
      control_socket_->serve([this](const ControlRequest& r) { return answer(r); });
    for (size_t i = 0; i < processes_.size(); ++i) {
      if (processes_[i]->take_end()) ended(*processes_[i]);
    }
    if (service_ > 0 && ::waitpid(service_, nullptr, WNOHANG) == service_) {
      tell_user("the membership store has ended and is started again");
      start_service();
    }
    if (deadline_ && steady_clock::now() >= *deadline_) out_of_time();
  }

  void look() {
    for (const auto& p : processes_) {
      int& looks = stopped_looks_[p.get()];
      looks = p->stopped() ? looks + 1 : 0;
      if (looks != kStoppedLooks || places_.job_has_begun()) continue;
      tell_user("node " + std::to_string(p->node()) + " is stopped, and the others cannot begin");
      ::kill(p->pid(), SIGKILL);
    }
    if (!unsure_ || is_over() || !no_member_runs()) return;
    all_dead_ = true;
    end_all();
  }

  // The job is over, but some nodes still run. Wait for those that write their results; end those
  // that are frozen or have never joined.
  void out_of_time() {
    deadline_.reset();
    // They may be writing an emergency checkpoint.
    const bool all_wait = first_failed_ && first_failed_->exited_with(kAgainStatus);
    for (const auto& p : processes_) {
      const bool may_write = p->finishing() || (p->remote() && waited_for_[p.get()] < kHope);
      if ((first_failed_ && !done_ && !all_wait) || !may_write || p->stopped()) p->end();
    }
    if (!any_running()) return;
    deadline_ = steady_clock::now() + kSayWait;
    for (const auto& p : processes_) {
      if (!p->running() || ++waited_for_[p.get()] < 2) continue;
      std::fprintf(stderr, "hemiola: waiting for node %u (process %d) to write its results\n",
                   p->node(), p->pid());
    }
  }

  int timeout_ms() const {
    if (!deadline_) return job_.survives() ? kLookMs : -1;
    const auto left =
        std::chrono::ceil<std::chrono::milliseconds>(*deadline_ - steady_clock::now());
    return static_cast<int>(std::max<int64_t>(0, left.count()));
  }

  void interrupted() {
    signalfd_siginfo info;
    while (::read(signals_.get(), &info, sizeof info) == sizeof info) {
      const auto is = signal_times_.heard(steady_clock::now());
      if (is == net::SignalTimes::Is::second) end_all();
      if (is != net::SignalTimes::Is::first) continue;
      interrupted_ = true;
      std::fprintf(
          stderr,
          "\nhemiola: ending in order and keeping what is done; a second signal ends it now\n");
      for (const auto& p : processes_) p->tell(Process::Wish::end_job);
    }
  }

  bool is_over() const { return interrupted_ || done_ || deadline_; }

  ControlResponse answer(const ControlRequest& request) {
    if (is_over()) return {false, "the job is ending\n"};
    return request.what == ControlRequest::What::join ? join(request.count) : leave(request);
  }

  ControlResponse join(uint32_t count) {
    std::vector<uint32_t> free;
    for (uint32_t n = 0; n < job_.most_nodes(); ++n) {
      if (!running(n)) free.push_back(n);
    }
    if (free.size() < count) {
      return {false, "the job may have at most " + std::to_string(job_.most_nodes()) +
                         " nodes at a time (--max-nodes), and has " +
                         std::to_string(job_.most_nodes() - free.size()) + "\n"};
    }
    ControlResponse said{true, ""};
    for (uint32_t i = 0; i < count; ++i) {
      leaving_.erase(free[i]);
      const Process& p = start_node(free[i], true);
      said.text += "node " + std::to_string(free[i]) + " (process " + std::to_string(p.pid()) +
                   ") is started\n";
    }
    return said;
  }

  // A job begins only with all its nodes.
  bool waits_for_all() { return job_.survives() && !is_over() && !places_.job_has_begun(); }

  ControlResponse leave(const ControlRequest& request) {
    if (waits_for_all())
      return {false, "the nodes have not met yet; ask again when the job runs\n"};
    std::vector<uint32_t> stay;
    for (uint32_t n = 0; n < job_.most_nodes(); ++n) {
      if (running(n) && !leaving_.contains(n)) stay.push_back(n);
    }
    std::vector<uint32_t> go = request.nodes;
    for (const uint32_t n : go) {
      if (std::erase(stay, n) == 0) {
        return {false, "node " + std::to_string(n) + " does not run, or is leaving already\n"};
      }
    }
    // If no nodes are named, those with the highest numbers leave.
    for (uint32_t i = 0; request.nodes.empty() && i < request.count && !stay.empty(); ++i) {
      go.push_back(stay.back());
      stay.pop_back();
    }
    if (stay.size() < std::max(job_.cluster.min_nodes, 1u)) {
      return {false, std::to_string(stay.size()) +
                         " nodes would remain, but the job needs at least " +
                         std::to_string(std::max(job_.cluster.min_nodes, 1u)) + " (--min-nodes)\n"};
    }
    ControlResponse said{true, ""};
    for (const uint32_t n : go) {
      leaving_.insert(n);
      running(n)->tell(Process::Wish::leave);
      said.text += "node " + std::to_string(n) + " is asked to leave\n";
    }
    return said;
  }

  void ended(const Process& p) {
    if (p.exited_with(kLeftStatus) && waits_for_all()) return lost_node(p);
    any_left_ = any_left_ || (p.exited_with(kLeftStatus) && !interrupted_);
    // The nodes that took over its rows may have failed in the same moment.
    if (p.exited_with(kLeftStatus) && job_.survives() && !is_over() && no_member_runs()) {
      all_dead_ = true;
      return end_all();
    }
    if (p.ended_by_us() || p.exited_with(kLeftStatus)) return;
    if (p.well()) return job_done(p.exited_with(kEarlyStatus));
    if (done_ && (had_bad_luck(p) || came_later_.contains(&p))) {
      replaced_.insert(&p);
      return tell_user(p.why() + "; the job was over by then");
    }
    const bool lost = p.killed() || p.exited_with(kFencedStatus);
    const bool gone = lost || (p.exited_with(kAloneStatus) && any_running());
    if (job_.survives() && !is_over() && nobody_knows(p, gone)) {
      tell_user(p.why());
      all_dead_ = true;
      return end_all();
    }
    const bool may_go_on = job_.survives() && !deadline_ && any_running() && !stores_membership(p);
    if (may_go_on && lost) return lost_node(p);
    // A node that fails to join, or is refused, does not end the job. If the job itself has failed,
    // the others end too.
    const bool cut_off = p.why().starts_with(kCutOff);
    if (may_go_on && !cut_off && (came_later_.contains(&p) || p.exited_with(kAloneStatus))) {
      replaced_.insert(&p);
      tell_user(p.why() + "; it is not restarted");
      return;
    }
    if (!first_failed_) first_failed_ = &p;
    if (deadline_) return;
    deadline_ = steady_clock::now() + (p.killed() ? steady_clock::duration{} : kLastWords);
  }

  // Without a membership store the job ends with the first process of node 0, so a new one would
  // find nothing to join.
  bool stores_membership(const Process& p) const {
    const bool has_store = !places_.views().empty() || job_.in_etcd();
    return job_.survives() && !has_store && p.node() == 0 && !came_later_.contains(&p);
  }

  // True if no process that is still running is in the last view: the others joined too late to
  // know the job's state.
  bool nobody_knows(const Process& ended, bool gone) {
    return gone ? no_member_runs() : ended.why().find(kNobodyKnows) != std::string::npos;
  }

  bool no_member_runs() {
    const auto membership = places_.stored_membership();
    unsure_ = !membership && job_.in_etcd();
    if (!membership || membership->over()) return false;
    // If the store has no view, new processes alone would begin the job without its checkpoint.
    return std::none_of(processes_.begin(), processes_.end(), [&](const auto& p) {
      return p->running() && (membership->generation > Generation{0}
                                  ? membership->has(NodeId{p->node()}, p->instance())
                                  : !came_later_.contains(p.get()));
    });
  }

  // One node has seen the end of the job, so its results are on disk. Nobody needs the processes
  // that are no members.
  void job_done(bool early) {
    early_ = early_ || early;
    if (std::exchange(done_, true)) return;
    if (!deadline_ && job_.survives()) deadline_ = steady_clock::now() + kLeave;
    const auto membership = places_.views().empty() ? std::nullopt : places_.stored_membership();
    for (const auto& p : processes_) {
      const bool member = !membership || membership->has(NodeId{p->node()}, p->instance());
      if (!member && p->running() && (p->stopped() || !p->finishing())) p->end();
    }
  }

  // The job goes on. Restarts the node, unless it was asked to leave or keeps dying early.
  void lost_node(const Process& p) {
    const uint32_t node = p.node();
    replaced_.insert(&p);
    const std::string why = p.why();
    const bool soon = p.ended() - p.started() < kShortLife;
    short_lives_[node] = soon ? short_lives_[node] + 1 : 0;
    if (interrupted_ || leaving_.contains(node)) {
      tell_user(why);
    } else if (short_lives_[node] >= kShortLives) {
      tell_user(why + "; it has died early " + std::to_string(kShortLives) +
                " times in a row and is not restarted");
    } else {
      const Process& next = start_node(node, true);
      tell_user(why + "; started again as process " + std::to_string(next.pid()));
    }
  }

  void end_all() {
    for (const auto& p : processes_) p->end();
  }

  // Prints each reason once, also if several nodes have it: all may miss the same file. If a signal
  // killed a node, that explains all other failures.
  int conclude() const {
    if (interrupted_) std::fprintf(stderr, "hemiola: interrupted; all nodes have ended\n");
    say_reasons();
    say_ends();
    if (first_failed_ && !had_bad_luck(*first_failed_)) return 1;
    if (done_) return early_ ? kEarlyStatus : 0;
    // 130 promises that what was done is kept.
    const bool unsaved = first_failed_ && (first_failed_->exited_with(kAgainStatus) ||
                                           says_full(first_failed_->why()));
    if (interrupted_ && !unsaved) return kEarlyStatus;
    // Those that lose a node which has failed by itself may end before it.
    const auto failed = [&](const auto& p) {
      return p->exited_with(1) && !replaced_.contains(p.get());
    };
    return std::any_of(processes_.begin(), processes_.end(), failed) ? 1 : kAgainStatus;
  }

  void say_reasons() const {
    if (!first_failed_) return;
    std::vector<std::string> reasons;
    const auto counts = [this](const Process& p) {
      return !p.ended_by_us() && !replaced_.contains(&p);
    };
    for (const auto& p : processes_) {
      if (!counts(*p) || !p->killed()) continue;
      const char* remedy = "; it kept the membership (set cluster.etcd to survive this)";
      reasons.push_back(p->why() + (stores_membership(*p) ? remedy : ""));
    }
    if (reasons.empty()) {
      reasons.push_back(first_failed_->why());
      for (const auto& p : processes_) {
        if (counts(*p) && !p->well()) reasons.push_back(p->why());
      }
    }
    std::set<std::string> said;
    for (const std::string& r : reasons) {
      const size_t name = r.starts_with("node ") ? r.find(": ") : std::string::npos;
      if (!said.insert(name == std::string::npos ? r : r.substr(name + 2)).second) continue;
      tell_user(r);
    }
  }

  // Prints nothing if no node was killed, left or was restarted: the reason alone is enough then.
  void say_ends() const {
    std::vector<NodeEnd> ends;
    bool notable = any_left_;
    std::map<uint32_t, uint32_t> before;
    for (const auto& p : processes_) {
      const std::chrono::duration<double> after = p->ended() - begun_;
      ends.push_back(
          {p->node(), p->pid(), p->host(), p->how(), after.count(), before[p->node()]++});
      const bool killed = p->killed() && !p->ended_by_us();
      notable = notable || killed || ends.back().restarts > 0 || replaced_.contains(p.get());
    }
    if (notable) std::fputs(exit_table(std::move(ends)).c_str(), stderr);
  }

  const Job& job_;
  const Flags& flags_;
  const LaunchOptions& options_;
  LaunchPlaces places_;
  const steady_clock::time_point begun_ = steady_clock::now();
  Fd signals_;
  net::SignalTimes signal_times_;
  std::optional<ControlSocket> control_socket_;
  pid_t service_ = 0;
  std::vector<std::unique_ptr<Process>> processes_;  // of all nodes, also those that ended
  std::set<const Process*> replaced_;                // the job goes on without them
  std::set<const Process*> came_later_;              // joined after the job's start
  std::map<uint32_t, int> short_lives_;              // by node: early deaths in a row
  std::set<uint32_t> leaving_;                       // nodes that this launcher asked to leave
  std::map<const Process*, int> waited_for_;         // how many times kSayWait, at the end
  std::map<const Process*, int> stopped_looks_;      // in a row
  const Process* first_failed_ = nullptr;
  std::optional<steady_clock::time_point> deadline_;  // then the remaining processes are ended
  bool all_dead_ = false;
  bool unsure_ = false;  // of that, since etcd did not answer
  bool any_left_ = false;
  bool done_ = false;  // some node has seen the end of the job
  bool interrupted_ = false;
  bool early_ = false;  // the job ended in order before all was done
};

}  // namespace

LaunchResult launch(const Job& job, const Flags& flags, const LaunchOptions& options) {
  Flags from = flags;
  const uint32_t known = next_sequence(checkpoint_folder(job, flags)) - 1;
  for (int in_vain = 0;;) {
    Launcher launcher(job, from, options);
    const int status = launcher.run();
    if (!launcher.all_dead()) return {status};
    std::fprintf(stderr, "hemiola: all nodes that were at work have died\n");
    const std::string before = std::exchange(from.resume, last_checkpoint(job, from, known)).path;
    in_vain = from.resume.path == before ? in_vain + 1 : 0;
    if (in_vain == kInVain) {
      std::fprintf(stderr,
                   "hemiola: the job ends: all nodes have died %d times without a new checkpoint\n",
                   kInVain);
      return {kAgainStatus};
    }
    const std::string where = from.resume ? "resumes from " + from.resume.path
                                          : "starts from the beginning: there is no checkpoint yet";
    std::fprintf(stderr, "hemiola: the job %s\n", where.c_str());
  }
}

}  // namespace hemiola
