// Starts and supervises the processes of a job, on one machine or several, and finds out how this
// process was started.
//
// This header is for programs with a command line like that of `hemiola`. A training program needs
// only join() in run.h.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "hemiola/engine_settings.h"

namespace hemiola {

struct Config;

// ---- Schedulers

using Environment = std::map<std::string, std::string>;

// A copy of this process's environment variables.
Environment environment();

// One of the processes that a scheduler has started with the same command.
struct SchedulerTask {
  std::string scheduler;  // its name, for messages
  uint32_t rank = 0, size = 1;
  std::string host = {};  // of rank 0; empty if the scheduler does not say
  uint16_t port = 0;      // for the launcher; concurrent jobs rarely get the same
  std::string job = {};   // tells such jobs apart
  // The process is Slurm's batch script, which has the variables of rank 0, but no other ranks.
  bool is_batch_script = false;
};

// Recognises Slurm, Open MPI, PMI (MPICH, Intel MPI), torchrun, Kubeflow and SkyPilot. Returns
// nothing unless there are several tasks. Throws Error if variables are missing or malformed, or
// contradict each other.
std::optional<SchedulerTask> find_task(const Environment& environment);

// ---- Supervising a job

struct LaunchOptions {
  // The command of every node. Empty means `program` with the argument "node", which trains a
  // built-in model. Any other is a user program: its exit codes need not have the meanings of those
  // of `hemiola`, and it may keep running after the job has ended.
  std::vector<std::string> command;
  // Machines that have no command of their own get this one, and a copy of the working folder.
  bool shares_folder = false;
  // Files and folders that belong to that copy even if git ignores them.
  std::vector<std::string> included;
  // The launcher starts its nodes on these machines, round-robin. Empty: on this machine.
  std::vector<std::string> hosts;
  // Runs a command on another host. It is split at spaces.
  std::string ssh = "ssh -o BatchMode=yes -o ConnectTimeout=10";
  // The `hemiola` executable. With `hosts` or `listen`, `PROGRAM join - -- COMMAND...` must call
  // join_launcher() with the address "-". A host without this path uses its PATH.
  std::string program;
  // PORT or HOST:PORT, at which further machines may join. Empty: none may.
  std::string listen;
  // How many nodes the launcher starts, or each task of a scheduler. By default, cluster.nodes.
  std::optional<uint32_t> own_nodes;
  // How many GPUs a node of a user program sees. By default it is one, or all if the machine has
  // no other node.
  uint32_t gpus_per_node = 0;
  // How many micro-batches a node of a PyTorch program takes at once: one number for all nodes of a
  // machine, or one for each.
  std::vector<uint32_t> micro_batches_at_once;
  // Rank 0 is the launcher, and the others run an agent. `listen` overrides the task's address.
  std::optional<SchedulerTask> task;
  uint16_t port = 0;  // at which each machine accepts the links of the others; 0: any
  // Settings' keys, each with a file that the first node gets a copy of. The copies appear in its
  // launcher_settings(), with kCopiedInput as their `where`.
  std::vector<std::pair<std::string, std::string>> inputs;
  // The subcommand and settings with which another machine can repeat this launch.
  std::vector<std::string> job_words;

  bool is_local() const { return hosts.empty() && listen.empty() && !task; }
};

inline constexpr const char* kCopiedInput = "the launcher's copy";

// Runs one process per node until all have ended, and returns the job's exit code. Unless the
// setting cluster.on_loss is "end", it restarts the nodes that fail after the job has begun.
// If no node is left, it resumes the job from its newest checkpoint.
// The reasons for a failure are printed on standard error. No process, socket or temporary folder
// is left behind. Throws Error.
// REQUIRES: this process has no other thread.
int launch(Config config, LaunchOptions options);

struct JoinOptions {
  std::string address;  // the launcher's HOST:PORT
  uint32_t nodes = 1;
  std::string token_file;  // empty: the token is in HEMIOLA_TOKEN
  std::string announce;    // HOST or HOST:PORT, at which the other machines reach this one
  bool asks = true;        // before it runs a command that the launcher shares
};

// Runs nodes of a launcher's job on this machine, with what `launching` says about the command
// and about a machine. Returns the exit code. Throws Error.
// REQUIRES: this process has no other thread.
int join_launcher(const JoinOptions& options, const LaunchOptions& launching);

// ---- Watching and resizing a running job

struct ControlRequest {
  enum class What : uint8_t { join, leave, status, status_as_json };
  What what{};
  uint32_t count = 1;           // how many nodes join or leave
  std::vector<uint32_t> nodes;  // which nodes leave; if it is not empty, `count` is ignored
  std::vector<std::string> machines = {};  // likewise, by their names in the status
};

struct ControlResponse {
  bool ok = false;
  std::string text;             // complete lines for the user
  std::string run_folder = {};  // of the job that has answered
};

// Sends the request to the supervisor of the newest live run in `folder`, which is a run's folder
// or runs/NAME. Returns nothing if no such run is supervised on this machine. Throws Error if the
// supervisor does not answer.
std::optional<ControlResponse> ask_running_job(const std::string& folder,
                                               const ControlRequest& request);

// ---- In a process that Hemiola's supervisor has started

// Both functions throw Error if the supervisor's configuration message cannot be read.
bool has_supervisor();
// The settings that the supervisor was given. Empty if there is no supervisor.
const std::vector<NamedSetting>& launcher_settings();

}  // namespace hemiola
