// Lets a node that does not share node 0's file system learn which training run it takes part in,
// and download the checkpoint from which that run resumes. A *run* is one execution of a training
// job. It is identified by a random id and by its *folder*, the directory for its checkpoints and
// results.
#pragma once

#include <memory>
#include <string>

#include "hemiola/config/engine_config.h"
#include "hemiola/config/flags.h"
#include "hemiola/launch.h"
#include "hemiola/transfer/file_transfer.h"

namespace hemiola::runtime {

// While this exists, other nodes can download from node 0 the identity of its run and the files of
// the checkpoint to resume from. Both are taken from `flags`, the options of this process, which
// include the run's id, its folder and the path of the checkpoint.
class RunOffer {
 public:
  explicit RunOffer(const Flags& flags);
  ~RunOffer() { withdraw(); }
  RunOffer(const RunOffer&) = delete;
  RunOffer& operator=(const RunOffer&) = delete;

  // From now on, nodes that ask get no offer. Call it when training has begun, because nodes that
  // join later need no checkpoint. Downloads that are in progress continue. Thread-safe.
  void withdraw() const;

  // A PathResolver function maps the name of a file that another node requests to its local path.
  // This returns one that finds the offered files, and asks `others` for all other names.
  PathResolver with_run_files(PathResolver others) const;

 private:
  const std::string run_folder_, resumed_;  // the paths of the run's folder and of the checkpoint
};

struct RemoteRun {
  // This node's flags, updated with the run's id, folder and checkpoint from node 0. If the
  // checkpoint had to be downloaded, its path is that of the local copy.
  Flags flags;
  bool sees_folder = true;  // this node can access node 0's folder of the run
  // Holds the downloaded checkpoint, if there is one, and deletes it when this is destroyed.
  std::unique_ptr<PrivateFolder> downloads = nullptr;
};
// Asks the job's coordinating node, which at the start is node 0, for its run, and downloads the
// checkpoint unless both nodes share the run's folder. `config` has the job's settings. `run_call`
// posts a request to this node's event loop and waits until it is complete. If training has begun
// already, nothing is offered, and `flags` are returned as they are.
RemoteRun ask_for_run(const EngineConfig& config, const Flags& flags, const CallRunner& run_call);

}  // namespace hemiola::runtime
