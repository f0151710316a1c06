// A function that runs on a stack of its own, and that can be suspended and resumed. The simulator,
// which runs a whole distributed job in one process, uses fibers to run the blocking code of many
// workers in one thread, in a reproducible order.
//
// Fibers may be nested. The body of an outer fiber may resume an inner one, and code on the inner
// stack may call outer.yield(). That suspends both, and the next outer.resume() continues on the
// inner stack. An inner fiber that has yielded may later be resumed from a different outer fiber.
//
// Thread safety: one thread creates, resumes and destroys a fiber. AddressSanitizer and
// ThreadSanitizer are told of every switch between stacks.
#pragma once

#include <cstddef>
#include <exception>
#include <functional>

namespace hemiola::sim {

class Fiber {
 public:
  // The stack's pages take memory only once they are touched. Below the stack lies a protected
  // page, so an overflow crashes the process at the point where it happens.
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

  void run();  // runs the body on the fiber's stack
  // Switches from the side `from` to the side `to`, and returns when `from` is entered again.
  // `last` is true if `from` will never be entered again, because the body has ended.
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
  // The two sides: the body, and the caller of resume().
  Shadow inside_;
  Shadow outside_;
  [[maybe_unused]] void* own_tsan_fiber_ = nullptr;  // ThreadSanitizer's handle for this fiber

  friend struct FiberEntry;  // has the first function that runs on a new stack
};

}  // namespace hemiola::sim
