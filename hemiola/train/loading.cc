#include "hemiola/train/loading.h"

#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <exception>
#include <mutex>
#include <new>
#include <utility>

#include "hemiola/core/text/failure_text.h"

namespace hemiola {
namespace {

// The text of the exception; empty: none.
std::string error_of(const std::function<void()>& work) {
  try {
    work();
    return "";
  } catch (const std::exception& error) {
    return exception_text(error);
  }
}

void end_at_once(int status, void*) {
  std::fflush(stdout);
  std::fflush(stderr);
  ::_exit(status);
}

}  // namespace

struct Loading::State {
  std::mutex mutex;  // guards all below, and is held during all but `load`
  bool over = false;
  bool nobody_waits = false;
};

Loading::Loading(std::function<void()> first, std::function<void()> load,
                 std::function<void()> done, std::function<void(const std::string&)> failed)
    : state_(std::make_shared<State>()) {
  thread_ = std::thread([state = state_, first = std::move(first), load = std::move(load),
                         done = std::move(done), failed = std::move(failed)] {
    std::string error;
    {
      const std::lock_guard lock(state->mutex);
      if (state->nobody_waits) return;
      error = error_of(first);
    }
    if (error.empty()) error = error_of(load);
    const std::lock_guard lock(state->mutex);
    if (state->nobody_waits) return;
    if (error.empty()) error = error_of(done);
    if (!error.empty()) failed(error);
    state->over = true;
  });
}

Loading::~Loading() {
  bool over = false;
  {
    const std::lock_guard lock(state_->mutex);
    over = state_->over;
    state_->nobody_waits = true;
  }
  if (over) {
    thread_.join();
  } else {
    thread_.detach();
    ::on_exit(end_at_once, nullptr);
  }
}

}  // namespace hemiola
