// The range that Run::epochs(), Run::blocks() and similar methods return. Each iteration asks the
// job what this worker is to do next, so the values are not known in advance.
#pragma once

#include <functional>
#include <iterator>
#include <optional>
#include <utility>

namespace hemiola {

// A range for a `for` loop, which can be traversed once.
template <class T>
class [[nodiscard]] Loop {
 public:
  struct Iterator {
    T operator*() const { return *value; }
    void operator++() { value = loop->next_(); }
    bool operator==(std::default_sentinel_t) const { return !value; }
    Loop* loop;
    std::optional<T> value;
  };

  // `next` returns the next value, or nothing at the end. `leave` is called on destruction, whether
  // or not the loop has reached its end.
  explicit Loop(std::function<std::optional<T>()> next, std::function<void()> leave = {})
      : next_(std::move(next)), leave_(std::move(leave)) {}
  Loop(const Loop&) = delete;
  ~Loop() {
    if (leave_) leave_();
  }
  Iterator begin() { return {this, next_()}; }
  std::default_sentinel_t end() const { return {}; }

 private:
  std::function<std::optional<T>()> next_;
  std::function<void()> leave_;
};

}  // namespace hemiola
