// Fibers, on which the simulator runs the blocking code of many workers in a reproducible order.
//
// They may be nested: code on an inner fiber's stack may call outer.yield(), which suspends both
// until outer.resume(). An inner fiber that has yielded may be resumed from a different outer one.
// One thread creates, resumes and destroys a fiber.
#pragma once

#include <cstddef>
#include <exception>
#include <functional>

namespace hemiola::sim {

class Fiber {
 public:
  // Stack pages take memory only once they are touched. A guard page catches overflows.
  Fiber(size_t stack_bytes, std::function<void()> body);
  // REQUIRES: the fiber is finished or was never resumed. In the latter case the body never runs.
  ~Fiber();
  Fiber(const Fiber&) = delete;
  Fiber& operator=(const Fiber&) = delete;

  // Runs the body until it yields or ends. REQUIRES: the fiber is not finished, and every
  // earlier call of resume() on it has returned.
  void resume();
  // Returns to the caller of resume(). REQUIRES: called by the body, or by a fiber that the body
  // has resumed, directly or indirectly.
  void yield();

  bool started() const { return started_; }
  bool finished() const { return finished_; }
  // What the body threw, if anything. Valid once finished.
  std::exception_ptr error() const { return error_; }

 private:
  // A switch goes from one *side* to the other. The sides are the body and the caller of resume().

  // What the C++ runtime stores per thread about exceptions in flight. Each side has its own copy,
  // so that a fiber may yield inside a catch block.
  struct Exceptions {
    void* caught = nullptr;
    unsigned int uncaught = 0;
  };
  // What the sanitizers store about one side of a switch. It is recorded at every switch, because
  // with nested fibers either side may be on a different stack each time.
  struct Shadow {
    void* fake_stack = nullptr;  // AddressSanitizer's separate storage for local variables
    const void* stack_bottom = nullptr;
    size_t stack_bytes = 0;
    void* fiber = nullptr;  // ThreadSanitizer's handle for this side
  };

  void run();
  // Returns when `from` is entered again. `last` says that it never will be.
  void switch_over(Shadow& from, Shadow& to, bool last);
  // Tells the sanitizers that a switch is complete.
  void arrived(Shadow& here, Shadow& came_from);

  std::function<void()> body_;
  std::exception_ptr error_;
  bool started_ = false;
  bool finished_ = false;
  // The memory of the stack, with its protected page.
  std::byte* mapping_ = nullptr;
  size_t mapping_bytes_ = 0;
  void* other_ = nullptr;  // the saved stack pointer of the side that is not running
  Exceptions exceptions_;  // of the side that is not running
  Shadow inside_;
  Shadow outside_;
  [[maybe_unused]] void* own_tsan_fiber_ = nullptr;

  friend struct FiberEntry;  // has the first function that runs on a new stack
};

}  // namespace hemiola::sim
