// The blocking calls that the user's training loop (the *program*) makes to the state machine of
// exact steps on its node. These are synchronous steps whose batch is cut into micro-batches, which
// the nodes take on demand (state_machine.h).
//
// A new process begins with FetchState. At each step and collective operation, a program calls
// Arrive, and again after each change of the set of nodes. In a step it then repeats
// NextMicroBatch, ClaimMicroBatch and ReportMicroBatch until the step is *committed*, which means
// that every node has its result. In a local step it calls only TakeShare.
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

enum class Op : uint8_t { fetch_state, arrive, give_state, next, claim, report, take_share };

struct StepCall : Call {
  explicit StepCall(Op o) : Call(StateMachineId::steps), op(o) {}
  Op op;
};

// Waits until the node has the model. The result is the state that the program has to load, or
// nullopt if the job has started from the program's own initial values.
struct FetchState : StepCall {
  FetchState() : StepCall(Op::fetch_state) {}
  std::optional<Snapshot> snapshot;  // out
};

// Announces how many steps and operations the program has completed (meeting.h), and waits for an
// instruction. If that is not `proceed`, the program follows it and repeats the call, which then
// only waits.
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

// Sends the program's saved state (its model and optimiser) to the nodes that need it, and
// completes when they have received it.
struct GiveState : StepCall {
  GiveState() : StepCall(Op::give_state) {}
  // The bytes of the state, in consecutive pieces.
  std::vector<std::span<const std::byte>> parts;
  std::string note;
};

// Waits for a micro-batch of `step` to compute, or for the commit of that step.
struct NextMicroBatch : StepCall {
  NextMicroBatch() : StepCall(Op::next) {}
  uint64_t step = 0;
  // Out: a single micro-batch, or nothing if the step is committed.
  std::optional<Assignment> assignment;
};

// Asks whether to add a micro-batch that the program has computed to this node's sum; another node
// may have been faster. If the claim is accepted, the program calls NodeSteps::add(), which adds
// the gradient, before the set of nodes can change. It then calls ReportMicroBatch.
struct ClaimMicroBatch : StepCall {
  ClaimMicroBatch() : StepCall(Op::claim) {}
  Claim claim;  // in, and out
};

struct ReportMicroBatch : StepCall {
  ReportMicroBatch() : StepCall(Op::report) {}
  MicroBatchReport report;
};

// Reports that the program has come to a local step, and waits until that step is planned.
struct TakeShare : StepCall {
  TakeShare() : StepCall(Op::take_share) {}
  LocalStepBegun begun;

  Share share, next_share;     // out: of this step, and as far as it is known of the next one
  bool pause_follows = false;  // out
};

}  // namespace hemiola::steps
