#include "hemiola/control/node_place.h"

#include <unistd.h>

#include <chrono>

#include "hemiola/control/secret.h"
#include "hemiola/core/random.h"

namespace hemiola {

uint64_t instance_of(const NodePlace& place) {
  if (place.instance != 0) return place.instance;
  // The time is mixed in because processes in different containers may have the same process id.
  static const uint64_t instance =
      mix(static_cast<uint64_t>(::getpid()),
          static_cast<uint64_t>(std::chrono::system_clock::now().time_since_epoch().count()));
  return instance;
}

net::ExternalStorePlace external_store_place(const EngineConfig& config, const NodePlace& place) {
  // A node that does not listen has no peers to share a secret with, so it generates its own.
  const std::string secret = place.secret.empty() ? random_secret() : place.secret;
  return {config.connections.etcd,
          config.connections.membership_dir,
          {config.name, secret, place.rendezvous},
          instance_of(place)};
}

}  // namespace hemiola
