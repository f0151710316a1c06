// Parses the arguments of the program `hemiola` into a Command: which subcommand to run, for which
// training job, and with which options. Parsing has no side effects; program.cc carries the command
// out.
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
#include "hemiola/config.h"
#include "hemiola/launch.h"
#include "job/job_text.h"
#include "whatif/what_if.h"

namespace hemiola {

// The subcommands. `node`, `remote_wrapper` and `serve_membership` are internal. The first starts a
// training node. The second runs a node's command on another host (through ssh) and reports how it
// ended. The third starts the server that stores the list of a job's nodes.
enum class Verb : uint8_t {
  train,         // trains a built-in model
  run,           // starts the user's own training program on each node
  sim,           // simulates a job, or predicts how an earlier run would do on other machines
  options,       // lists a job's settings
  data,          // writes an example data set
  export_model,  // converts a saved model to another format
  predict,       // queries a saved model
  join,
  leave,
  node,
  remote_wrapper,
  serve_membership,
  inspect,  // verifies and describes a run's checkpoints and model
  report,   // shows what happened in a run, as a web page
  compare,  // compares several runs on one web page
  runs      // lists or deletes the stored runs (executions of jobs)
};

// For Verb::join and Verb::leave, which add nodes to a running job and remove them: how many nodes,
// or which ones.
struct NodesOptions {
  uint32_t count = 1;
  std::vector<uint32_t> nodes;
};

struct Command {
  Verb verb{};
  std::string job_file;  // the path of the file with the job's settings
  std::string job_name;  // for Verb::join and Verb::leave, instead of a job file
  // For Verb::options: the built-in model whose settings are listed. Empty means all models.
  std::string model;
  bool all_options = false;            // for Verb::options: also the uncommon settings
  std::vector<std::string> overrides;  // "key=value"; they replace settings of the job file
  // The folder for the run's output, the checkpoint to resume, what to print and write, faults to
  // inject for testing, and the simulator's settings. The simulated computing time per example,
  // ns_per_example, is 0 unless the user has given it.
  Config config{.simulation = {.ns_per_example = 0}};
  // Verb::sim may be given an earlier run in place of a job, and then predicts from that run's
  // measured times. `question` says what is to differ from that run. `job_only_flags` lists the
  // user's flags that apply only to simulating a job. With an earlier run, they cause an error.
  whatif::Question question;
  std::vector<std::string> job_only_flags;
  // How to start the nodes. The field `command`, which every node runs, is set for Verb::run and
  // Verb::remote_wrapper. The field `program`, the path of `hemiola`, is empty unless the user has
  // given one.
  LaunchOptions launching;
  NodesOptions nodes;
  DataSetOptions data;  // for Verb::data
  ExportOptions exporting;
  PredictOptions predicting;
  InspectOptions inspecting;
  RunsOptions listing;       // for Verb::runs
  ReportOptions reporting;   // for Verb::report and Verb::compare
  std::string store_socket;  // for Verb::serve_membership: the path of the socket
};

// The program should print `text` and exit, because the user asked for help or the version, or made
// a usage error.
struct EarlyExit {
  int status = 0;  // the exit status; 2 for a usage error
  std::string text;
};

// Throws Error for a value that a flag cannot have.
std::variant<Command, EarlyExit> parse_command_line(int argc, const char* const* argv);

// Returns the job file's settings with the overrides applied, as text that is not checked yet.
// Throws Error.
JobText job_of(const Command& command);

}  // namespace hemiola
