// Counts the changes of a job's membership (its set of nodes), the pauses that they caused, and the
// rows of parameters and the work that had to be recovered. It is part of the record of finished
// work (progress_log.h), of which every node has a copy, so that it survives the failure of the
// node that counts.
#pragma once

#include <cstdint>
#include <vector>

#include "hemiola/core/membership.h"
#include "hemiola/core/state_machine.h"
#include "hemiola/core/wire.h"

namespace hemiola {

class History {
 public:
  // Over all nodes.
  struct Counts {
    uint32_t changes = 0;  // since the first nodes met; includes mere rebalancing
    uint32_t lost = 0;     // nodes: killed, silent, or cut off
    uint32_t left = 0;     // nodes that left gracefully
    uint32_t joined = 0;   // including failed nodes that were restarted
    double paused = 0;     // seconds from each new membership to the start of work under it
    double longest_pause = 0;
    // Blocks (parts of the training data) that were unfinished when a membership ended, and were
    // assigned again. Those of a failed leader, the node that assigns them, are not known.
    uint64_t blocks_again = 0;
    RowsRecovered rows;
  };
  const Counts& counts() const { return counts_; }
  // True on a node that has not worked and has not heard of one that has.
  bool empty() const { return working_.empty(); }

  // Records that the members begin to work. The other arguments are ignored the first time.
  void begun(const Membership& membership, double paused, uint64_t blocks_again,
             const RowsRecovered& rows);

  // Records the nodes that were members when all had met, but failed or left before the work first
  // began.
  void went_before_work(uint32_t lost, uint32_t left);

  // Sets the counts of the rows that were recovered before the job resumed from a checkpoint.
  void resume_with(const RowsRecovered& rows) { counts_.rows = rows; }

  // How long the job had run when it was resumed, counted like PassTotals::ended from the beginning
  // of the job. A checkpoint that is taken within a pass over the data stores its own time here.
  Duration resumed_at;

  // Adopts another node's history if it is more recent.
  void merge(const History& other);

  void encode(Writer& out) const;
  // The caller must check afterwards whether `in` has failed.
  static History decode(Reader& in);

 private:
  struct Process {
    NodeId node;
    uint32_t padding = 0;
    uint64_t instance = 0;
  };

  // The members when work last began. An `instance` tells a restarted process from its predecessor.
  std::vector<Process> working_;
  Counts counts_;
};

}  // namespace hemiola
