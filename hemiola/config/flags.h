// What every node must know about a run besides the job's settings: which run it is, how much to
// print, and which faults to inject.
#pragma once

#include <string>
#include <tuple>

#include "hemiola/config.h"
#include "hemiola/core/types.h"
#include "hemiola/events.h"

namespace hemiola {

struct ResumeFlags {
  std::string path;    // the folder of a checkpoint or of a saved model; empty: nothing to resume
  uint32_t epoch = 0;  // the number of epochs that were complete at the checkpoint
  // The number of workers for which the data were divided into blocks. That division is kept.
  uint32_t planned_workers = 0;
  // The checkpoint to resume from, and the run's newest one. If they differ, the newer ones are
  // damaged. Both are 0 when resuming from another folder.
  uint32_t number = 0, last = 0;
  // On another machine, `path` may lead to the checkpoint of an unrelated run.
  uint64_t manifest_hash = 0;

  explicit operator bool() const { return !path.empty(); }
  // The same checkpoint in a folder of this machine's choice, without any text from a peer.
  ResumeFlags at(const std::string& folder) const {
    return {folder, epoch, planned_workers, number, last, manifest_hash};
  }
  auto fields() { return std::tie(path, epoch, planned_workers, number, last, manifest_hash); }
};

struct Flags {
  // The launcher chooses the fields up to `resume` for all nodes.
  std::string run_folder;  // empty: the run has none
  std::string run_id;      // random, and also stored in the folder; empty without one
  ResumeFlags resume;
  // The launcher has the checkpoints below this number, which this machine may not see.
  uint32_t next_checkpoint = 1;
  // If the launcher has restarted the job: the time from the last attempt's end to this process.
  double paused_seconds = 0;
  // An earlier attempt of this launcher has written `resume`, so nobody means to change the job.
  bool resumes_own_checkpoint = false;

  // What to print, as in the struct Output (hemiola/events.h).
  bool json = false;
  bool quiet = false;
  bool verbose = false;
  bool terminal = false;
  bool colour = false;
  std::string events_file;

  Faults faults;

  // Where Config::fetch_checkpoint has found one for this process, if it has. It is not sent.
  std::string fetched_checkpoint;

  auto fields() {
    return std::tie(run_folder, run_id, resume, next_checkpoint, paused_seconds,
                    resumes_own_checkpoint, json, quiet, verbose, terminal, colour, events_file,
                    faults);
  }
  // The id becomes a part of paths.
  bool is_valid() const {
    return run_id.find_first_not_of("0123456789abcdef") == std::string::npos;
  }
};

}  // namespace hemiola
