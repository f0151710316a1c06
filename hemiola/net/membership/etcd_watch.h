// Waits until a key in etcd changes, without polling.
//
// It uses POST /v3/watch (etcd.io/docs/v3.4/dev-guide/api_grpc_gateway), whose response is an
// endless stream with one line per change. When the connection breaks, the next etcd member is
// tried. A member that is cut off from the others keeps the stream open but reports nothing, so the
// caller must still read the key from time to time.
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
  // `access` says how to reach the members (servers) of the etcd cluster.
  EtcdWatch(const EtcdAccess& access, const std::string& key);
  ~EtcdWatch();

  // Returns when the key may have changed, when the time `most` has passed, or if wake() was called
  // since the previous wait().
  void wait(std::chrono::milliseconds most);
  // Makes the current or the next wait() return. Any thread may call it.
  void wake();

  // True while the watch is established with a member of the etcd cluster.
  bool holds() const { return holds_; }

 private:
  class Stream;
  // These open and close the connection.
  void begin();
  void end();

  const std::vector<std::string> endpoints_;
  const std::string question_;  // the body of the watch request
  size_t at_ = 0;               // the index in `endpoints_` of the member to ask next
  std::unique_ptr<Stream> stream_;
  std::chrono::steady_clock::time_point again_;  // do not connect before this
  std::atomic<bool> woken_{false};
  bool holds_ = false;
};

}  // namespace hemiola::net
