// Where a guest's thread meets the engine. The engine starts its workers anew under each
// membership, but a guest's code cannot be started again. So the engine's worker only lends its
// port, for one call at a time. The membership may change while the guest computes.
#pragma once

#include <atomic>
#include <condition_variable>
#include <exception>
#include <functional>
#include <mutex>

#include "hemiola/cluster/calls.h"
#include "hemiola/train/shared_state.h"

namespace hemiola::guest {

// What a worker has under one membership.
struct Shift {
  WorkerPort& port;
  SharedState& state;
  const TableSet& tables;
  Reduce reduce = {};
};

class Seat {
 public:
  using Use = std::function<void(Shift&)>;

  // in_turns: for the simulator. The guest runs only while the engine's worker waits for it, and
  // that worker makes the guest's calls.
  explicit Seat(bool in_turns) : in_turns_(in_turns) {}

  // The guest's thread.

  // Waits for a shift and uses it. False: the shift ended in `use`. Throws what end() was given.
  bool attempt(const Use& use);
  // Again under each membership, until it is done.
  void with(const Use& use) {
    while (!attempt(use)) {
    }
  }
  bool was_used() const { return used_; }
  void leave();

  // The engine's threads.

  // Until the guest has made its first attempt (true), or has left without one.
  bool wait_for_guest();
  // Until the shift or the guest has ended.
  void lend(Shift& shift);
  // The job is over.
  void end(std::exception_ptr why);

 private:
  void take_turns(Shift& shift);

  const bool in_turns_;
  std::mutex mutex_;  // unless in turns, the guest holds it while it uses the shift
  std::condition_variable changed_;
  std::atomic<Shift*> shift_ = nullptr;
  bool used_ = false, left_ = false;
  std::exception_ptr over_;
  // In turns:
  const Use* wish_ = nullptr;
  std::exception_ptr thrown_;  // by the last wish
  bool answered_ = false;      // the wish was tried, and the guest has not heard of it
};

}  // namespace hemiola::guest
