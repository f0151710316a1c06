// Where runs are on disk. Each `train` writes into a folder of its own.
//
//   runs/NAME/7/        the seventh run of the job NAME: model/, checkpoints/, metrics.jsonl, ...
//   runs/NAME/latest    a link to the newest
//   runs/NAME/sim/3/    a simulation
//
// Every process of a run holds a lock on the file `lock` in the folder for as long as it lives. The
// file holds the run's mark, eight random digits: machines without a common folder may each have
// another run of one number.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <vector>

namespace hemiola {

// A process's part in a run. All functions that make one throw Error.
class RunFolder {
 public:
  // Begins a run under the next number in `runs`. Two processes at once get two numbers.
  static RunFolder next(const std::string& runs);
  // Begins a run in `folder`, which must not have one.
  static RunFolder begin(const std::string& folder);
  // Continues the run in `folder`. Nobody else may write it.
  static RunFolder resume(const std::string& folder);
  // Takes part in a run that another process has begun. If this machine has another run there, the
  // next free number is taken; a folder without a number is refused.
  static RunFolder join(const std::string& folder, const std::string& mark);
  // Deletes a run that is not alive, with its checkpoints, wherever these are. Files that are not
  // the run's stay.
  static void remove(const std::string& folder);

  // The last process of a run that came to nothing removes its folder.
  ~RunFolder();
  RunFolder(RunFolder&& other) noexcept;
  RunFolder& operator=(RunFolder&&) = delete;

  const std::string& path() const { return path_; }
  const std::string& mark() const { return mark_; }

 private:
  explicit RunFolder(std::string path);

  bool open(bool wait);
  void settle(const std::string& mark);

  std::string path_, mark_;
  int lock_ = -1;
  bool made_ = false;             // there was no such folder
  std::set<std::string> theirs_;  // was there before, and stays if this run comes to nothing
};

bool has_run(const std::string& folder);
// Some process on a machine that sees the folder works on the run.
bool is_alive(const std::string& folder);

// Of a file, or of all files below a folder.
uint64_t size_of(const std::string& path);
// The size of all that remove() deletes. Throws Error where check_run_folder() does.
uint64_t size_of_run(const std::string& folder);

// The runs in `folder`, the newest first: those with numbers, then the one that is the folder
// itself (--out and earlier versions made such).
std::vector<std::string> runs_in(const std::string& folder);

// The folder that a person means by NAME, NAME/7 or a path: of several runs the newest that `fits`,
// or if none does the newest. A name goes before a path.
std::string run_meant(const std::string& said, const std::function<bool(const std::string&)>& fits);
bool has_model(const std::string& folder);
// Has a model that was trained for an epoch at least.
bool has_trained_model(const std::string& folder);
bool has_checkpoint(const std::string& folder);

}  // namespace hemiola
