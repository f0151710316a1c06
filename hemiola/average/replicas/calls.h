// The calls that a worker makes to the averaging state machine (average/state_machine.h).
//
// The worker is blocked during each call, so the event loop may use its replica (its copy of the
// model) without a lock. Fields marked "in" are arguments, and those marked "out" are results.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "hemiola/core/state_machine.h"

namespace hemiola {

class StateFields;

enum class AverageOp : uint8_t { step, idle, mean, checkpoint };

struct AverageCall : Call {
  explicit AverageCall(AverageOp o) : Call(StateMachineId::average), op(o) {}
  AverageOp op;
};

// The worker has finished a step. Completes when it may start the next one from its replica.
struct StepCall : AverageCall {
  StepCall() : AverageCall(AverageOp::step) {}
  uint64_t examples = 1;  // in
  // Out: how often exchanges with other workers changed this replica during the step.
  uint32_t delay = 0;
  // Out: the worker may process this many examples before it has to make the next StepCall.
  uint64_t may_skip = 0;
};

// The worker has no work left in this pass over the data, so nobody should wait for it. Completes
// when all workers of the job are idle and no message between them is in flight.
struct IdleCall : AverageCall {
  IdleCall() : AverageCall(AverageOp::idle) {}
};

// Posted by all workers of the job after a pass. Completes when the exact mean of all replicas is
// in ReplicaSet::mean() on every node; the replicas do not change. Under the scheme `merge`
// (schemes/merging.h), the nodes instead combine their changes to all rows once more.
//
// Borrowed replicas (replica.h) are replaced by their mean, and the call has no other result than
// `reasons`. No worker may take a step until the calls of all workers have completed.
struct MeanCall : AverageCall {
  MeanCall() : AverageCall(AverageOp::mean) {}
  // In, for borrowed replicas: whether those of all workers are equal already, so that they need
  // not be sent, and whether this worker's counts. That of a worker that has just joined does not.
  // Only the first mean after a change of the set of nodes may leave a worker out.
  bool are_equal = false;
  bool has_model = true;

  double distance2 = 0;      // out: |this worker's replica - mean|^2
  double norm2 = 0;          // out: |mean|^2
  uint64_t fingerprint = 0;  // out: hash of this worker's replica
  // Out, for the summary: how many exchanges on this node have ended for each reason, such as "the
  // partner was free".
  std::map<std::string, uint64_t> reasons;
};

// For checkpoints, while all workers are idle: lists the state of the averaging scheme, such as its
// momentum, in `fields`. The fields must be read before any worker continues.
struct CheckpointCall : AverageCall {
  CheckpointCall() : AverageCall(AverageOp::checkpoint) {}
  StateFields* fields = nullptr;
};

}  // namespace hemiola
