// A SharedKey in etcd.
#pragma once

#include <atomic>
#include <memory>
#include <string>

#include "hemiola/net/membership/etcd_access.h"
#include "hemiola/net/membership/shared_key.h"

namespace hemiola::net {

// Another thread may set *ended, which must exist, to cancel the current request and all later
// ones. Throws Error if the endpoints are malformed or libcurl is missing.
std::unique_ptr<SharedKey> key_in_etcd(const EtcdAccess& access, const std::string& key,
                                       const std::atomic<bool>* ended);

}  // namespace hemiola::net
