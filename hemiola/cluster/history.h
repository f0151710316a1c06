// Counts the changes of a job's membership (its set of nodes), the pauses that they caused, and the
// rows of parameters and the work that had to be recovered. A History is part of the job's log of
// finished work (progress_log.h). Every node has a copy of that log, so that it survives the
// failure of the *leader*, the node that coordinates the job and does the counting.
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
    // Changes of the membership since the initial nodes first connected. This includes those that
    // keep the same nodes and only redistribute the rows among them. Several changes with no work
    // between them count as one.
    uint32_t changes = 0;
    uint32_t lost = 0;    // nodes that failed, stopped answering or became unreachable
    uint32_t left = 0;    // nodes that left gracefully
    uint32_t joined = 0;  // including failed nodes that were restarted
    double paused = 0;    // seconds from each new membership to the start of work under it
    double longest_pause = 0;
    // Blocks (parts of the training data) that were unfinished when a membership ended, and were
    // assigned again. If the leader has failed, only the blocks of the surviving nodes are counted.
    uint64_t blocks_reassigned = 0;
    // How many rows of failed nodes were restored from backups or from a checkpoint, or were reset
    // to their initial values.
    RowsRecovered rows;
  };
  const Counts& counts() const { return counts_; }
  // True until this node has begun to work, or has adopted the history of a node that has.
  bool empty() const { return working_.empty(); }

  // Records that the nodes of `membership` begin to work, that is, start or resume training. The
  // other arguments are added to the Counts of the same names, except in the first call, which
  // ignores them.
  void begun(const Membership& membership, double paused, uint64_t blocks_reassigned,
             const RowsRecovered& rows);

  // Records the nodes that were members when the initial nodes had all connected, but failed or
  // left before the work first began.
  void add_departures_before_work(uint32_t lost, uint32_t left);

  // Records that rows may have lost updates (see merge()) during `pass`. Passes are the numbered
  // loops over the data and other operations that all workers perform together (progress_log.h).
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

  // Adopts another node's history if it counts more changes of the membership. If this history is
  // empty(), it also adopts one that has a later `resumed_at`, is not empty, or counts more rows
  // that may have lost updates. These are the rows that were reset, or restored from a checkpoint
  // or from a backup that may have been out of date.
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
