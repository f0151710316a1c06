// Waits for changes of a key with etcd's /v3/watch, and tries the next member when the connection
// breaks. A member that is cut off keeps the stream open but reports nothing, so the caller must
// still read the key from time to time.
#pragma once

#include <atomic>
#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "hemiola/net/membership/etcd_access.h"

namespace hemiola::net {

// Only one thread may use an EtcdWatch, except for wake().
class EtcdWatch {
 public:
  EtcdWatch(const EtcdAccess& access, const std::string& key);
  ~EtcdWatch();

  // Returns when the key may have changed, after `timeout`, or on wake().
  void wait(std::chrono::milliseconds timeout);
  // Makes the current or the next wait() return. Any thread may call it.
  void wake();

  bool is_established() const { return established_; }

 private:
  class Stream;
  void connect();
  void disconnect();

  const std::vector<std::string> endpoints_;
  const std::string request_body_;
  size_t endpoint_index_ = 0;  // the member to ask next
  std::unique_ptr<Stream> stream_;
  std::chrono::steady_clock::time_point next_connect_at_;
  std::atomic<bool> woken_{false};
  bool established_ = false;
};

}  // namespace hemiola::net
