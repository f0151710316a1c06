// Fetches a node's sum from its device into its accumulator, before the all-reduce.
//
// A download cannot be cancelled. One from an earlier generation may lack micro-batches, so it is
// awaited and then made again. The device is polled, because it cannot wake the event loop.
#pragma once

#include "hemiola/core/state_machine.h"
#include "hemiola/steps/node_steps.h"

namespace hemiola::steps {

class SumDownload {
 public:
  static constexpr uint64_t kTimerTag = 0x100;

  explicit SumDownload(NodeSteps& steps) : steps_(steps) { steps.waits_for_device = false; }

  void begin(Instant now, Outbox& out);
  // Returns true once, when the sum has arrived.
  bool on_timer(Instant now, Outbox& out);

 private:
  enum class Phase : uint8_t { idle, awaiting_earlier, downloading };

  NodeSteps& steps_;
  Phase phase_ = Phase::idle;
  Instant began_;
};

}  // namespace hemiola::steps
