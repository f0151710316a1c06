// A file lock that lets one process build a data cache while the others on the machine wait. They
// stop waiting if the holder makes no progress. On a file system without locks, every process
// builds its own cache and the last one is kept.
#pragma once

#include <functional>
#include <string>

namespace hemiola {

class CacheLock {
 public:
  using OnProgress = std::function<void(const std::string&)>;

  // Waits for the lock. `on_progress` may be empty. Its messages include `holder_action`, a phrase
  // such as "fetches the data".
  CacheLock(const std::string& path, const std::string& holder_action,
            const OnProgress& on_progress);
  ~CacheLock();
  CacheLock(const CacheLock&) = delete;
  CacheLock& operator=(const CacheLock&) = delete;

  bool held() const { return held_; }  // false if it stopped waiting, or locking is impossible

 private:
  bool wait(const std::string& holder_action, const OnProgress& on_progress) const;
  std::string holder() const;  // the process id that is written in the lock file

  const int file_;
  bool held_ = false;
};

}  // namespace hemiola
