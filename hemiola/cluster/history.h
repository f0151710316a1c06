// What a job has gone through: nodes that came and went, the pauses that this caused, and what
// became of rows and work. It is part of the agenda, so that the next leader knows it.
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
    uint32_t changes = 0;  // of the view, after the job began
    uint32_t lost = 0;     // nodes: killed, silent, or cut off
    uint32_t left = 0;     // nodes that handed over first
    uint32_t joined = 0;   // lost nodes that came again count too
    double paused = 0;     // seconds without work, counted from when each view was in force
    double longest_pause = 0;
    // In hand when a view ended, so dealt again. Those of a lost leader are not known.
    uint64_t blocks_again = 0;
    RowsRecovered rows;
  };
  const Counts& counts() const { return counts_; }
  // True on a node that has not worked and has not heard of one that has.
  bool empty() const { return at_work_.empty(); }

  // The nodes of the view begin to work. The other arguments count only if nodes worked before.
  void begun(const Membership& membership, double paused, uint64_t blocks_again,
             const RowsRecovered& rows);

  // What had become of rows before the job was resumed.
  void resume_with(const RowsRecovered& rows) { counts_.rows = rows; }

  // How long the job had run when it was resumed, by the clock of its passes. In a checkpoint
  // within an epoch: when that was taken.
  Duration resumed_at;

  // Takes over what another node knows, if that is later.
  void merge(const History& other);

  void encode(Writer& out) const;
  // Check `in` afterwards.
  static History decode(Reader& in);

 private:
  struct Process {
    NodeId node;
    uint32_t padding = 0;
    uint64_t instance = 0;
  };

  std::vector<Process> at_work_;
  Counts counts_;
};

}  // namespace hemiola
