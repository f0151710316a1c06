// Parses the arguments of the `hemiola` program, without side effects.
#pragma once

#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "cli/data_sets.h"
#include "cli/export.h"
#include "cli/inspect.h"
#include "cli/predict.h"
#include "cli/report.h"
#include "cli/runs.h"
#include "cli/watching.h"
#include "hemiola/config.h"
#include "hemiola/unstable/launch.h"
#include "job/job_text.h"

namespace hemiola {

// `node` is internal. `join_launcher` is `join` with an address.
enum class Verb : uint8_t {
  train,
  run,
  sim,
  options,
  data,
  export_model,
  predict,
  join,
  leave,
  node,
  join_launcher,
  inspect,
  report,
  compare,
  runs,
  status,
  logs
};

// For Verb::join and Verb::leave: how many nodes, or which ones.
struct NodesOptions {
  uint32_t count = 1;
  std::vector<uint32_t> nodes;
  std::vector<std::string> machines;
};

struct Command {
  Verb verb{};
  std::string job_file;
  std::string job_name;  // for Verb::join and Verb::leave, instead of a job file
  // For Verb::options. Empty means all models.
  std::string model;
  bool all_options = false;            // for Verb::options: also the uncommon settings
  std::vector<std::string> overrides;  // "key=value"; they replace settings of the job file
  // ns_per_example is 0 unless the user has given it.
  Config config{.simulation = {.ns_per_example = 0}};
  // Its `command` is set for Verb::run and Verb::join_launcher.
  LaunchOptions launching;
  std::optional<uint32_t> nodes_option;  // --nodes
  JoinOptions joining;
  NodesOptions nodes;
  DataSetOptions data;
  ExportOptions exporting;
  PredictOptions predicting;
  InspectOptions inspecting;
  WatchOptions watching;    // for Verb::status and Verb::logs
  RunsOptions listing;      // for Verb::runs
  ReportOptions reporting;  // for Verb::report and Verb::compare
};

// The result of a usage error, or of a request for help or the version.
struct EarlyExit {
  int status = 0;  // the exit status; 2 for a usage error
  std::string text;
};

// Throws Error for a value that a flag cannot have.
std::variant<Command, EarlyExit> parse_command_line(int argc, const char* const* argv);

// Applies the overrides to the job file, without validating the settings. Throws Error.
JobText job_of(const Command& command);

}  // namespace hemiola
