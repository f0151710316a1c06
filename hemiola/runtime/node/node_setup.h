// Turns a program's Config into a node's settings, flags and event stream.
#pragma once

#include <memory>
#include <vector>

#include "hemiola/config.h"
#include "hemiola/config/engine_config.h"
#include "hemiola/config/flags.h"

namespace hemiola::runtime {

struct NodeSetup {
  Config config;
  EngineSettings settings;
  Flags flags;
  std::shared_ptr<EventStream> events;
  bool leads_fleet = false;  // this is the launcher of a job on several machines

  const EngineConfig& engine() const { return settings.config(); }
  // How messages name an injected fault: by a frontend's option, or else by the field of Config.
  const char* fault_name(const char* flag, const char* field) const {
    return config.frontend ? flag : field;
  }
};

// Parses HEMIOLA_SETTINGS, which holds key=value pairs separated by spaces. Throws Error.
std::vector<NamedSetting> settings_from_environment();
// `from_launcher` overrides `config`, but a frontend's settings are final. Throws Error.
EngineSettings settings_of(const Config& config,
                           const std::vector<NamedSetting>& from_launcher = {});
Flags flags_of(const Config& config);
NodeSetup setup_of(const Config& config, const std::vector<NamedSetting>& from_launcher = {});

// Takes only sync.* from `revised`. References to the settings stay valid.
void revise_settings(NodeSetup& setup, const EngineSettings& revised);

// The settings that must be equal on all nodes, as lines "key = value".
std::string shared_settings_text(const EngineConfig& config);
// The options common to real and simulated nodes. `instance` tells a node's processes apart.
ClusterOptions cluster_options(const EngineConfig& config, NodeId self, uint64_t instance);

}  // namespace hemiola::runtime
