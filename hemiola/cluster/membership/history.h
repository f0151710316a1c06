// Counts a job's membership changes, the pauses that they caused, and what had to be recovered. It
// is part of the progress log, so that it survives the failure of the leader.
#pragma once

#include <cstdint>
#include <vector>

#include "hemiola/core/membership.h"
#include "hemiola/core/state_machine.h"
#include "hemiola/core/wire.h"

namespace hemiola {

class History {
 public:
  // Totals for the whole job.
  struct Counts {
    // Rebalancing counts too. Several changes with no work between them count as one.
    uint32_t changes = 0;
    uint32_t lost = 0;    // nodes that failed, stopped answering or became unreachable
    uint32_t left = 0;    // nodes that left gracefully
    uint32_t joined = 0;  // including failed nodes that were restarted
    double paused = 0;    // seconds from each new membership to the start of work under it
    double longest_pause = 0;
    // If the leader has failed, only the blocks of the surviving nodes are counted.
    uint64_t blocks_reassigned = 0;
    RowsRecovered rows;
  };
  const Counts& counts() const { return counts_; }
  // True until this node has begun to work, or has adopted the history of a node that has.
  bool empty() const { return working_.empty(); }

  // Records that work begins under `membership`. The other arguments are added to the Counts,
  // except in the first call.
  void begun(const Membership& membership, double paused, uint64_t blocks_reassigned,
             const RowsRecovered& rows);

  void add_departures_before_work(uint32_t lost, uint32_t left);

  // Records that rows may have lost updates during `pass`.
  void record_lost_rows(uint32_t pass) { first_pass_after_loss_ = pass + 1; }
  // Whether rows have lost updates during `pass` or a later one. Losses before the job resumed from
  // a checkpoint do not count.
  bool has_lost_rows_since(uint32_t pass) const { return pass < first_pass_after_loss_; }

  // Sets the counts of the rows that were recovered before the job resumed from a checkpoint.
  void resume_with(const RowsRecovered& rows) { counts_.rows = rows; }

  // How long the job had already run, since its very first start, when it resumed from a
  // checkpoint. In the History that is saved with a checkpoint in the middle of a pass over the
  // data, it is the job's running time at that checkpoint.
  Duration resumed_at;

  // Adopts another node's history if it counts more changes. An empty() history also adopts one
  // that has a later `resumed_at`, is not empty, or counts more lost rows.
  void merge(const History& other);

  void encode(Writer& out) const;
  // The caller must check afterwards whether `in` has reported a read error.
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
  uint32_t first_pass_after_loss_ = 0;  // 0 if no rows have lost updates
};

}  // namespace hemiola
