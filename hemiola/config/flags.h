// What every node must know about a run besides the job's settings: which run it is, how much to
// print, and which faults to inject. The supervisor, the process that starts a job's nodes, sends
// this to each of them.
#pragma once

#include <string>

#include "hemiola/config.h"
#include "hemiola/core/types.h"
#include "hemiola/events.h"

namespace hemiola {

// The checkpoint that a run resumes from.
struct ResumeFlags {
  std::string path;  // empty: nothing to resume
  uint32_t epoch = 0;
  uint32_t planned_workers = 0;  // the training data were divided into blocks for this many workers
  // Sequence numbers in this run's checkpoint folder: the checkpoint to resume from, and the newest
  // one. If they differ, the newer ones are damaged. Both are 0 when resuming from another folder.
  uint32_t number = 0, last = 0;

  explicit operator bool() const { return !path.empty(); }
};

struct Flags {
  // Which run this is. One process decides it for all nodes of the job (runtime/run_choice.h).
  std::string run_folder;  // the run's folder; empty: it has none
  // The user has named the folder, so this node uses it even if other nodes have chosen a different
  // one.
  bool named_out = false;
  std::string mark;     // the run's random id; empty: nobody else knows the folder
  std::string refusal;  // why the run cannot begin; nodes that join a running job ignore it
  ResumeFlags resume;

  // What to print, as in Output (hemiola/events.h).
  bool json = false;
  bool quiet = false;
  bool verbose = false;
  bool terminal = false;
  bool colour = false;
  std::string events_file;

  Faults faults;  // to inject
};

inline Output output_of(const Flags& flags) {
  return {flags.quiet, flags.verbose, flags.json, flags.terminal, flags.colour, flags.events_file};
}

}  // namespace hemiola
