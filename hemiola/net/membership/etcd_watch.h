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

  // Returns when the key may have changed, when `timeout` has passed, or if wake() was called
  // since the previous wait().
  void wait(std::chrono::milliseconds timeout);
  // Makes the current or the next wait() return. Any thread may call it.
  void wake();

  // True while the watch is established with a member of the etcd cluster.
  bool is_established() const { return established_; }

 private:
  class Stream;
  void connect();
  void disconnect();

  const std::vector<std::string> endpoints_;
  const std::string request_body_;  // the body of the watch request
  size_t endpoint_index_ = 0;       // the member to ask next
  std::unique_ptr<Stream> stream_;
  std::chrono::steady_clock::time_point next_connect_at_;
  std::atomic<bool> woken_{false};
  bool established_ = false;
};

}  // namespace hemiola::net
