// The calls of a worker to the averaging state machine. The worker is blocked during each call, so
// the event loop may use its replica without a lock.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "hemiola/core/state_machine.h"

namespace hemiola {

class StateFields;

enum class AverageOp : uint8_t { step, idle, mean, checkpoint, lend };

struct AverageCall : Call {
  explicit AverageCall(AverageOp o) : Call(StateMachineId::average), op(o) {}
  AverageOp op;
};

// `count` values of a replica, from `first` on.
struct ValueRange {
  size_t first = 0, count = 0;
};

// The worker has finished a step. Completes when it may use its replica for the next step.
struct StepCall : AverageCall {
  StepCall() : AverageCall(AverageOp::step) {}
  uint64_t examples = 1;  // in: processed since the last StepCall
  // Out: how many times exchanges with other workers changed this replica during the step.
  uint32_t delay = 0;
  // Out: the worker may process this many examples before it has to make the next StepCall.
  uint64_t examples_until_next_call = 0;

  // The rest is for a model that is kept elsewhere (model_link.h).
  bool has_rows = true;             // in: the rows have the model's values
  bool needs_rows = false;          // out: the step does not count, and must be repeated with them
  bool has_changed_rows = false;    // out
  std::vector<ValueRange> updates;  // out: what is in these rows must be added to the model
};

// Lets the scheme use the rows while the worker computes, or ends that. Completes at once.
struct LendCall : AverageCall {
  explicit LendCall(bool begins) : AverageCall(AverageOp::lend), lends(begins) {}
  bool lends;
  std::vector<ValueRange> updates;  // out: as in StepCall
};

// The worker has no work left in this pass over the data, so nobody should wait for it. Completes
// when all workers of the job are idle and no message between them is in flight.
struct IdleCall : AverageCall {
  IdleCall() : AverageCall(AverageOp::idle) {}
  bool has_changed_rows = false;  // out
};

// All workers call this after a pass. Completes when ReplicaSet::mean() holds the exact mean. The
// replicas do not change, except under `merge`, where this call merges all rows.
//
// Borrowed replicas are overwritten with their mean, and `reasons` is the only result that is set.
// No worker may then take a step until the calls of all workers have completed.
struct MeanCall : AverageCall {
  MeanCall() : AverageCall(AverageOp::mean) {}
  // In, for borrowed replicas: all workers' replicas are equal already, so they need not be sent.
  bool are_equal = false;
  // In, for borrowed replicas: the outer momentum must be averaged too. That is allowed only in the
  // first MeanCall of a generation.
  bool momenta_differ = false;
  // In, for borrowed replicas: false leaves a worker that has just joined out of the mean. That is
  // allowed only in the first MeanCall of a generation.
  bool has_model = true;

  double distance2 = 0;      // out: |this worker's replica - mean|^2
  double norm2 = 0;          // out: |mean|^2
  uint64_t fingerprint = 0;  // out: hash of this worker's replica
  // Out: see Strategy::reasons().
  std::map<std::string, uint64_t> reasons;
};

// Passes the scheme's state to `fields` by reference, so all workers must stay idle until it has
// been saved.
struct CheckpointCall : AverageCall {
  CheckpointCall() : AverageCall(AverageOp::checkpoint) {}
  StateFields* fields = nullptr;
};

}  // namespace hemiola
