// Turns the Config that the user's training program passes in into what each node of the job works
// with: the parsed settings of the job, the flags (options of this one run), and the stream to
// which it reports events such as progress and failures. The *engine* is Hemiola itself, as opposed
// to that program.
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
  Flags flags;  // the run's id and folder, what to print, and which faults to inject
  std::shared_ptr<EventStream> events;

  const EngineConfig& engine() const { return settings.config(); }
  // Returns the name by which a message to the user refers to an injected fault. That is `flag`,
  // the command-line option that requests the fault, if the user's program takes such options, as
  // `hemiola train` does (Config::frontend is set). Otherwise it is `field`, the corresponding
  // field of Config.
  const char* fault_name(const char* flag, const char* field) const {
    return config.frontend ? flag : field;
  }
};

// The settings in `from_launcher`, which come from the launcher (such as Slurm or `hemiola run`),
// override those of `config`. If Config::frontend is set, its settings are returned unchanged
// instead. Throws Error.
EngineSettings settings_of(const Config& config,
                           const std::vector<NamedSetting>& from_launcher = {});
Flags flags_of(const Config& config);
// Combines the results of settings_of() and flags_of() with a new event stream. Throws Error.
NodeSetup setup_of(const Config& config, const std::vector<NamedSetting>& from_launcher = {});

// Applies the settings that the user's callback Program::revise_settings has returned. Only the
// settings sync.* change, which say how workers synchronise the model. References to the settings
// stay valid.
void revise_settings(NodeSetup& setup, const EngineSettings& revised);

// A node runs each of its network protocols as a state machine. This returns how many of them hold
// parts of the model (ClusterOptions::state_machines). Training starts only when each has reported
// that its part is ready. One is always the parameter server, and there is a second one if workers
// average their own copies of the model.
uint32_t state_machines_of(const EngineConfig& config);
// The settings that must be equal on all nodes, as lines "key = value".
std::string shared_settings_text(const EngineConfig& config);
// The options of the protocol that manages the job's set of nodes. It sets only the options that
// are the same for real nodes and for nodes in Hemiola's simulator. `instance` tells successive
// processes of the node `self` apart.
ClusterOptions cluster_options(const EngineConfig& config, NodeId self, uint64_t instance);

}  // namespace hemiola::runtime
