// How a node that does not share node 0's file system learns the name of the run folder, and gets
// the checkpoint that it resumes from.
#pragma once

#include <string>

#include "hemiola/config/engine_config.h"
#include "hemiola/config/flags.h"
#include "hemiola/transfer/file_transfer.h"

namespace hemiola::runtime {

// While this exists, node 0 offers the identity of its run and the files of that checkpoint.
// `flags` name the run's folder and the checkpoint.
class RunOffer {
 public:
  explicit RunOffer(const Flags& flags);
  ~RunOffer();
  RunOffer(const RunOffer&) = delete;
  RunOffer& operator=(const RunOffer&) = delete;

  // A FilePlaces function maps the name of a file that another node requests to its local path.
  // This returns one that finds the offered files, and asks `others` for all other names.
  FilePlaces with_run_files(FilePlaces others) const;

 private:
  const std::string out_, resumed_;  // the paths of the run's folder and of the checkpoint
};

struct RemoteRun {
  Flags flags;              // as node 0 has chosen them, with a checkpoint that can be read here
  bool sees_folder = true;  // the run's folder is the same as on node 0
};
// Asks node 0. `run_call` posts a request to this node's event loop and waits for it. If node 0 has
// been restarted since, it offers nothing, and `flags` stay as they are.
RemoteRun ask_for_run(const EngineConfig& config, const Flags& flags, const CallRunner& run_call);

}  // namespace hemiola::runtime
