// hemiola::launch(): chooses the run, and lets the supervisor start its nodes.
#include "hemiola/unstable/launch.h"

#include <fmt/core.h>

#include "hemiola/cluster/work/progress_log.h"
#include "hemiola/control/external.h"
#include "hemiola/control/user_command.h"
#include "hemiola/launcher/fleet.h"
#include "hemiola/launcher/local_machine.h"
#include "hemiola/launcher/supervisor.h"
#include "hemiola/runtime/node/run_choice.h"
#include "hemiola/runtime/steps/state_note.h"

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

void check_settings_of_fleet(const EngineConfig& config) {
  for (const char* key : {"cluster.rendezvous", "cluster.etcd", "cluster.membership_dir"}) {
    if (config.text(key).empty()) continue;
    throw Error(
        fmt::format("`{}` is for external launchers; leave it out with --hosts and --listen, and "
                    "add machines with `hemiola join ADDRESS`",
                    key));
  }
}

// The default is modest, because the rows of `exact` tables grow with it.
void make_room_for_joiners(ClusterOptions& cluster) {
  if (!cluster.survives_failures)
    throw Error("no machine can join a job with cluster.on_loss=end; leave out that or --listen");
  if (cluster.max_nodes == 0) cluster.max_nodes = std::max({32u, cluster.nodes, cluster.min_nodes});
  if (cluster.min_nodes > cluster.max_nodes) throw Error("--min-nodes must not exceed --max-nodes");
}

void warn_of_orphaned_nodes(const runtime::NodeSetup& setup) {
  const auto runs = runs_in("runs/" + setup.settings.name());
  if (setup.config.resume || runs.empty() || !has_open_attempt(runs[0]) ||
      fleet::has_launcher(runs[0]))
    return;
  setup.events->log(Level::warning, "the launcher of " + runs[0] +
                                        " was killed, and its nodes may still be running; to "
                                        "continue that run instead of a new one, add --resume " +
                                        runs[0]);
}

std::array<uint64_t, 4> progress_of_checkpoint(const Manifest& manifest) {
  const std::string& note = manifest.program_note;
  return {manifest.epoch(), note.empty() ? 0 : runtime::decode_state_note(note).open.step,
          manifest.progress_log->pass(), manifest.progress_log->done().size()};
}

std::unique_ptr<Machines> machines_for(const runtime::NodeSetup& setup,
                                       const LaunchOptions& options) {
  if (!options.has_fleet()) return std::make_unique<LocalMachine>(setup.engine(), options);
  if (setup.flags.run_folder.empty())
    throw Error("a job on several machines needs a folder; leave writes_files set");
  runtime::link_checkpoints(setup.engine(), setup.flags);
  return std::make_unique<fleet::Fleet>(setup.engine(), setup.flags, options,
                                        progress_of_checkpoint);
}

}  // namespace

int launch(const Config& config, const LaunchOptions& options) {
  runtime::NodeSetup setup = runtime::setup_of(config_for_command(options.command, config));
  if (!options.listen.empty()) make_room_for_joiners(setup.settings.config().cluster);
  setup.leads_fleet = options.has_fleet();
  if (setup.leads_fleet) {
    check_settings_of_fleet(setup.engine());
    warn_of_orphaned_nodes(setup);
  }
  check_connection_options(setup.engine(), false);
  const std::optional<RunFolder> folder = runtime::choose_run(setup);
  if (folder) runtime::announce_folder(setup);
  explain_thread_count(options.command, setup);
  return supervise(setup.engine(), setup.flags, *machines_for(setup, options), [&] {
    EventStream silent({.quiet = true});
    return runtime::checkpoint_to_resume(setup, "", silent);
  });
}

}  // namespace hemiola
