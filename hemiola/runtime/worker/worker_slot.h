// Connects a program, which runs once, to the engine, which restarts its workers in each
// generation.
//
// The engine's side offers its WorkerGeneration and waits. The program's side uses it for one
// *attempt* at a time. If the generation ends, JobEnded aborts the attempt, which can be repeated
// in the next. Between attempts the program holds no lock and no pointer into the engine, so the
// membership can change while it computes.
//
// The two sides are threads on real nodes, and fibers in the simulator.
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

class MeteredWorker;
class WorkerGeneration;

class WorkerSlot {
 public:
  using Attempt = std::function<void(WorkerGeneration&)>;

  // The first attempt is preceded by `check` and then `before_first_attempt`. If `check` throws,
  // was_used() stays false. `meter` must outlive this.
  WorkerSlot(MeteredWorker& meter, std::function<void()> check,
             std::function<void()> before_first_attempt);
  ~WorkerSlot();

  // The program's side.

  // Waits for a generation, and returns false if it ended during the attempt. After close() it
  // calls `before_end` and throws. A nested attempt is part of the outer one.
  bool try_once(const Attempt& attempt, const std::function<void()>& before_end = {});
  // Repeats the attempt in each generation until it completes.
  void until_done(const Attempt& attempt, const std::function<void()>& before_end = {}) {
    while (!try_once(attempt, before_end)) {
    }
  }
  void start();  // does what precedes the first attempt, if that is still to come
  bool was_used() const { return used_; }        // the program has begun its first attempt
  bool is_closed() const { return is_closed_; }  // close() has been called
  bool has_told_program() const { return has_told_program_; }  // of close()

  // The engine's side.

  // For the simulator: runs `program` in a fiber until its first attempt.
  void start_simulated(std::function<void()> program);
  // Lets the program use `generation`. Returns when the generation has ended and the program no
  // longer uses it.
  void offer(WorkerGeneration& generation);
  bool is_offered() const { return offered_ != nullptr; }
  // The job is over, so all further attempts throw `why`. A simulated program runs to its end
  // within this call.
  void close(const Error& why);

 private:
  WorkerGeneration* wait_for_generation(std::unique_lock<std::mutex>& lock);  // null once closed

  MeteredWorker& meter_;
  const std::function<void()> check_, before_first_attempt_;
  bool used_ = false, has_had_generation_ = false;
  WorkerGeneration* in_use_ = nullptr;  // during an attempt
  std::unique_ptr<sim::Fiber> fiber_;   // runs the program; only in the simulator

  // Held during an attempt on real nodes, so that offer() can wait for its end.
  std::mutex mutex_;
  std::condition_variable changed_;                   // signals a change of `offered_` or `closed_`
  std::atomic<WorkerGeneration*> offered_ = nullptr;  // from offer(), until that generation ends
  std::optional<Error> closed_;
  std::atomic<bool> is_closed_ = false, has_told_program_ = false;
};

}  // namespace hemiola::runtime
