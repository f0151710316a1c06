// Receives requests that this process leave the training job, or that the whole job end: SIGINT,
// SIGTERM, SIGHUP, SIGUSR1, or a command from the launcher, the process that has started the nodes.
// The first request makes the process shut down gracefully. The effect of a second signal depends
// on who started the process.
#pragma once

#include <chrono>
#include <functional>
#include <mutex>
#include <optional>
#include <thread>

#include "hemiola/core/state_machine.h"
#include "hemiola/net/socket.h"
#include "hemiola/net/stop_signals.h"

namespace hemiola::net {

// Treats signals in quick succession as one request. The command `timeout` sends its signal both to
// a process and to its process group, and some launchers forward a signal that the terminal has
// already sent.
class SignalTimes {
 public:
  using Clock = std::chrono::steady_clock;
  enum class Occurrence : uint8_t { first, repeated, second };

  // Says whether a signal is the first request, a repetition of it, or a second request.
  Occurrence classify(Clock::time_point now) {
    if (!first_) {
      first_ = now;
      return Occurrence::first;
    }
    return now - *first_ < std::chrono::milliseconds(800) ? Occurrence::repeated
                                                          : Occurrence::second;
  }

 private:
  std::optional<Clock::time_point> first_;
};

// Thread safety: the object has a thread of its own, which waits for the signals and calls the
// listener (see set_handler()).
class LeaveRequests {
 public:
  enum class StartedBy : uint8_t {
    // Started by a user, or by an external system such as Slurm: any of the signals asks this node
    // to leave, and a second one ends the process at once.
    user,
    // Started by Hemiola's launcher: SIGINT asks to end the job, because the terminal sends it to
    // all nodes, and so do SIGHUP and SIGUSR1. SIGTERM asks this node to leave. A second signal is
    // just another request, and it is left to the launcher to kill the process.
    launcher
  };

  // `control` is a file descriptor to which the launcher writes 'l' (leave as soon as the other
  // nodes number at least the setting `cluster.min_nodes`), 'p' (leave in any case, because the
  // machine is being preempted) or 'e' (end the job). End of file means that the launcher is gone,
  // and this process ends at once. Pass -1 if there is no launcher.
  explicit LeaveRequests(StartedBy started_by, int control = -1);
  ~LeaveRequests();
  LeaveRequests(const LeaveRequests&) = delete;
  LeaveRequests& operator=(const LeaveRequests&) = delete;

  // Makes `to` the listener, the function that receives each request. A LeaveAsked holds
  // `whole_job` and `may_wait`, as in request_leave(). While there is no listener, a signal ends a
  // StartedBy::user process at once, because there is nothing to shut down yet. A
  // StartedBy::launcher process keeps the request for the listener.
  void set_handler(std::function<void(LeaveAsked)> to);
  // Call this when the job has ended on this node. The process is then shutting down anyway, so
  // later requests no longer reach the listener, and the launcher is told to wait until the process
  // exits. A second signal still ends a StartedBy::user process at once.
  void finish();
  static constexpr char kFinishing = 'f';  // the byte that finish() sends to the launcher

 private:
  void watch();                    // the main loop of the thread
  void read_commands(bool& open);  // clears `open` if control_ should not be read again
  void signalled(int signal);
  // Makes a request that this node leaves, or that the whole job ends. With `may_wait` the node
  // stays for as long as the job would have fewer than `cluster.min_nodes` nodes without it.
  void request_leave(bool whole_job, bool may_wait = false);

  const StartedBy started_by_;
  const int control_;
  std::optional<StopSignals> signals_;  // catches the signals while it exists
  Fd stop_;                             // becomes readable when the thread should end
  std::mutex mutex_;                    // guards listener_ and waiting_
  std::function<void(LeaveAsked)> listener_;
  std::optional<LeaveAsked> waiting_;  // a request that is kept until there is a listener
  SignalTimes times_;                  // for the thread only
  std::thread thread_;
};

}  // namespace hemiola::net
