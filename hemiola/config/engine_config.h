// The sections [job], [sync], [cluster] and [checkpoint] as typed values. Applications see them
// only through EngineSettings, so that the engine's option types can stay private.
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
#include "hemiola/net/tls.h"
#include "hemiola/storage/checkpoint_options.h"

namespace hemiola {

struct ConnectionOptions {
  bool tcp = false;  // use TCP even between nodes on one machine, instead of Unix sockets
  std::string secret_file;
  net::Encryption encryption = net::Encryption::automatic;
};

// Settings that only a user's program has. Python reads them before it joins.
struct ProgramOptions {
  uint32_t like_gpus = 0;  // 0: not given
  enum class Precision : uint8_t { automatic, fixed64, float32 } precision{};
  std::string checkpoint_url;
};

struct EngineConfig {
  using Named = NamedSetting;

  std::string name = "job";
  uint64_t seed = 1;
  SyncOptions sync;
  ClusterOptions cluster{.survives_failures = true};
  ConnectionOptions connections;
  CheckpointOptions checkpoint;
  ProgramOptions program;

  // The settings that the user has given explicitly, including the application's.
  std::vector<Named> named;
  // Every setting as text, including defaults and the application's settings.
  std::vector<std::pair<std::string, std::string>> values;
  // The keys of those that cannot name a file or a folder.
  std::vector<std::string> pathless;

  bool has_named(std::string_view key) const {
    return std::ranges::any_of(named, [&](const Named& n) { return n.key == key; });
  }
  // Returns an empty string if the job has no such setting.
  std::string text(std::string_view key) const {
    const auto found = std::ranges::find_if(values, [&](auto& v) { return v.first == key; });
    return found == values.end() ? "" : found->second;
  }
  // Compares a setting of a checkpoint or saved model with this job's. Numbers are compared as
  // floats, and a stored "auto" matches any value unless the user has given the setting.
  bool same_value(std::string_view key, const std::string& stored, const std::string& now) const;
  uint32_t max_nodes() const { return std::max(cluster.nodes, cluster.max_nodes); }
  bool survives() const { return cluster.survives_failures && max_nodes() > 1; }
};

}  // namespace hemiola
