// Gives every run a folder of its own, even if several start at the same time:
//
//   runs/NAME/7/        the seventh run of the job NAME: model/, checkpoints/, metrics.jsonl, ...
//   runs/NAME/latest    a link to the newest
//   runs/NAME/sim/3/    the third simulated run
//
// Every process of a run holds a shared lock on the file `lock`. It contains the folder's path,
// which tells the original from a copy, and the run's id of eight random hexadecimal digits, which
// tells apart runs that have the same number on different machines.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <vector>

namespace hemiola {

// A run's folder, which this process keeps locked while the object lives. All static methods throw
// Error on failure.
class RunFolder {
 public:
  // Begins a run under the next free number in the job's folder `runs`, such as runs/NAME.
  // Concurrent callers get different numbers. The run gets a new id unless one is given.
  static RunFolder next(const std::string& runs, const std::string& run_id = "");
  // Begins a run in `folder`, which must not contain a run yet.
  static RunFolder begin(const std::string& folder);
  // Continues the run in `folder`, which no other process may be using.
  static RunFolder resume(const std::string& folder);
  // Joins the run with this run id, which another process has begun. If this machine has a
  // different run in `folder`, it uses the next free number instead, or throws Error if the
  // folder's name is not a number.
  static RunFolder join(const std::string& folder, const std::string& run_id);
  // Deletes a run that is not running, including its checkpoints, even those outside `folder`.
  // Files that the run has not written are kept.
  static void remove(const std::string& folder);

  // If the run has produced no results (see has_run()), its last process removes the run's files.
  // It also removes the folder if that is then empty, and is numbered or was created by this
  // process.
  ~RunFolder();
  RunFolder(RunFolder&& other) noexcept;
  RunFolder& operator=(RunFolder&&) = delete;

  const std::string& path() const { return path_; }
  const std::string& run_id() const { return run_id_; }

 private:
  explicit RunFolder(std::string path);

  // Creates the folder if necessary, and locks it exclusively. Returns false if other processes
  // hold the lock. With `wait`, this process then waits until it gets a shared lock.
  bool open(bool wait);
  void write_id_and_share(const std::string& run_id);

  std::string path_, run_id_;
  int lock_ = -1;
  bool created_ = false;               // this process has created the folder
  std::set<std::string> preexisting_;  // files that existed before the run and must be kept
};

// Where the launcher of a job on several machines keeps its own files, in a run's folder.
std::string fleet_folder_in(const std::string& folder);
// Where it keeps the output of each machine, in a file with that machine's name.
std::string logs_folder_in(const std::string& folder);
// Whether that launcher is running, or was killed. Its nodes may then be running too.
bool has_open_attempt(const std::string& folder);

// Whether the folder has results of a run: metrics, summary.json, a model or a checkpoint. The
// nodes of a killed launcher count too.
bool has_run(const std::string& folder);
// Whether a process on any machine that sees the folder is working on the run.
bool is_alive(const std::string& folder);

// The size in bytes of a file, or of all files below a folder.
uint64_t size_of(const std::string& path);
// The size of all that remove() deletes, apart from the lock file. Throws like check_run_folder().
uint64_t size_of_run(const std::string& folder);

// Lists the numbered runs in `folder`, newest first, and then `folder` itself if it holds a run.
std::vector<std::string> runs_in(const std::string& folder);

// Returns the folders that a user may mean by `name`, in order of preference: runs/NAME and the
// path NAME, or only the path if it begins with "./", "../" or "/".
std::vector<std::string> places_named(const std::string& name);

// Resolves NAME, NAME/7 or a path to the folder of a run in places_named(). It returns the newest
// run that `fits`, or else the newest of all, or `name` if there is none.
std::string resolve_run(const std::string& name,
                        const std::function<bool(const std::string&)>& fits);
bool has_model(const std::string& folder);
// Whether the folder has a model that was trained for at least one epoch.
bool has_trained_model(const std::string& folder);
bool has_checkpoint(const std::string& folder);

}  // namespace hemiola
