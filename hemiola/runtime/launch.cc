// hemiola::launch(): chooses the run, and lets the supervisor start its nodes.
#include "hemiola/launch.h"

#include "hemiola/launch/external.h"
#include "hemiola/launch/supervisor.h"
#include "hemiola/runtime/run_choice.h"

namespace hemiola {

int launch(const Config& config, const LaunchOptions& options) {
  runtime::NodeSetup setup = runtime::setup_of(config);
  check_connection_options(setup.engine(), !options.hosts.empty());
  const std::optional<RunFolder> folder = runtime::choose_run(setup);
  if (folder) runtime::announce_folder(setup);
  return supervise(setup.engine(), setup.flags, options, [&] {
    EventStream silent({.quiet = true});
    return runtime::checkpoint_to_resume(setup, "", silent);
  });
}

}  // namespace hemiola
