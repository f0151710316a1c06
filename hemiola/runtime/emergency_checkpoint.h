// Saves the job's state when it cannot continue and no ordinary checkpoint can be agreed on.
//
// That happens when nodes and the membership store (the service that records which nodes are in the
// job) are lost together: the surviving nodes may not form a new membership, but between them they
// still have every row of the model's parameter tables, or its backup. Each writes what it has into
// a file of its own, and the one with the lowest rank combines these files into a checkpoint.
//
// The job may still recover, so the files are written in the background. Small tables are copied
// for that. Large ones are read in place, and their file is abandoned if the job continues.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>

#include "hemiola/cluster/state_machine.h"
#include "hemiola/runtime/generation.h"
#include "hemiola/storage/background.h"

namespace hemiola::runtime {

// The node's event loop makes all calls. The destructor waits for the files.
class EmergencyCheckpoints {
 public:
  // `generation` is the node's state under its last membership (generation.h). `blocked` describes
  // why the job cannot continue, and `declared` has the tables that the training code has declared.
  // REQUIRES: generation.checkpoints is set.
  void write(BlockedJob blocked, const NodeGeneration& generation, const Declarations& declared,
             EventStream& events);
  // Returns when the tables are no longer read. Call it before a generation ends.
  void release_tables();

 private:
  struct TableUse {
    std::atomic<bool> cancelled;
    std::mutex mutex;  // held while the tables are read
  };

  // Shared by the writes that read this generation's tables in place.
  std::shared_ptr<TableUse> in_place_ = std::make_shared<TableUse>();
  Background writer_{0, 0};
};

}  // namespace hemiola::runtime
