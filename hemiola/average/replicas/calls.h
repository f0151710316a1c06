// The requests (*calls*) that a worker makes to the state machine in its node's event loop that
// averages the workers' copies of the model (average/state_machine.h). The *scheme* is the method
// of averaging, such as local SGD or gossip, and an *exchange* is one act of averaging among some
// or all workers.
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

// The worker has finished a step. Completes when it may use its replica for the next step.
struct StepCall : AverageCall {
  StepCall() : AverageCall(AverageOp::step) {}
  uint64_t examples = 1;  // in: the training examples that it has processed since its last StepCall
  // Out: how many times exchanges with other workers changed this replica during the step.
  uint32_t delay = 0;
  // Out: the worker may process this many examples before it has to make the next StepCall.
  uint64_t examples_until_next_call = 0;
};

// The worker has no work left in this pass over the data, so nobody should wait for it. Completes
// when all workers of the job are idle and no message between them is in flight.
struct IdleCall : AverageCall {
  IdleCall() : AverageCall(AverageOp::idle) {}
};

// All workers of the job call this after a pass over the data. Completes when this node has the
// exact mean of all replicas in a separate vector (ReplicaSet::mean()); the replicas do not change.
// The scheme `merge` (schemes/merging.h) is an exception. Its nodes periodically combine their
// changes to some rows of the model's matrices, and this call makes them combine their changes to
// all rows, which does change the replicas.
//
// A replica is *borrowed* if it lies in arrays of the user's training code, on which the scheme
// works directly (replica.h). Such replicas are overwritten with their mean, and `reasons` is then
// the only result that is set. No worker may take a step until the calls of all workers have
// completed.
struct MeanCall : AverageCall {
  MeanCall() : AverageCall(AverageOp::mean) {}
  // In, for borrowed replicas: all workers' replicas are equal already, so they need not be sent.
  bool are_equal = false;
  // In, for borrowed replicas: whether this worker's replica counts in the mean. It is false for a
  // worker that has just joined. Only the first MeanCall after a change of the set of nodes may
  // leave a worker out.
  bool has_model = true;

  double distance2 = 0;      // out: |this worker's replica - mean|^2
  double norm2 = 0;          // out: |mean|^2
  uint64_t fingerprint = 0;  // out: hash of this worker's replica
  // Out, for the statistics at the end of training: how many exchanges on this node had each
  // outcome, such as "the partner was free" (it accepted a request to average) under gossip.
  std::map<std::string, uint64_t> reasons;
};

// For checkpoints, while all workers are idle: passes each variable of the averaging scheme's
// state, such as its momentum, to `fields`, which saves it. Saving must be complete before any
// worker continues, because the variables are passed by reference.
struct CheckpointCall : AverageCall {
  CheckpointCall() : AverageCall(AverageOp::checkpoint) {}
  StateFields* fields = nullptr;
};

}  // namespace hemiola
