// Turns the Config that a program has written into what the nodes of its job work with.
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

  const EngineConfig& engine() const { return settings.config(); }
  // The name of an injected fault in a message: its command-line `flag` if the application has a
  // command line of its own (Config::frontend), and otherwise its `field` of Config.
  const char* fault_name(const char* flag, const char* field) const {
    return config.frontend ? flag : field;
  }
};

// `from_launcher` override the settings of `config`. Throws Error.
EngineSettings settings_of(const Config& config,
                           const std::vector<NamedSetting>& from_launcher = {});
Flags flags_of(const Config& config);
// For a process that Hemiola's supervisor (the process that starts and restarts nodes) has not
// started, and that therefore gets no settings from it. Throws Error.
NodeSetup setup_of(const Config& config, const std::vector<NamedSetting>& from_launcher = {});

// Applies the result of Program::revise_settings. Only the section [sync] changes, and references
// to the settings stay valid.
void revise_settings(NodeSetup& setup, const EngineSettings& revised);

// How many state machines keep the model, as in ClusterOptions::state_machines.
uint32_t state_machines_of(const EngineConfig& config);
// The settings that must be equal on all nodes, as lines "key = value".
std::string agreement_text(const EngineConfig& config);
// The part of the cluster's options that real and simulated nodes have in common.
ClusterOptions cluster_options(const EngineConfig& config, NodeId self, uint64_t instance);

}  // namespace hemiola::runtime
