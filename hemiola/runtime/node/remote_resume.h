// Lets a node fetch the checkpoint to resume from, if it is not on its disk.
#pragma once

#include <memory>

#include "hemiola/config/engine_config.h"
#include "hemiola/config/flags.h"
#include "hemiola/control/private_folder.h"
#include "hemiola/core/worker_port.h"
#include "hemiola/transfer/snapshot.h"

namespace hemiola::runtime {

inline constexpr const char* kResumedSnapshot = "resumed";

// What the founder holds: its ResumeFlags as the note, and the files of any checkpoint.
Snapshot snapshot_to_resume(const Flags& flags);

struct RemoteRun {
  // The path of a downloaded checkpoint is that of the local copy.
  Flags flags;
  std::unique_ptr<PrivateFolder> downloads = nullptr;
  std::string refusal = {};  // why the founder, if it is not lost, has sent no checkpoint
};
// Asks the founder for its run, and fetches the checkpoint unless this node sees it, if possible
// from a nearer one of the nodes that have `started`. Without a founder, `flags` stay unchanged.
RemoteRun fetch_run(const EngineConfig& config, const Flags& flags, std::vector<Member> started,
                    WorkerPort& port, const std::string& downloads = "runs/.packed/received");

}  // namespace hemiola::runtime
