// A shared key, which is one value that is replaced by compare-and-swap (shared_key.h), in an etcd
// cluster.
#pragma once

#include <atomic>
#include <memory>
#include <string>

#include "hemiola/net/membership/etcd_access.h"
#include "hemiola/net/membership/shared_key.h"

namespace hemiola::net {

// Another thread may set *ended to cancel a call. Throws Error if the endpoints are malformed.
std::unique_ptr<SharedKey> key_in_etcd(const EtcdAccess& access, const std::string& key,
                                       const std::atomic<bool>* ended);

}  // namespace hemiola::net
