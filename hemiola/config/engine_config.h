// One job's settings for the *engine*, which is Hemiola's training library. They are the sections
// [job], [sync], [cluster] and [checkpoint] of the job's configuration, parsed into typed values.
// An *application*, which is a program built on the engine, may add settings of its own. It sees
// those of the engine only through EngineSettings (hemiola/engine_settings.h), which fills in an
// EngineConfig, so that the engine's internal option types can stay private.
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
  bool tcp = false;  // use TCP even between nodes on one machine, instead of Unix sockets
  // tcp:HOST:PORT, the address at which node 0 listens for the others if an external launcher, such
  // as srun or mpirun, starts the nodes.
  std::string rendezvous;
  std::string secret_file;  // holds the secret by which the nodes authenticate each other
  // The membership (the current set of nodes) can be stored in etcd or in `membership_dir`, a
  // folder on a shared file system. Without either, Hemiola's own launcher stores it for the jobs
  // that it has started and that survive failures. In other jobs node 0 stores it.
  net::EtcdAccess etcd;  // the addresses of the etcd servers, and the TLS files for them
  std::string membership_dir;
  net::TlsSettings tls;
};

struct EngineConfig {
  // A setting's key, its value as text, and its source, such as "job.toml:12".
  using Named = NamedSetting;

  std::string name = "job";
  uint64_t seed = 1;
  SyncOptions sync;  // how the workers synchronise the model
  // The numbers of nodes and workers, and the handling of failures.
  ClusterOptions cluster{.survives_failures = true};
  ConnectionOptions connections;
  CheckpointOptions checkpoint;

  // The settings that the user has given explicitly. `named` and `values` also include the
  // application's settings.
  std::vector<Named> named;
  // The key and the value (as text) of every setting, including those that have their default.
  std::vector<std::pair<std::string, std::string>> values;

  // Whether the user has given this setting explicitly.
  bool has_named(std::string_view key) const {
    return std::ranges::any_of(named, [&](const Named& n) { return n.key == key; });
  }
  // The text of a setting, such as "4" for cluster.nodes; empty if the job has no such setting.
  std::string text(std::string_view key) const {
    const auto found = std::ranges::find_if(values, [&](auto& v) { return v.first == key; });
    return found == values.end() ? "" : found->second;
  }
  // Whether the text of a setting in a checkpoint or saved model (`stored`) means the same as its
  // text in this job (`now`). Numbers are compared as floats, and a stored "auto" (which leaves the
  // choice to the program) matches any value unless the user has given the setting in this job.
  bool same_value(std::string_view key, const std::string& stored, const std::string& now) const;
  // The largest number of nodes at any time, including those that join later.
  uint32_t max_nodes() const { return std::max(cluster.nodes, cluster.max_nodes); }
  // Whether the job continues when it loses nodes.
  bool survives() const { return cluster.survives_failures && max_nodes() > 1; }
  // Whether the membership is stored in etcd or in a shared folder.
  bool has_external_store() const {
    return survives() &&
           !(connections.etcd.endpoints.empty() && connections.membership_dir.empty());
  }
};

}  // namespace hemiola
