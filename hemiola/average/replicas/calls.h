// The calls of a worker to the average machine. It waits in each, so the loop may use its replica.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "hemiola/core/state_machine.h"

namespace hemiola {

class StateFields;

enum class AverageOp : uint8_t { step, rest, mean, keep };

struct AverageCall : Call {
  explicit AverageCall(AverageOp o) : Call(StateMachineId::average), op(o) {}
  AverageOp op;
};

// The worker has ended a step. Done when it may start the next one, from what is in its replica.
struct StepCall : AverageCall {
  StepCall() : AverageCall(AverageOp::step) {}
  uint64_t examples = 1;  // in
  // Out: how often others changed the worker's values during the step.
  uint32_t delay = 0;
  uint64_t may_skip = 0;  // out: examples for which short steps need not call
};

// The worker has no work left in this pass over the data; nobody waits for it. Done when all
// workers of the job rest and nothing is in flight between them.
struct RestCall : AverageCall {
  RestCall() : AverageCall(AverageOp::rest) {}
};

// All workers of the job call it while they rest. Done when the exact mean of all replicas is in
// ReplicaSet::mean() on every node. Replicas do not change.
// Nodes that merge do so once more instead, for all rows.
struct MeanCall : AverageCall {
  MeanCall() : AverageCall(AverageOp::mean) {}
  double distance2 = 0;      // out: |this worker's replica - mean|^2
  double norm2 = 0;          // out: |mean|^2
  uint64_t fingerprint = 0;  // out: hash of this worker's replica
  // Out: why rounds on this node have ended so far, as reason in words and count.
  std::map<std::string, uint64_t> reasons;
};

// While all workers rest: gives `fields` what the strategy keeps, to be read before any goes on.
struct KeepCall : AverageCall {
  KeepCall() : AverageCall(AverageOp::keep) {}
  StateFields* fields = nullptr;
};

}  // namespace hemiola
