// The engine's settings for one job as typed values: the sections [job], [sync], [cluster] and
// [checkpoint]. Applications see them only through EngineSettings (hemiola/engine_settings.h),
// which fills this struct in, so that the options of the protocols can stay private.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "hemiola/cluster/options.h"
#include "hemiola/config/sync.h"
#include "hemiola/engine_settings.h"
#include "hemiola/net/membership/etcd_access.h"
#include "hemiola/net/tls.h"
#include "hemiola/storage/checkpoint_options.h"

namespace hemiola {

// How the processes of a job reach each other.
struct ConnectionOptions {
  bool tcp = false;         // also between nodes on one machine, instead of Unix sockets
  std::string rendezvous;   // tcp:HOST:PORT, where node 0 listens if srun, mpirun etc. start it
  std::string secret_file;  // holds the secret by which the nodes authenticate each other
  // The membership (the current set of nodes) can be stored in etcd or in a shared folder. Without
  // either, the launcher that has started the nodes, or node 0, stores it.
  net::EtcdAccess etcd;
  std::string membership_dir;
  net::TlsSettings tls;
};

struct EngineConfig {
  using Named = NamedSetting;

  std::string name = "job";
  uint64_t seed = 1;
  SyncOptions sync;
  ClusterOptions cluster{.survives_failures = true};
  ConnectionOptions connections;
  CheckpointOptions checkpoint;

  // The settings that the user has written. This list and the next include the application's.
  std::vector<Named> named;
  // All settings as key and text, including defaults.
  std::vector<std::pair<std::string, std::string>> values;
  std::vector<std::string> notices;  // about settings that were written under an old name

  bool has_named(std::string_view key) const {
    return std::ranges::any_of(named, [&](const Named& n) { return n.key == key; });
  }
  // The text of a setting, such as "4" for cluster.nodes; empty if the job has no such setting.
  std::string text(std::string_view key) const {
    const auto found = std::ranges::find_if(values, [&](auto& v) { return v.first == key; });
    return found == values.end() ? "" : found->second;
  }
  // Whether the text of a setting in a checkpoint or saved model (`stored`) means the same as its
  // text in this job (`now`).
  bool same_value(std::string_view key, const std::string& stored, const std::string& now) const;
  // The largest number of nodes at any time, including those that join later.
  uint32_t max_nodes() const { return std::max(cluster.nodes, cluster.max_nodes); }
  // Whether the job continues when it loses nodes.
  bool survives() const { return cluster.survives_failures && max_nodes() > 1; }
  // Whether etcd or a shared folder stores the membership instead of the launcher.
  bool has_external_store() const {
    return survives() &&
           !(connections.etcd.endpoints.empty() && connections.membership_dir.empty());
  }
};

}  // namespace hemiola
