#include "hemiola/runtime/worker/worker_slot.h"

#include <utility>

#include "hemiola/runtime/worker/generation.h"
#include "hemiola/sim/fiber.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola::runtime {
namespace {

// This is the stack size of a thread. Only the pages that are touched take memory.
constexpr size_t kProgramStackBytes = size_t{8} << 20;

}  // namespace

WorkerSlot::WorkerSlot(MeteredWorker& meter, std::function<void()> check,
                       std::function<void()> before_first_attempt)
    : meter_(meter),
      check_(std::move(check)),
      before_first_attempt_(std::move(before_first_attempt)) {}

WorkerSlot::~WorkerSlot() = default;

WorkerGeneration* WorkerSlot::wait_for_generation(std::unique_lock<std::mutex>& lock) {
  if (!fiber_) lock.lock();
  std::optional<MeteredWorker::Scope> pause;
  for (;;) {
    if (closed_) return nullptr;
    if (WorkerGeneration* generation = offered_) {
      if (!std::exchange(has_had_generation_, true)) meter_.switch_to(record::Activity::computing);
      return generation;
    }
    if (has_had_generation_ && !pause) pause.emplace(meter_, record::Activity::paused);
    fiber_ ? fiber_->yield() : changed_.wait(lock);
  }
}

void WorkerSlot::start() {
  if (used_) return;
  check_();
  used_ = true;
  before_first_attempt_();
}

bool WorkerSlot::try_once(const Attempt& attempt, const std::function<void()>& before_end) {
  if (in_use_) return attempt(*in_use_), true;
  start();
  std::unique_lock lock(mutex_, std::defer_lock);
  struct Use {
    WorkerGeneration*& in_use;
    ~Use() { in_use = nullptr; }
  } use{in_use_ = wait_for_generation(lock)};
  if (!in_use_) {
    if (lock) lock.unlock();
    has_told_program_ = true;
    if (before_end) before_end();
    throw *closed_;
  }
  try {
    attempt(*in_use_);
  } catch (const JobEnded&) {
    offered_ = nullptr;
    return false;
  }
  return true;
}

void WorkerSlot::start_simulated(std::function<void()> program) {
  fiber_ = std::make_unique<sim::Fiber>(kProgramStackBytes, std::move(program));
  fiber_->resume();
}

void WorkerSlot::offer(WorkerGeneration& generation) {
  if (fiber_) {
    offered_ = &generation;
    if (!fiber_->finished()) fiber_->resume();
    offered_ = nullptr;
    return;
  }
  std::unique_lock lock(mutex_);
  offered_ = &generation;
  changed_.notify_all();
  lock.unlock();
  generation.port.sleep(seconds(1e9));  // the end of the generation interrupts this sleep
  // The offer is withdrawn before locking, because a busy program could otherwise keep taking the
  // lock for new attempts.
  offered_ = nullptr;
  lock.lock();
}

void WorkerSlot::close(const Error& why) {
  std::unique_lock lock(mutex_);
  if (!is_closed_.exchange(true)) closed_ = why;
  changed_.notify_all();
  lock.unlock();
  if (fiber_ && !fiber_->finished()) fiber_->resume();
}

}  // namespace hemiola::runtime
