// Keeps a NaN or an overflow out of a step unless another node gets it too. It runs on the leader.
//
// If the micro-batch is clean there, the sender discards its whole sum and gets no more work in
// this step. That leaves the model undamaged, so there is no hurry to convict it: the value must
// be NaN or infinite, and the sender must get it a second time, and do so in three steps that are
// close together.
//
// Micro-batches that were computed at once are checked one by one.
//
// Under a loss scaler, rounding can decide whether a value overflows. So an overflow that the
// sender repeats counts, and lowers the scale. It is a fault only if that does not help, while a
// witness of the same rounding class has no overflow.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>

#include "hemiola/steps/arrival_barrier.h"
#include "hemiola/steps/messages.h"
#include "hemiola/steps/scheduler.h"

namespace hemiola::steps {

struct SentReport : MicroBatchReport {
  NodeId sender;

  bool is_in_earlier_one() const { return of.count == 0; }  // with which it was computed at once
};

class SecondOpinions {
 public:
  // Both must outlive this.
  SecondOpinions(Jury& jury, const ArrivalBarrier& barrier) : jury_(jury), barrier_(barrier) {}

  // Returns whether the reports of the whole step can be believed. If not, call it again after
  // each answer, and when a suspect has discarded its sum.
  bool confirm(const OpenStep& open, const std::map<uint32_t, SentReport>& reports,
               const MicroBatchScheduler& speeds, Outbox& out);
  void on_answer(NodeId node, AuditAnswer answer, Outbox& out);
  void on_sum_discarded() { doubt_.reset(); }
  void end_step() { suspects_.clear(); }

  bool is_suspect(NodeId node) const { return suspects_.contains(node); }

 private:
  struct Doubt {
    uint64_t step = 0;
    MicroBatches of;
    uint32_t index = 0;  // the one of them that is computed again
    size_t tensor = 0;
    Exponent reported = 0;
    NodeId sender, witness;
    std::optional<ResultDigest> of_witness = {};
    bool is_dispelled = false;

    bool is_shared_by(const AuditAnswer& answer) const;
  };
  struct Strikes {
    uint32_t count = 0;
    uint64_t last_step = 0;
  };

  std::optional<NodeId> witness_for(NodeId sender, const MicroBatchScheduler& speeds) const;
  uint32_t add_strike(const Doubt& doubt, uint64_t steps_between);  // returns their number
  void judge_sender(const AuditAnswer& again, Outbox& out);

  Jury& jury_;
  const ArrivalBarrier& barrier_;
  std::optional<Doubt> doubt_;
  std::set<NodeId> suspects_;                               // in the open step
  std::map<std::pair<uint64_t, NodeId>, Strikes> strikes_;  // by machine
};

}  // namespace hemiola::steps
