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

// ---- Supervising a job

struct LaunchOptions {
  // The command of every node. Empty means `program` with the argument "node", which trains a
  // built-in model. Any other is a user program: its exit codes need not have the meanings of those
  // of `hemiola`, and it may keep running after the job has ended.
  std::vector<std::string> command;
  // The launcher starts its nodes on these machines, round-robin. Empty: on this machine.
  std::vector<std::string> hosts;
  // Runs a command on another host. It is split at spaces.
  std::string ssh = "ssh -o BatchMode=yes -o ConnectTimeout=10";
  // The `hemiola` executable, for the subcommands below. A host without this path uses its PATH.
  std::string program;
  // PORT or HOST:PORT, at which further machines may join. Empty: none may.
  std::string listen;
  bool starts_nodes = true;  // false: it only waits for those machines
  uint16_t port = 0;         // at which each machine accepts the links of the others; 0: any
  // Settings' keys, each with a file that the first node gets a copy of. The copies appear in its
  // launcher_settings(), with kCopiedInput as their `where`.
  std::vector<std::pair<std::string, std::string>> inputs;

  bool has_fleet() const { return !hosts.empty() || !listen.empty(); }
};

inline constexpr const char* kCopiedInput = "the launcher's copy";

// Runs one process per node until all have ended, and returns the job's exit code. Unless the
// setting cluster.on_loss is "end", it restarts the nodes that fail after the job has begun.
// If no node is left, it resumes the job from its newest checkpoint.
// The reasons for a failure are printed on standard error. No process, socket or temporary folder
// is left behind. Throws Error.
// REQUIRES: this process has no other thread.
int launch(const Config& config, const LaunchOptions& options);

struct JoinOptions {
  std::string address;  // the launcher's HOST:PORT
  uint32_t nodes = 1;
  std::string token_file;  // empty: the token is in HEMIOLA_TOKEN
  std::string announce;    // HOST or HOST:PORT, at which the other machines reach this one
};

// Runs nodes of a launcher's job on this machine, with the `command`, `program` and `port` of
// `launching`. Returns the exit code. Throws Error. REQUIRES: this process has no other thread.
int join_launcher(const JoinOptions& options, const LaunchOptions& launching);

// LaunchOptions::program must have two internal subcommands. `PROGRAM join - -- COMMAND...` calls
// join_launcher() with the address "-".
// `PROGRAM membership-store PATH` runs the membership store on the Unix socket PATH until it is
// killed.
[[noreturn]] void serve_membership_store(const std::string& path);

// ---- Resizing a running job

struct ControlRequest {
  enum class What : uint8_t { join, leave };
  What what{};
  uint32_t count = 1;           // how many nodes join or leave
  std::vector<uint32_t> nodes;  // which nodes leave; if it is not empty, `count` is ignored
};

struct ControlResponse {
  bool ok = false;
  std::string text;  // complete lines for the user
};

// Sends the request to the supervisor of the newest live run in `folder`, which is a run's folder
// or runs/NAME. Returns nothing if no such run is supervised on this machine, or if its
// cluster.on_loss is "end". Throws Error if the supervisor does not answer.
std::optional<ControlResponse> ask_running_job(const std::string& folder,
                                               const ControlRequest& request);

// ---- In a process that Hemiola's supervisor has started

// Both functions throw Error if the supervisor's configuration message cannot be read.
bool has_supervisor();
// The settings that the supervisor was given. Empty if there is no supervisor.
const std::vector<NamedSetting>& launcher_settings();

// ---- In a process that an external launcher has started

using Environment = std::map<std::string, std::string>;

// A copy of this process's environment variables.
Environment environment();

// The position of a process in its job, according to the external launcher.
struct LaunchPlace {
  std::string launcher;  // its name, for messages
  uint32_t rank = 0;
  uint32_t size = 1;        // the number of nodes with which the job starts
  uint32_t local_rank = 0;  // among the nodes on this host
  std::string rendezvous;   // "tcp:host:port" of rank 0; empty when size is 1
  bool later = false;       // it is not one of the first `size` nodes, but joins a running job
};

// Values that some launchers do not provide. A launcher's number of nodes must equal `size`.
struct LaunchHints {
  std::optional<uint32_t> size;  // cluster.nodes
  std::string rendezvous;        // cluster.rendezvous, which overrides the launcher's address
  // The port of rank 0, if the launcher gives neither a port nor a job id from which to derive one.
  uint16_t port = 29400;
  uint32_t max_nodes = 0;  // cluster.max_nodes: ranks from `size` to max_nodes - 1 join later
};

// Recognises Slurm's srun, Open MPI's mpirun, PMI (MPICH, Intel MPI), torchrun, Kubeflow, SkyPilot
// and indexed jobs of Kubernetes, including JobSet. Returns nothing if there is no such launcher.
// Throws Error if variables are missing, malformed or contradict each other.
std::optional<LaunchPlace> find_place(const Environment& environment, const LaunchHints& hints);

// ---- Temporary files

// A temporary folder that only this user can read. The destructor removes it. If the process is
// killed first, the next PrivateFolder that the same user creates in the same place removes it.
class PrivateFolder {
 public:
  // Creates the folder inside `parent`. Throws Error.
  explicit PrivateFolder(const std::string& parent = "/tmp");
  ~PrivateFolder();
  PrivateFolder(const PrivateFolder&) = delete;
  PrivateFolder& operator=(const PrivateFolder&) = delete;

  const std::string& path() const { return path_; }

 private:
  std::string path_;
  int lock_fd_ = -1;  // holds a lock on a file in the folder, which shows that the folder is in use
};

}  // namespace hemiola
