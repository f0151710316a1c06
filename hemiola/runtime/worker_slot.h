// Where the user's program meets the engine.
//
// The drivers start a node's workers anew in every generation, but a user's program cannot be
// started again. So the driver's worker only puts its WorkerGeneration into this slot and waits.
// The program borrows it for one attempt at a time. If the generation ends during an attempt, the
// attempt is aborted by JobEnded and repeated in the next generation. Between attempts the program
// holds nothing of the engine, so the membership can change while it computes.
//
// On real nodes the two sides are threads. In the simulator the program is a fiber that runs inside
// the fiber of the driver's worker, so there is no thread and no lock.
#pragma once

#include <atomic>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>

#include "hemiola/error.h"

namespace hemiola::sim {
class Fiber;
}

namespace hemiola::runtime {

class WorkerGeneration;

class WorkerSlot {
 public:
  using Attempt = std::function<void(WorkerGeneration&)>;

  // `before_first_attempt` is called by the program's side.
  explicit WorkerSlot(std::function<void()> before_first_attempt);
  ~WorkerSlot();

  // The program's side.

  // Waits for a generation and makes one attempt. Returns false if the generation ended during it.
  // Throws the error of close(). Inside another attempt it just calls `attempt`.
  bool try_once(const Attempt& attempt);
  // Repeats the attempt in each generation until it completes.
  void until_done(const Attempt& attempt) {
    while (!try_once(attempt)) {
    }
  }
  bool was_used() const { return used_; }
  bool is_closed() const { return is_closed_; }

  // The engine's side.

  // For the simulator: runs `program` in a fiber until its first attempt.
  void start_simulated(std::function<void()> program);
  // Returns when the generation has ended and the program no longer uses it.
  void offer(WorkerGeneration& generation);
  // The job is over. A simulated program runs to its end within this call.
  void close(const Error& why);

 private:
  WorkerGeneration& wait_for_generation(std::unique_lock<std::mutex>& lock);

  const std::function<void()> before_first_attempt_;
  bool used_ = false;
  WorkerGeneration* in_use_ = nullptr;  // during an attempt
  std::unique_ptr<sim::Fiber> fiber_;

  std::mutex mutex_;  // a real program holds it during an attempt
  std::condition_variable changed_;
  std::atomic<WorkerGeneration*> offered_ = nullptr;
  std::optional<Error> closed_;
  std::atomic<bool> is_closed_ = false;
};

}  // namespace hemiola::runtime
