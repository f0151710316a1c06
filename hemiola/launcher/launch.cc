// hemiola::launch(): chooses the run, and lets the supervisor start its nodes. In a task of a
// scheduler other than the first, it runs an agent instead.
#include "hemiola/unstable/launch.h"

#include <fmt/format.h>

#include "hemiola/agent/agent.h"
#include "hemiola/cluster/work/progress_log.h"
#include "hemiola/control/output_buffer.h"
#include "hemiola/control/run_identity.h"
#include "hemiola/control/scheduler.h"
#include "hemiola/control/secret.h"
#include "hemiola/control/this_process.h"
#include "hemiola/control/user_command.h"
#include "hemiola/launcher/fleet.h"
#include "hemiola/launcher/supervisor.h"
#include "hemiola/runtime/node/run_choice.h"
#include "hemiola/runtime/steps/state_note.h"

namespace hemiola {
namespace {

// Other machines lack this one's HEMIOLA_SETTINGS, so they become settings of the job, in front of
// those that override them.
void adapt_to_command(Config& config, LaunchOptions& options) {
  if (config.frontend || options.command.empty()) return;
  if (config.name.empty()) config.name = job_name_of(options.command);
  std::vector<std::string> settings;
  for (const NamedSetting& setting : runtime::settings_from_environment())
    settings.push_back(setting.key + "=" + setting.text);
  config.settings.insert(config.settings.begin(), settings.begin(), settings.end());
  auto& words = options.job_words;
  if (!words.empty()) words.insert(words.begin() + 1, settings.begin(), settings.end());
}

void explain_thread_count(const std::vector<std::string>& command, runtime::NodeSetup& setup) {
  if (command.empty() || !runs_python(command) || setup.flags.quiet) return;
  if (environment().contains(kThreadCountVariable)) return;
  setup.events->log(Level::warning,
                    "each node computes with one thread, so that the result does not depend on "
                    "the number of nodes; set OMP_NUM_THREADS to use more");
}

// The default is modest, because the rows of exactly-once tables grow with it.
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

// The program may have such an option of its own, so this is no error.
void warn_of_misplaced_resume(const runtime::NodeSetup& setup, const LaunchOptions& options) {
  if (setup.config.resume || !std::ranges::contains(options.command, "--resume")) return;
  const auto runs = runs_in("runs/" + setup.settings.name());
  if (runs.empty() || !has_checkpoint(runs[0])) return;
  setup.events->log(Level::warning,
                    "this is a new run, because --resume after the command goes to the program; "
                    "to continue the last one, write `hemiola run --resume " +
                        runs[0] + " ...`");
}

std::array<uint64_t, 4> progress_of_checkpoint(const Manifest& manifest) {
  return {manifest.epoch(), runtime::steps_in_state_note(manifest.program_note),
          manifest.progress_log->pass(), manifest.progress_log->done().size()};
}

std::string token_for(const EngineConfig& config, const LaunchOptions& options) {
  const std::string given = take_token(config.connections.secret_file);
  return given.empty() && options.task ? token_in_home(environment()["HOME"]) : given;
}

int run_task(const EngineConfig& config, const LaunchOptions& options, const std::string& token) {
  LaunchOptions own = options;
  if (options.shares_folder) own.command.clear();
  return fleet::run_dialling_agent({.token = token,
                                    .name = host_name(),
                                    .command = node_command_of(own),
                                    .lacks_command = own.command.empty(),
                                    .slots = options.own_nodes.value_or(1),
                                    .gpus_per_node = options.gpus_per_node,
                                    .micro_batches_at_once = options.micro_batches_at_once,
                                    .patience = config.cluster.join_timeout,
                                    .scheduler_job = options.task->job},
                                   fleet::address_for_tasks(options), options.port);
}

// The other tasks would wait in vain, and then ask the scheduler for a retry.
void dismiss_tasks(const EngineConfig& config, const LaunchOptions& options,
                   const std::string& token, int exit_code) try {
  net::Connector connector(token, fleet::kLauncherName,
                           net::Listener::open(fleet::listening_address(options).text()));
  std::list<net::Channel> channels;
  const Instant end = steady_now() + config.cluster.join_timeout;
  for (size_t dismissed = 0; dismissed + 1 < options.task->size && steady_now() < end;
       ::usleep(10'000)) {
    for (auto& result : connector.serve(steady_now())) {
      if (!result.fd) continue;
      channels.emplace_back(std::move(result), net::SigningKey(random_secret()), steady_now())
          .send(fleet::encode_message(fleet::Dismissal{exit_code, "", true}));
    }
    for (net::Channel& channel : channels) channel.serve(steady_now());
    dismissed += channels.remove_if([](const net::Channel& c) { return !c.error().empty(); });
  }
} catch (const Error&) {  // the caller has a more important one
}

std::string copy_to_continue(const runtime::NodeSetup& setup) {
  const auto& resume = setup.config.resume;
  return setup.leads_fleet && resume && is_machines_copy(*resume) ? *resume : "";
}

std::optional<RunFolder> begin_run(runtime::NodeSetup& setup, const LaunchOptions& options,
                                   const std::string& token) {
  setup.leads_fleet = !options.is_local();
  if (setup.leads_fleet && !setup.config.writes_files)
    throw Error("a job on several machines needs a folder; leave writes_files set");
  if (setup.leads_fleet && !options.task) warn_of_orphaned_nodes(setup);
  warn_of_misplaced_resume(setup, options);
  if (!copy_to_continue(setup).empty() && token.empty())
    throw Error(
        "the machines of this run know only its token; set HEMIOLA_TOKEN, or use --token-file");
  std::optional<RunFolder> folder = runtime::choose_run(setup);
  // Ray's agents have ended with the previous launcher, so there is nothing to take over.
  if (options.task && options.own_nodes == 0u) fleet::LauncherFiles(folder->path()).close(false);
  if (folder) runtime::announce_folder(setup);
  if (setup.leads_fleet) runtime::link_checkpoints(setup.engine(), setup.flags);
  return folder;
}

}  // namespace

int launch(Config config, LaunchOptions options) {
  refuse_descendant_of_node(environment());
  if (options.shares_folder && options.is_local())
    throw Error("--share is for a job on several machines; add --listen or --hosts");
  adapt_to_command(config, options);
  runtime::NodeSetup setup = runtime::setup_of(config);
  const std::string token = token_for(setup.engine(), options);
  if (options.task && options.task->rank > 0) return run_task(setup.engine(), options, token);
  if (!options.task && !options.listen.empty())
    make_room_for_joiners(setup.settings.config().cluster);
  std::optional<RunFolder> folder;
  std::optional<fleet::OutputBuffer> output;
  std::optional<fleet::Fleet> machines;
  try {
    if (auto chosen = begin_run(setup, options, token)) folder.emplace(std::move(*chosen));
    output.emplace(fleet::OutputBufferOptions{folder ? logs_folder_in(folder->path()) : ""});
    setup.flags.events_file = output->for_events(setup.flags.events_file);
    explain_thread_count(options.command, setup);
    const auto newest_checkpoint = [&] {
      EventStream silent({.quiet = true});
      return runtime::checkpoint_to_resume(setup, "", silent);
    };
    machines.emplace(setup.engine(), setup.flags, options,
                     fleet::Fleet::Start{token, copy_to_continue(setup), progress_of_checkpoint,
                                         newest_checkpoint});
  } catch (const Error& error) {
    if (options.task) dismiss_tasks(setup.engine(), options, token, exit_code(error.code()));
    throw;
  }
  const int code = supervise(setup.flags, *machines);
  // The machines have gone by now, so that none learns whether it has guessed a file's content.
  if (code == kDoneStatus && setup.leads_fleet) {
    if (const std::string problem = machines->results().find_outdated_file(); !problem.empty())
      throw Error(problem);
  }
  return code;
}

}  // namespace hemiola
