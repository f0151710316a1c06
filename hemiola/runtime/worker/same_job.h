// Run::require_same(). The leader compares the fingerprints that are declared when it admits a node
// (cluster/coordinator.h). Later ones are compared here, in a collective operation. A node that
// differs from the leader there is left out if it is new or outvoted, and otherwise the job fails.
//
// The job's fingerprints are kept like the results of sums, so a process on its way can compare
// them too. One that joins, or that the launcher restarts, must have the same. One that a user
// resumes must have the same weights; of other examples it only warns, and replaces them.
#pragma once

#include "hemiola/core/fingerprints.h"
#include "hemiola/runtime/loops/boundaries.h"
#include "hemiola/runtime/node/node_setup.h"

namespace hemiola::runtime {

class SameJob {
 public:
  SameJob(const NodeSetup& setup, Declarations& declared, WorkerSlot& slot,
          PositionTracker& position, Operations& operations, Boundaries& boundaries)
      : setup_(setup),
        declared_(declared),
        slot_(slot),
        position_(position),
        operations_(operations),
        boundaries_(boundaries) {}

  void require(const Fingerprints& own);
  void start();  // after Boundaries::start()

 private:
  void compare_with_leader(const Fingerprints& own);
  void compare_with_target(const Fingerprints& own);
  void compare_with_earlier_epochs(const Fingerprints& own);
  // Empty if there is none, or if it only causes a warning.
  std::string difference(const WorkerGeneration& generation, const Fingerprints& own,
                         const Fingerprints& reference, const std::string& whose);

  const NodeSetup& setup_;
  Declarations& declared_;
  WorkerSlot& slot_;
  PositionTracker& position_;
  Operations& operations_;
  Boundaries& boundaries_;
  std::vector<Fingerprints> unchecked_;  // by the other processes that resume
  bool has_compared_ = false, has_warned_ = false;
};

}  // namespace hemiola::runtime
