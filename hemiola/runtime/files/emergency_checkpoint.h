// Saves the job's state when the job cannot continue and its nodes cannot agree on an ordinary
// checkpoint.
//
// That happens when nodes and the membership store (the service that records which nodes are in the
// job) are lost together: without the store, the surviving nodes are not allowed to continue as a
// smaller job, but between them they still have every row of the model's parameter tables, or a
// backup copy of it. Each writes what it has into a file of its own, and the first survivor in the
// job's list of nodes combines these files into a checkpoint. If every worker trains its own copy
// of the model, only that survivor writes a file, because all nodes have the result of the last
// averaging of all copies.
//
// The job may still recover, so the files are written in the background. If a node's rows take at
// most 64 MB, they are first copied in memory. Otherwise the tables are read in place, so writing
// them is cancelled if the job continues with a new set of nodes.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>

#include "hemiola/cluster/state_machine.h"
#include "hemiola/config/flags.h"
#include "hemiola/runtime/worker/generation.h"
#include "hemiola/storage/background.h"

namespace hemiola::runtime {

// Only the node's event loop calls these methods. The destructor waits until the files are written.
class EmergencyCheckpoints {
 public:
  // Starts to write this node's file. `generation` holds the node's tables and other state for one
  // *generation*, the time between two changes of the set of nodes (generation.h). `blocked` says
  // which nodes are lost and which work was finished, and `declared` has the tables that the
  // training code has declared. Success or failure is logged to `events`. REQUIRES: the job writes
  // checkpoints (generation.checkpoints is set).
  void write(BlockedJob blocked, const NodeGeneration& generation, const Declarations& declared,
             EventStream& events);
  // Cancels the writes that read tables in place, and returns when they have stopped reading. Call
  // it before a generation ends.
  void release_tables();

 private:
  // Lets release_tables() stop a background write and wait for it.
  struct TableUse {
    std::atomic<bool> cancelled;
    std::mutex mutex;  // held while the tables are read
  };

  // Shared by the writes that read this generation's tables in place.
  std::shared_ptr<TableUse> in_place_ = std::make_shared<TableUse>();
  Background writer_{0, 0};  // the thread that writes; the zeros say that it needs no buffers
};

// Under exact and local steps every program has the whole state, and saves it when the job has
// failed. Programs that share a folder take turns, and write only if they have come further than
// its newest checkpoint. Success or failure is logged.
void write_checkpoint_alone(const Checkpoints& checkpoints, const ResumeFlags& resumed,
                            const ProgressLog& log, const ProgramPosition& position,
                            const std::function<ProgramState()>& state, EventStream& events);

}  // namespace hemiola::runtime
