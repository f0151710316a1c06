// A *job* describes what to train, and a *run* is one execution of it. The Flags are what every
// node must know about a run besides the job's settings: which run it is, how much to print, and
// which faults to inject. The supervisor, the process that starts a job's nodes, sends the Flags to
// each of them.
#pragma once

#include <string>

#include "hemiola/config.h"
#include "hemiola/core/types.h"
#include "hemiola/events.h"

namespace hemiola {

// The checkpoint that a run resumes from.
struct ResumeFlags {
  std::string path;    // the folder of a checkpoint or of a saved model; empty: nothing to resume
  uint32_t epoch = 0;  // the number of epochs that were complete at the checkpoint
  // The number of workers for which the training data were divided into blocks, the units of work
  // that are assigned to workers. The resumed run keeps that division.
  uint32_t planned_workers = 0;
  // The checkpoints in this run's checkpoint folder are numbered. `number` is the one to resume
  // from, and `last` is the newest one. If they differ, the newer ones are damaged. Both are 0 when
  // resuming from another folder.
  uint32_t number = 0, last = 0;
  // The hash of the checkpoint's manifest.json. On another machine, `path` may lead to the
  // checkpoint of an unrelated run.
  uint64_t manifest_hash = 0;

  explicit operator bool() const { return !path.empty(); }
};

struct Flags {
  // The fields up to `resume` say which run this is. The supervisor, or node 0 if there is none,
  // *chooses the run* for all nodes, that is, decides whether a new one begins or an earlier one is
  // resumed, and sets these fields.
  std::string run_folder;  // the directory for its checkpoints and results; empty: it has none
  // Whether the user has specified `run_folder`. If so, this node uses it even if the run was
  // chosen with a different folder.
  bool folder_is_explicit = false;
  // The run's random id, which is also stored in its folder so that nodes can recognise the folder.
  // It is empty if no folder has been created for the run, or if this node does not know it yet.
  std::string run_id;
  // Why the run cannot begin, for example because there is no checkpoint to resume from; otherwise
  // empty. The nodes fail with this message, unless they join a job that is already running.
  std::string refusal;
  ErrorCode refusal_code = ErrorCode::invalid_input;  // the code of that failure
  ResumeFlags resume;
  // The supervisor has no access to the checkpoint's files, so node 0 must check that they are
  // intact (host_checkpoints.h).
  bool resume_is_unverified = false;

  // What to print, as in the struct Output (hemiola/events.h).
  bool json = false;        // stdout gets only the run's results as JSON, and text goes to stderr
  bool quiet = false;       // only warnings and errors
  bool verbose = false;     // also log messages that are less severe than warnings
  bool terminal = false;    // the text goes to a terminal, where a progress line can be redrawn
  bool colour = false;      // the text may use colours and bold type
  std::string events_file;  // each event, such as an epoch's end, is appended to it as JSON

  Faults faults;  // deliberate stalls, exceptions, slowdowns and kills of nodes
};

inline Output output_of(const Flags& flags) {
  return {flags.quiet, flags.verbose, flags.json, flags.terminal, flags.colour, flags.events_file};
}

}  // namespace hemiola
