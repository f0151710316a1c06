// Connects the user's training program, which runs once from start to end, to the engine (Hemiola's
// runtime on this node), which restarts its workers whenever a node fails, leaves or joins.
//
// The time between two such changes of the membership (the set of nodes) is a *generation*
// (generation.h). The *driver* is what runs a node's event loop and its threads: net::Node on real
// sockets, or the simulator, which runs a whole job in one thread. In every generation it starts a
// new thread for each worker, but a user's program cannot be started again. So a worker has two
// sides:
//
//   the engine's side    the thread that the driver starts for the worker, for one generation
//   the program's side   the thread that runs the user's program, for the whole job
//
// The engine's side only puts its WorkerGeneration, the object through which the worker uses the
// engine, into the WorkerSlot and waits. The program's side uses that object for one *attempt* at a
// time. An attempt is a call of a function that needs the engine, for example to read some rows of
// parameters. If the generation ends meanwhile, the attempt is aborted and can be repeated in the
// next generation. The exception that aborts it is JobEnded, which despite its name is also thrown
// when only the generation ends. Between attempts the program holds no pointer into the engine and
// no lock, so the membership can change while it computes.
//
// On real nodes the two sides are threads. In the simulator they are fibers (coroutines with their
// own stacks), and the engine's side resumes the program's, so neither a second thread nor a lock
// is needed.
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

  // Before the program's first attempt, the program's side calls `check`, which validates the
  // program's description of its model, and then `before_first_attempt`, which for example
  // initialises the worker's copy of the model. If `check` throws, was_used() stays false. `meter`
  // measures how the worker spends its time, and must outlive this object.
  WorkerSlot(MeteredWorker& meter, std::function<void()> check,
             std::function<void()> before_first_attempt);
  ~WorkerSlot();

  // The program's side.

  // Waits until the engine's side offers a WorkerGeneration, and makes one attempt with it. Returns
  // false if the generation ended during it. Once the job is over, it throws the Error that was
  // given to close(). If it is called from within an attempt, it just calls `attempt`, and an abort
  // ends the outer attempt too.
  // `before_end` is called before that Error is thrown.
  bool try_once(const Attempt& attempt, const std::function<void()>& before_end = {});
  // Repeats the attempt in each generation until it completes.
  void until_done(const Attempt& attempt, const std::function<void()>& before_end = {}) {
    while (!try_once(attempt, before_end)) {
    }
  }
  bool was_used() const { return used_; }        // the program has begun its first attempt
  bool is_closed() const { return is_closed_; }  // close() has been called
  bool has_told_program() const { return has_told_program_; }  // of that call

  // The engine's side.

  // For the simulator: runs `program` in a fiber until its first attempt.
  void start_simulated(std::function<void()> program);
  // Lets the program use `generation`. Returns when the generation has ended and the program no
  // longer uses it.
  void offer(WorkerGeneration& generation);
  // The job is over, so all further attempts throw `why`. A simulated program runs to its end
  // within this call.
  void close(const Error& why);

 private:
  WorkerGeneration* wait_for_generation(std::unique_lock<std::mutex>& lock);  // null once closed

  MeteredWorker& meter_;
  const std::function<void()> check_, before_first_attempt_;
  // `used_`: see was_used(). `has_had_generation_`: wait_for_generation() has returned before.
  bool used_ = false, has_had_generation_ = false;
  WorkerGeneration* in_use_ = nullptr;  // during an attempt
  std::unique_ptr<sim::Fiber> fiber_;   // runs the program; only in the simulator

  // On real nodes the program's side holds this mutex during an attempt, so offer() can wait for
  // the end of the attempt by locking it. The simulator does not need it.
  std::mutex mutex_;
  std::condition_variable changed_;                   // signals a change of `offered_` or `closed_`
  std::atomic<WorkerGeneration*> offered_ = nullptr;  // from offer(), until that generation ends
  // The argument of close().
  std::optional<Error> closed_;
  std::atomic<bool> is_closed_ = false, has_told_program_ = false;
};

}  // namespace hemiola::runtime
