// hemiola::launch(): chooses the run, and lets the supervisor start its nodes.
#include "hemiola/launch.h"

#include "hemiola/launch/external.h"
#include "hemiola/launch/supervisor.h"
#include "hemiola/launch/user_command.h"
#include "hemiola/runtime/node/run_choice.h"

namespace hemiola {
namespace {

Config config_for_command(const std::vector<std::string>& command, Config config) {
  if (config.frontend || command.empty()) return config;
  if (config.name.empty()) config.name = job_name_of(command);
  std::vector<std::string> settings;  // later settings override earlier ones
  for (const NamedSetting& setting : settings_from_environment(environment())) {
    settings.push_back(setting.key + "=" + setting.text);
  }
  config.settings.insert(config.settings.begin(), settings.begin(), settings.end());
  return config;
}

void explain_thread_count(const std::vector<std::string>& command, runtime::NodeSetup& setup) {
  if (command.empty() || !runs_python(command) || setup.flags.quiet) return;
  if (environment().contains(kThreadCountVariable)) return;
  setup.events->log(Level::warning,
                    "each node computes with one thread, so that the result does not depend on "
                    "the number of nodes; set OMP_NUM_THREADS to use more");
}

}  // namespace

int launch(const Config& config, const LaunchOptions& options) {
  runtime::NodeSetup setup = runtime::setup_of(config_for_command(options.command, config));
  check_connection_options(setup.engine(), !options.hosts.empty());
  const std::optional<RunFolder> folder = runtime::choose_run(setup);
  if (folder) runtime::announce_folder(setup);
  explain_thread_count(options.command, setup);
  return supervise(setup.engine(), setup.flags, options, [&] {
    EventStream silent({.quiet = true});
    return runtime::checkpoint_to_resume(setup, "", silent);
  });
}

}  // namespace hemiola
