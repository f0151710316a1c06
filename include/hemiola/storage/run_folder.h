// A *job* describes what to train, and a *run* is one execution of it. Every run writes its results
// into a folder of its own. Several processes may start runs at the same time, and the processes of
// one run may or may not share a file system, so RunFolder makes sure that two runs never write
// into the same folder.
//
//   runs/NAME/7/        the seventh run of the job NAME: model/, checkpoints/, metrics.jsonl, ...
//   runs/NAME/latest    a link to the newest
//   runs/NAME/sim/3/    the third run of the job on a simulated cluster
//
// Every process of a run holds a shared lock on the file `lock` in the folder for as long as it
// lives. The file contains the run's id, which consists of eight random hexadecimal digits, and the
// path of the folder, which tells the original folder from a copy of it.
//
// Machines without a common file system may have different runs under the same number, and the run
// id tells these apart.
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
  // Concurrent callers get different numbers.
  static RunFolder next(const std::string& runs);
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
  // Writes the run id into the lock file, and makes this process's lock a shared one.
  void write_id_and_share(const std::string& run_id);

  std::string path_, run_id_;
  int lock_ = -1;
  bool created_ = false;               // this process has created the folder
  std::set<std::string> preexisting_;  // files that existed before the run and must be kept
};

// Whether the folder has results of a run: metrics, the final report summary.json, a model, a
// checkpoint, or a note that these are on another host (run_files.h).
bool has_run(const std::string& folder);
// Whether a process on any machine that sees the folder is working on the run.
bool is_alive(const std::string& folder);

// The size in bytes of a file, or of all files below a folder.
uint64_t size_of(const std::string& path);
// The size of all that remove() deletes, apart from the lock file. Throws Error if one of the run's
// files is a symbolic link, a pipe or a device (check_run_folder() in run_files.h).
uint64_t size_of_run(const std::string& folder);

// Lists the numbered runs in `folder`, newest first, followed by `folder` itself if it contains a
// run (as when the user has named the folder with the command-line option --out).
std::vector<std::string> runs_in(const std::string& folder);

// Returns the folders that a user may mean by `name`, in order of preference: runs/NAME and the
// path NAME, or only the path if it begins with "./", "../" or "/".
std::vector<std::string> places_named(const std::string& name);

// Resolves a job's name (NAME), a name with the number of a run (NAME/7) or a path, as typed by a
// user, to the folder of a run. If there are several runs, it returns the newest for which `fits`
// is true, or else the newest of all. It looks in places_named(). If there is no run, it returns
// `name`.
std::string resolve_run(const std::string& name,
                        const std::function<bool(const std::string&)>& fits);
bool has_model(const std::string& folder);
// Whether the folder has a model that was trained for at least one epoch, or notes that the results
// are on another host.
bool has_trained_model(const std::string& folder);
bool has_checkpoint(const std::string& folder);

}  // namespace hemiola
