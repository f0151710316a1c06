// Turns the Config that the user's training program passes in into the parsed settings, flags and
// event stream that each node of the job works with.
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
  Flags flags;  // which run this is, what to print, and which faults to inject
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

// Applies the settings that the user's callback Program::revise_settings has returned. Only the
// section [sync] changes, and references to the settings stay valid.
void revise_settings(NodeSetup& setup, const EngineSettings& revised);

// How many of a node's protocol state machines hold parts of the model: 2 if workers average their
// own copies of it, and otherwise 1. This is for ClusterOptions::state_machines.
uint32_t state_machines_of(const EngineConfig& config);
// The settings that must be equal on all nodes, as lines "key = value".
std::string agreement_text(const EngineConfig& config);
// The part of the cluster's options that real and simulated nodes have in common.
ClusterOptions cluster_options(const EngineConfig& config, NodeId self, uint64_t instance);

}  // namespace hemiola::runtime
