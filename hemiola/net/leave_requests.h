// Turns SIGINT, SIGTERM, SIGHUP, SIGUSR1 and the supervisor's commands into requests that this node
// leave, or that the whole job end.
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

// The handler is called in the object's own thread.
class LeaveRequests {
 public:
  enum class StartedBy : uint8_t {
    // A signal asks this node to leave, and a second one ends the process at once.
    user,
    // SIGTERM asks this node to leave. The others ask to end the job; the terminal sends SIGINT to
    // all nodes. Killing the process after a second signal is left to the supervisor.
    launcher
  };

  // `control` is -1, or a descriptor on which the supervisor sends 'l' (leave once enough nodes
  // remain), 'p' (preempted: leave in any case), 'e' (end the job) or 'c' (cut off from the
  // launcher: like 'l', or like 'e' if all members are). End of file ends the process.
  explicit LeaveRequests(StartedBy started_by, int control = -1);
  ~LeaveRequests();
  LeaveRequests(const LeaveRequests&) = delete;
  LeaveRequests& operator=(const LeaveRequests&) = delete;

  // Until there is a handler, a signal ends a StartedBy::user process at once, and a
  // StartedBy::launcher process keeps the request.
  void set_handler(std::function<void(LeaveAsked)> to);
  // Call it when the job has ended here. Later requests are dropped, and the supervisor is told to
  // wait for the exit. A second signal still ends a StartedBy::user process.
  void finish();
  static constexpr char kFinishing = 'f';  // the byte that finish() sends to the launcher

 private:
  void watch();
  void read_commands(bool& open);  // clears `open` if control_ should not be read again
  void signalled(int signal);
  void request_leave(LeaveAsked asked);

  const StartedBy started_by_;
  const int control_;
  std::optional<StopSignals> signals_;
  Fd stop_;           // becomes readable when the thread should end
  std::mutex mutex_;  // guards listener_ and waiting_
  std::function<void(LeaveAsked)> listener_;
  std::optional<LeaveAsked> waiting_;  // a request that is kept until there is a listener
  SignalTimes times_;                  // for the thread only
  std::thread thread_;
};

}  // namespace hemiola::net
