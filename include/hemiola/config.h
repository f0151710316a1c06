// The configuration that a program passes to join(), run() or simulate() (run.h). Every field has a
// default, so `join({})` is a valid job.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "hemiola/engine_settings.h"
#include "hemiola/events.h"

namespace hemiola {

struct Manifest;

// For Config::resume: continue from the newest checkpoint if there is one, and otherwise start from
// the beginning. The same command then serves for the first start and for every retry.
inline constexpr const char* kResumeIfAny = "auto";

// Deliberate disturbances, in real and in simulated runs.
struct Faults {
  double stall_chance = 0;                     // the probability that a training step stalls
  double stall_seconds = 0.05;                 // how long such a step is delayed
  std::optional<uint32_t> stalling_node = {};  // if it is not set, all nodes stall
  uint32_t throwing_node = 0;                  // the node whose workers throw an exception
  uint64_t throwing_step = 0;  // the step in which they throw, counted from 1; 0: never

  // The following are for real runs. A simulation uses Simulation::speeds and Simulation::kills.
  uint32_t slow_node = 0;    // the node that is slowed down
  double slowdown = 1;       // each of its steps takes this many times as long
  uint32_t killed_node = 0;  // the node that gets SIGKILL; not again after it has restarted
  double kill_after = 0;     // the seconds of training after which it is killed; 0: never
};

// The computers and the network of simulate(). All times are virtual seconds.
struct Simulation {
  // A node's number and a time.
  struct NodeAt {
    uint32_t node = 0;
    double at = 0;
  };

  // A *miniature* is a small model that stands for a large one, whose timing can thus be simulated
  // with little memory. Its messages are timed as if they had the large model's size.
  struct Miniature {
    // How many floats each float of a gradient or a replica stands for.
    double dense_scale = 1;
    double row_scale = 1;  // the same for rows of tables
    // How many floats of a replica or a gradient go into one message; 0 as in a real run.
    uint32_t chunk_values = 0;
  };

  double ns_per_example = 100;        // the virtual time that Run::step() charges for each example
  double latency = 50e-6;             // of a message, one way
  double jitter = 10e-6;              // a random extra latency of up to this much
  double bytes_per_second = 1.25e9;   // of each node, in each direction
  std::vector<double> speeds = {};    // by node; 0.5 is half as fast
  double spread = 0;                  // 0.1: a step takes up to 10 % more or less time
  std::vector<NodeAt> kills = {};     // these nodes fail at these times
  std::vector<NodeAt> restarts = {};  // these killed nodes start again at these times
  double power_cut_at = 0;            // all nodes fail at this time; 0: never
  // Whether the simulated job writes checkpoints. They are real files, and writing them takes no
  // virtual time.
  bool checkpoints = false;

  // The processor time that a node needs to send or receive a message, and for each of its bytes.
  // The default of `ns_per_byte` depends on Config::scheme.
  double seconds_per_message = 1e-6;
  std::optional<double> ns_per_byte = {};
  Miniature miniature = {};
  // In a simulation without faults, never take a silent node for a failed one. On a very slow link
  // that can otherwise happen, because simulated heartbeats wait behind the other messages.
  bool tolerates_silence = false;
  // Gets the size of every message that a node sends. It must not use the Run.
  std::function<void(uint64_t bytes)> on_message = {};
};

// For an application that parses its own configuration, such as `hemiola train`.
struct Frontend {
  // All of Hemiola's own settings, already parsed. The fields of Config from `name` to `settings`
  // are then not used.
  EngineSettings settings;
  uint32_t epochs = 0;  // planned epochs, for log output and reserving disk space; 0: unknown
  // Throws Error if the job must not start from this checkpoint or saved model.
  std::function<void(const Manifest&)> check_resume = {};
  // Called before any node trains, in the one process that has chosen the run's folder: the
  // launcher, the simulator, or a node that is alone. `resumes` says whether the run starts from a
  // checkpoint or saved model.
  std::function<void(const std::string& folder, bool resumes)> on_folder = {};
};

struct Config {
  std::string name = {};    // of the job; the default is the name of the program
  int nodes = 1;            // in simulate(); a real job has as many as its launcher starts
  int workers = 1;          // threads in each node; for more than one use run(), not join()
  std::string scheme = {};  // the default is "shared" on one node and "ssp(3)" on more
  uint64_t seed = 1;        // of initial values and of the order in which the data are assigned
  // "key=value" for any setting of job.*, sync.*, cluster.* and checkpoint.* that `hemiola options
  // --all` lists. They override the fields above, and are in turn overridden by the command line of
  // `hemiola run`.
  std::vector<std::string> settings = {};

  // The folder for summary.json, metrics.jsonl, checkpoints/ and model/. The default is runs/NAME/N
  // with the next free number, or runs/NAME/sim/N in simulate(). Under `hemiola run`, --out and
  // --resume take the place of this field and the next.
  std::string folder = {};
  // The folder of a run, a checkpoint or a saved model to continue from. If it is unset, the job
  // starts from the beginning. An empty string means the run in `folder`, or without a `folder` the
  // job's newest run that has a checkpoint; see also kResumeIfAny.
  std::optional<std::string> resume = {};
  // For checkpoints that are kept elsewhere, such as in an object store. This function copies the
  // newest one to this machine and returns its folder, which must be the same path on all nodes, or
  // an empty string if there is none. Unless `resume` has found a checkpoint, the job resumes from
  // the folder that this function returns on node 0, or on another node if that one is late. That
  // also holds under `hemiola run`. Nodes that join a running job may skip the function, and
  // simulate() never calls it.
  std::function<std::string()> fetch_checkpoint = {};
  bool writes_files = true;  // false: the run has no folder at all
  bool saves_model = true;   // whether Run::finish() saves the model's parameters

  Output output = {};  // what is printed
  // Gets every event of this node, such as a finished epoch or a lost node (events.h). It is called
  // from any thread, one call at a time, and must neither throw nor use the Run.
  EventListener listener = {};

  // Ends the job gracefully, after writing a checkpoint and summary.json. The job stops between two
  // epochs, steps or blocks.
  std::stop_token stop = {};
  // Ends this node at once. Nothing more is saved.
  std::stop_token cancel = {};
  // While the job runs, SIGINT and SIGTERM ask this node to leave gracefully. The program's own
  // handlers of these signals are restored afterwards. Under `hemiola run` this field is ignored:
  // the signals are always handled, and SIGINT stops the whole job.
  bool handles_signals = true;

  Faults faults = {};
  Simulation simulation = {};
  std::optional<Frontend> frontend = {};
};

}  // namespace hemiola
