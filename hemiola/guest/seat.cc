#include "hemiola/guest/seat.h"

#include <utility>

#include "hemiola/core/check.h"

namespace hemiola::guest {

bool Seat::attempt(const Use& use) {
  std::unique_lock lock(mutex_);
  if (in_turns_) wish_ = &use;
  if (!std::exchange(used_, true) || in_turns_) changed_.notify_all();
  Shift* shift = nullptr;
  changed_.wait(lock, [&] { return over_ || (in_turns_ ? !wish_ : (shift = shift_) != nullptr); });
  if (over_) std::rethrow_exception(over_);
  try {
    if (shift) use(*shift);
    if (thrown_) std::rethrow_exception(std::exchange(thrown_, nullptr));
  } catch (const JobEnded&) {
    shift_ = nullptr;
    return false;
  }
  return true;
}

void Seat::leave() {
  const std::lock_guard lock(mutex_);
  left_ = true;
  changed_.notify_all();
}

bool Seat::wait_for_guest() {
  std::unique_lock lock(mutex_);
  changed_.wait(lock, [&] { return used_ || left_; });
  return used_;
}

void Seat::lend(Shift& shift) {
  if (in_turns_) return take_turns(shift);
  std::unique_lock lock(mutex_);
  shift_ = &shift;
  changed_.notify_all();
  lock.unlock();
  shift.port.sleep(seconds(1e9));  // the end of the shift wakes it
  shift_ = nullptr;                // first, or a busy guest would take the lock again and again
  lock.lock();
}

// A guest hears of a shift's end only in the next one: that of a dead node never runs again.
void Seat::take_turns(Shift& shift) {
  for (bool ended = false; !ended;) {
    {
      std::unique_lock lock(mutex_);
      if (std::exchange(answered_, true)) wish_ = nullptr;
      changed_.notify_all();
      changed_.wait(lock, [&] { return wish_ || left_; });
      if (left_) return;
    }
    try {
      (*wish_)(shift);
    } catch (const JobEnded&) {
      thrown_ = std::current_exception();
      ended = true;
    } catch (...) {
      thrown_ = std::current_exception();
    }
  }
}

void Seat::end(std::exception_ptr why) {
  const std::lock_guard lock(mutex_);
  if (!over_) over_ = std::move(why);
  changed_.notify_all();
}

}  // namespace hemiola::guest
