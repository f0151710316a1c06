// The blocking calls that the user's training loop (the *program*) makes to the state machine that
// runs *exact steps* on its node (state_machine.h). An exact step is a synchronous training step
// whose result does not depend on which nodes compute it. Its batch is cut into micro-batches,
// which the nodes take on demand. Each call is a struct. The state machine fills in the fields that
// are marked "out", and the program sets the others.
//
// A new process first calls FetchState. At each step and each collective operation (such as a
// barrier), a program calls Arrive, and again after each change of the set of nodes. In a step it
// then repeats NextMicroBatch, ClaimMicroBatch and ReportMicroBatch until the step is *committed*,
// which means that every node has the summed gradient. In a *local step*, each node instead trains
// its own copy of the model on its *share*, a range of the micro-batches, and the program calls
// only TakeShare.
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

// Identifies the type of a call. There is one value for each struct below, in the same order.
enum class Op : uint8_t { fetch_state, arrive, give_state, next, claim, report, take_share };

struct StepCall : Call {
  explicit StepCall(Op o) : Call(StateMachineId::steps), op(o) {}
  Op op;
};

// Waits until the node has the model, which a node that joins receives from another. The result is
// the state that the program has to load (a Snapshot), or nullopt if the job has started from the
// program's own initial values.
struct FetchState : StepCall {
  FetchState() : StepCall(Op::fetch_state) {}
  std::optional<Snapshot> snapshot;  // out
};

// Tells the leader (the node that coordinates the job) how many steps and collective operations the
// program has completed (meeting.h), and waits for an instruction. If that is not `proceed`, the
// program follows it and repeats the call to get the next one. Repeating the call for this reason
// does not send the numbers again.
struct Arrive : StepCall {
  enum class Answer : uint8_t {
    proceed,
    give_state,  // send the program's state to other nodes, by calling GiveState
    load_state,  // load the state in `snapshot`
    committed,   // the program is at a step that is already committed
  };

  Arrive() : StepCall(Op::arrive) {}
  Arrival arrival;  // has the numbers of completed steps and operations

  Answer answer = Answer::proceed;   // out
  std::optional<Snapshot> snapshot;  // out
};

// Sends the program's saved state (its model and optimiser) to the nodes that need it, and
// completes when they have received it.
struct GiveState : StepCall {
  GiveState() : StepCall(Op::give_state) {}
  // The bytes of the state, in consecutive pieces.
  std::vector<std::span<const std::byte>> parts;
  std::string note;  // encodes the point in the training loop at which the state was saved
};

// Waits for a micro-batch of `step` to compute, or for the commit of that step.
struct NextMicroBatch : StepCall {
  NextMicroBatch() : StepCall(Op::next) {}
  uint64_t step = 0;
  // Out: the single micro-batch to compute, or nothing if the step is committed.
  std::optional<Assignment> assignment;
};

// Asks whether to add a micro-batch that the program has computed to this node's sum of gradients,
// because another node may have computed the same one sooner. If the claim is accepted, the program
// adds the gradient with NodeSteps::add() and then calls ReportMicroBatch. The program makes no
// other call between the claim and add(). During a call its node may process a change of the set of
// nodes, and would then omit this micro-batch when it tells the leader which ones it has added.
struct ClaimMicroBatch : StepCall {
  ClaimMicroBatch() : StepCall(Op::claim) {}
  Claim claim;  // in: the step and the micro-batch; out: whether it is accepted
};

// Reports that a micro-batch has been added to the sum, with its number of examples and values such
// as its loss.
struct ReportMicroBatch : StepCall {
  ReportMicroBatch() : StepCall(Op::report) {}
  MicroBatchReport report;
};

// Reports that the program has come to a local step, and waits until the leader has decided this
// node's share of it.
struct TakeShare : StepCall {
  TakeShare() : StepCall(Op::take_share) {}
  LocalStepBegun begun;  // has the step's number, and how many micro-batches it has

  // Out: the shares of this step and of the next one. The latter is empty if it is not known yet.
  Share share, next_share;
  // Out: after this step, all programs pause, to average their models and perhaps to write a
  // checkpoint or to stop.
  bool pause_follows = false;
};

}  // namespace hemiola::steps
