// The calls that a program makes to the state machine of exact steps on its node.
//
// A new process begins with FetchState. At each step and collective operation, a program calls
// Arrive, and again after each change of the membership. In a step it then repeats NextMicroBatch,
// ClaimMicroBatch and ReportMicroBatch until the step is committed.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "hemiola/core/state_machine.h"
#include "hemiola/steps/messages.h"
#include "hemiola/steps/state_transfer.h"

namespace hemiola::steps {

enum class Op : uint8_t { fetch_state, arrive, give_state, next, claim, report };

struct StepCall : Call {
  explicit StepCall(Op o) : Call(StateMachineId::steps), op(o) {}
  Op op;
};

// Waits until the node has the model. The result is the state that the program has to load, unless
// the job has started from the program's own initial values.
struct FetchState : StepCall {
  FetchState() : StepCall(Op::fetch_state) {}
  std::optional<Snapshot> snapshot;  // out
};

// Announces the program's position (meeting.h), and waits for what it is to do there. Unless that
// is to proceed, the program does it and repeats the call, which then only waits.
struct Arrive : StepCall {
  enum class Answer : uint8_t {
    proceed,
    give_state,  // with GiveState
    load_state,  // from `snapshot`
    committed,   // the program is in a step that the job has committed meanwhile
  };

  Arrive() : StepCall(Op::arrive) {}
  Arrival arrival;

  Answer answer = Answer::proceed;   // out
  std::optional<Snapshot> snapshot;  // out
};

// Completes when the nodes that need the state have received it.
struct GiveState : StepCall {
  GiveState() : StepCall(Op::give_state) {}
  std::vector<std::span<const std::byte>> parts;
  std::string note;
};

// Waits for a micro-batch of `step` to compute, or for the commit of that step.
struct NextMicroBatch : StepCall {
  NextMicroBatch() : StepCall(Op::next) {}
  uint64_t step = 0;
  std::optional<Assignment> assignment;  // out; nothing if the step is committed
};

// Asks whether to add a micro-batch that the program has computed. If the claim is accepted, the
// program calls NodeSteps::add() before its generation can end, and then ReportMicroBatch.
struct ClaimMicroBatch : StepCall {
  ClaimMicroBatch() : StepCall(Op::claim) {}
  Claim claim;  // in, and out
};

struct ReportMicroBatch : StepCall {
  ReportMicroBatch() : StepCall(Op::report) {}
  MicroBatchReport report;
};

}  // namespace hemiola::steps
