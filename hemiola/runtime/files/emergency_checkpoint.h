// Saves the job's state when its nodes cannot agree on an ordinary checkpoint.
//
// If nodes and the membership store are lost together, the survivors may not continue, but between
// them they still have every row. Each writes a file, and the first survivor combines the files.
// Under averaging it writes alone, because all nodes have the last mean.
//
// The job may still recover, so the files are written in the background. Up to 64 MB of rows are
// copied first. Larger tables are read in place, and a new generation cancels the write.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <thread>

#include "hemiola/cluster/state_machine.h"
#include "hemiola/config/flags.h"
#include "hemiola/runtime/files/checkpoint_writer.h"
#include "hemiola/runtime/position/last_boundary.h"

namespace hemiola::runtime {

// Only the node's event loop calls these methods. The destructor waits until the files are written.
class EmergencyCheckpoints {
 public:
  // Starts to write this node's file, and logs the outcome.
  void write(BlockedJob blocked, const LastBoundary::Copy& boundary,
             const NodeGeneration& generation, const Declarations& declared, EventStream& events);
  // Cancels the writes that read tables in place, and returns when they have stopped reading. Call
  // it before a generation ends.
  void release_tables();

 private:
  struct TableUse {
    std::atomic<bool> cancelled;
    std::mutex mutex;  // held while the tables are read
  };

  // Shared by the writes that read this generation's tables in place.
  std::shared_ptr<TableUse> in_place_ = std::make_shared<TableUse>();
  std::jthread writer_;  // of the latest write, which first waits for the one before
};

// Under exact and local steps every program has the whole state, and saves it when the job has
// failed. Programs that share a folder take turns, and write only if they have come further than
// its newest checkpoint. Success or failure is logged.
void write_emergency_checkpoint(const Checkpoints& checkpoints, const ResumeFlags& resumed,
                                CheckpointWriter& writer, uint64_t steps, EventStream& events);
// Likewise after a dispute, but into a folder of its own, where only a resume that names it looks.
void write_doubtful_checkpoint(const Checkpoints& checkpoints, const Member& self,
                               CheckpointWriter& writer, uint64_t steps, EventStream& events);

}  // namespace hemiola::runtime
