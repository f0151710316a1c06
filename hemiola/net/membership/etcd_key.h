// Implements SharedKey (shared_key.h) with a key in an etcd cluster. A SharedKey is one value that
// several nodes read, and replace by compare-and-swap.
#pragma once

#include <atomic>
#include <memory>
#include <string>

#include "hemiola/net/membership/etcd_access.h"
#include "hemiola/net/membership/shared_key.h"

namespace hemiola::net {

// `access` has the addresses of the etcd servers and the TLS files, and `key` is the name of the
// key. Another thread may set *ended to cancel the current request to etcd and all later ones;
// `ended` must not be null. Throws Error if the addresses are malformed or libcurl is missing.
std::unique_ptr<SharedKey> key_in_etcd(const EtcdAccess& access, const std::string& key,
                                       const std::atomic<bool>* ended);

}  // namespace hemiola::net
