// A file lock that lets one process build a data cache (the parsed form of a data set,
// data_cache.h) while the others on the machine wait for it. They stop waiting if the holder uses
// no CPU time for 10 seconds, or for 2 seconds if a signal has stopped it. On a file system without
// locks, every process builds its own cache and the cache that is finished last is kept.
#pragma once

#include <functional>
#include <string>

namespace hemiola {

class CacheLock {
 public:
  using OnProgress = std::function<void(const std::string&)>;  // shows a message to the user

  // Waits for the lock on the file `path`. Messages that tell the user about the wait go to
  // `on_progress` if it is set. `holder_action` is the phrase in them for what the holder is doing,
  // such as "fetches the data".
  CacheLock(const std::string& path, const std::string& holder_action,
            const OnProgress& on_progress);
  ~CacheLock();
  CacheLock(const CacheLock&) = delete;
  CacheLock& operator=(const CacheLock&) = delete;

  bool held() const { return held_; }  // false if it stopped waiting, or locking is impossible

 private:
  // Returns whether it got the lock.
  bool wait(const std::string& holder_action, const OnProgress& on_progress) const;
  std::string holder() const;  // the process id that is written in the lock file

  const int file_;  // the descriptor of the lock file
  bool held_ = false;
};

}  // namespace hemiola
