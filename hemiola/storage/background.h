// A thread that runs posted tasks in order, so that training does not wait for the disk. Data pass
// through a bounded pool of buffers, so a producer that outruns the disk blocks.
#pragma once

#include <condition_variable>
#include <cstddef>
#include <deque>
#include <functional>
#include <mutex>
#include <span>
#include <thread>
#include <vector>

namespace hemiola {

// The thread starts with the first task. Thread-safe, but tasks must not call these methods.
class Background {
 public:
  using Buffer = std::vector<std::byte>;

  Background(size_t buffers, size_t buffer_bytes)
      : buffers_(buffers), buffer_bytes_(buffer_bytes) {}
  // Finishes the posted work first.
  ~Background();
  Background(const Background&) = delete;
  Background& operator=(const Background&) = delete;

  // Waits for a free buffer. Pass it to post(), whose task returns it to the pool.
  Buffer buffer();
  size_t buffer_bytes() const { return buffer_bytes_; }

  // `work` must not throw.
  using Work = std::function<void(const Buffer&)>;
  void post(Work work, Buffer buffer = {});

  // Calls `feed`, gathers the bytes that it passes to its sink in buffers, and posts `work` for
  // each buffer. The last buffer may be empty, so `work` is posted at least once.
  using Sink = std::function<void(std::span<const std::byte>)>;
  void stream(const std::function<void(const Sink&)>& feed, const Work& work);

  bool idle() const;
  // Blocks until idle() is true.
  void wait() const;

 private:
  struct Posted {
    Work work;
    Buffer buffer;
  };

  void run();

  const size_t buffers_, buffer_bytes_;
  mutable std::mutex mutex_;  // guards all below except the thread
  mutable std::condition_variable changed_;
  std::deque<Posted> posted_;
  std::vector<Buffer> free_;
  size_t allocated_ = 0;
  bool busy_ = false;
  bool stopping_ = false;
  std::thread thread_;
};

}  // namespace hemiola
