// Mapped files that are not all here yet: a part comes when it is first read, and the next one is
// brought meanwhile.
//
// The memory of a part that was not read yet cannot be accessed. The signal of whoever reads it
// anyway waits here for the part, and then it reads on. So readers of data need not know of this.
// System calls are no readers: they fail for such memory.
#pragma once

#include <atomic>
#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <vector>

namespace hemiola {

class LateParts {
 public:
  LateParts();
  // REQUIRES: serve() has returned, and nobody reads the files any more.
  ~LateParts();
  LateParts(const LateParts&) = delete;
  LateParts& operator=(const LateParts&) = delete;

  // From now on `bring(i)` is called before part i of these mapped bytes is read; when it returns
  // the part is in the file. `part`: its bytes, whole pages. The result must end before the map
  // does. nullptr: there are too many such files, and these bytes stay as they are.
  std::shared_ptr<const void> add(std::byte* data, size_t size, size_t part,
                                  std::function<void(size_t)> bring);

  // Brings parts until stop() is called. Several threads may do this.
  void serve();
  void stop();

  struct Area;

 private:
  int wishes_[2];  // a pipe of addresses, because a signal handler may write to it
  std::mutex mutex_;
  std::deque<Area> areas_;  // guarded by mutex_; they stay, because a signal may still look at one
};

}  // namespace hemiola
