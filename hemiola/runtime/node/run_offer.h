// Lets a node without node 0's file system download the checkpoint to resume.
#pragma once

#include <memory>
#include <string>

#include "hemiola/config/engine_config.h"
#include "hemiola/config/flags.h"
#include "hemiola/control/private_folder.h"
#include "hemiola/transfer/file_transfer.h"

namespace hemiola::runtime {

// On node 0: offers the run in `flags` for as long as it lives.
class RunOffer {
 public:
  explicit RunOffer(const Flags& flags);
  ~RunOffer() { withdraw(); }
  RunOffer(const RunOffer&) = delete;
  RunOffer& operator=(const RunOffer&) = delete;

  // Call it once training has begun. Downloads in progress continue. Thread-safe.
  void withdraw() const;

  // Resolves the offered files, and leaves all other names to `others`.
  PathResolver with_run_files(PathResolver others) const;

 private:
  const std::string run_folder_, resumed_;  // the paths of the run's folder and of the checkpoint
};

struct RemoteRun {
  // The path of a downloaded checkpoint is that of the local copy.
  Flags flags;
  std::unique_ptr<PrivateFolder> downloads = nullptr;
};
// Asks the leader for its run, and downloads the checkpoint unless this node sees it. Once
// training has begun nothing is offered, and `flags` are returned unchanged.
RemoteRun ask_for_run(const EngineConfig& config, const Flags& flags, const CallRunner& run_call);

}  // namespace hemiola::runtime
