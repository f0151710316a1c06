// One process at a time makes a packed copy; the others wait for it, unless it is stopped. Where a
// file system has no locks, each makes its own, and the last one stays.
#pragma once

#include <functional>
#include <string>

namespace hemiola {

class CacheLock {
 public:
  using Say = std::function<void(const std::string&)>;

  // `does`: what the process that has the lock does, for people. `say` may be unset.
  CacheLock(const std::string& path, const std::string& does, const Say& say);
  ~CacheLock();
  CacheLock(const CacheLock&) = delete;
  CacheLock& operator=(const CacheLock&) = delete;

  bool held() const { return held_; }

 private:
  bool wait(const std::string& does, const Say& say) const;
  std::string holder() const;

  const int file_;
  bool held_ = false;
};

}  // namespace hemiola
