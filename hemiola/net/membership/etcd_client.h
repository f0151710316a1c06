// Reads and writes individual keys of an etcd cluster, over the JSON gateway of API version 3.
//
// Source: etcd.io/docs/v3.4/dev-guide/api_grpc_gateway: POST /v3/kv/range, /v3/kv/txn,
// /v3/lease/grant, /v3/lease/keepalive. Keys and values are in base64, and 64-bit numbers are
// strings.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "hemiola/net/membership/etcd_access.h"
#include "hemiola/net/membership/shared_key.h"
#include "hemiola/unstable/core/text/json.h"

namespace hemiola::net {

// Each call tries the members of the etcd cluster in turn and blocks until one answers. If all
// fail, it returns nullopt and why() gives the reasons. Only one thread may use a client, but
// another may cancel a call by setting the flag `ended` that was passed to the constructor.
class EtcdClient {
 public:
  // Throws Error if the endpoints are malformed or libcurl is missing.
  EtcdClient(const EtcdAccess& access, const std::atomic<bool>* ended);
  ~EtcdClient();

  // A linearisable read of the key's value and metadata.
  std::optional<KeyEntry> get(const std::string& key);
  // Writes if `revision` is still the key's (0 for a missing key), and returns whether it did.
  std::optional<bool> compare_and_swap(const std::string& key, int64_t revision,
                                       const std::string& value, int64_t lease);

  // Creates a lease and returns its id.
  std::optional<int64_t> lease(std::chrono::seconds duration);
  bool renew(int64_t lease);  // false if the lease has expired or no member has answered

  const std::string& why() const { return why_; }
  // Whether every attempt of a failed call ended with a certificate that either side rejected.
  bool certificate_rejected() const { return certificate_rejected_; }

 private:
  class Http;
  template <class Read>
  auto post(const char* path, const Json& request, Read&& read)
      -> std::optional<decltype(read(request))>;

  std::vector<std::string> endpoints_;
  size_t endpoint_index_ = 0;  // the member to ask first: it answered last
  std::unique_ptr<Http> http_;
  std::string why_;
  bool certificate_rejected_ = false;
};

// The request to /v3/watch that reports changes of a key (net/membership/etcd_watch.h).
std::string watch_request(const std::string& key);

}  // namespace hemiola::net
