#include "hemiola/runtime/node/node_setup.h"

#include <errno.h>
#include <fmt/format.h>

#include <sstream>

#include "hemiola/unstable/launch.h"

namespace hemiola::runtime {
namespace {

void require_nodes_of_faults(const NodeSetup& setup) {
  const uint32_t nodes = setup.engine().max_nodes();
  const auto require = [&](uint32_t node, const char* flag, const char* field) {
    if (node < nodes) return;
    throw Error(fmt::format("{} names node {}, but the nodes are 0 to {}",
                            setup.fault_name(flag, field), node, nodes - 1));
  };
  const Faults& faults = setup.config.faults;
  if (faults.throwing_step > 0) require(faults.throwing_node, "--throw", "faults.throwing_node");
  if (faults.stalling_node) require(*faults.stalling_node, "--stall-node", "faults.stalling_node");
  if (faults.slowdown > 1) require(faults.slow_node, "--slow-node", "faults.slow_node");
  if (faults.kill_after > 0) require(faults.killed_node, "--kill", "faults.killed_node");
}

}  // namespace

std::vector<NamedSetting> settings_from_environment() {
  const std::string variable = "HEMIOLA_SETTINGS";
  std::vector<NamedSetting> settings;
  std::istringstream words(environment()[variable]);
  for (std::string word; words >> word;) {
    const size_t equals = word.find('=');
    if (equals == std::string::npos) {
      throw Error("`" + word + "` in " + variable +
                  " is not a setting; write key=value, and separate settings with spaces");
    }
    settings.push_back({word.substr(0, equals), word.substr(equals + 1), variable});
  }
  return settings;
}

EngineSettings settings_of(const Config& config, const std::vector<NamedSetting>& from_launcher) {
  if (config.frontend) return config.frontend->settings;
  std::vector<NamedSetting> written;
  const auto write = [&](std::string key, std::string text) {
    written.push_back({std::move(key), std::move(text), "the configuration"});
  };
  // Defaults are left out, because a supervisor passes these settings on as if the user had written
  // them.
  const Config defaults;
  write("job.name", config.name.empty() ? program_invocation_short_name : config.name);
  if (config.nodes != defaults.nodes) write("cluster.nodes", std::to_string(config.nodes));
  if (config.workers != defaults.workers) write("cluster.workers", std::to_string(config.workers));
  if (config.seed != defaults.seed) write("job.seed", std::to_string(config.seed));
  if (!config.scheme.empty()) write("sync.scheme", config.scheme);
  for (const std::string& setting : config.settings) {
    const size_t equals = setting.find('=');
    if (equals == std::string::npos) {
      throw Error(fmt::format("`{}` is not a setting; write key=value", setting));
    }
    write(setting.substr(0, equals), setting.substr(equals + 1));
  }
  written.insert(written.end(), from_launcher.begin(), from_launcher.end());
  return EngineSettings::parse(written);
}

Flags flags_of(const Config& config) {
  const Output& output = config.output;
  return {.run_folder = config.folder,
          .json = output.json,
          .quiet = output.quiet,
          .verbose = output.verbose,
          .terminal = output.terminal,
          .colour = output.colour,
          .events_file = output.events_file,
          .faults = config.faults};
}

NodeSetup setup_of(const Config& config, const std::vector<NamedSetting>& from_launcher) {
  NodeSetup setup{config, settings_of(config, from_launcher), flags_of(config),
                  std::make_shared<EventStream>(config.output, config.listener)};
  require_nodes_of_faults(setup);
  return setup;
}

void revise_settings(NodeSetup& setup, const EngineSettings& revised) {
  EngineConfig& config = setup.settings.config();
  config.sync = revised.config().sync;
  config.values = revised.values();
}

std::string shared_settings_text(const EngineConfig& config) {
  std::string text;
  for (const auto& [key, value] : config.values) {
    const bool may_differ = key == "cluster.secret_file" || key == "cluster.memory_mb";
    if (!may_differ) text += key + " = " + value + "\n";
  }
  return text;
}

ClusterOptions cluster_options(const EngineConfig& config, NodeId self, uint64_t instance) {
  ClusterOptions options = config.cluster;
  options.self = self;
  options.instance = instance;
  options.survives_failures = config.survives();
  if (options.survives_failures) options.on_silence = OnSilence::remove;
  options.max_nodes = config.max_nodes();
  options.state_machines = 1;  // until Declarations::state_machines() is known
  return options;
}

}  // namespace hemiola::runtime
