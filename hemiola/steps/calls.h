// The program's blocking calls to StepStateMachine, which fills in the fields marked "out".
//
// A new process first calls AwaitState. A program calls Arrive at each step and each collective
// operation, and again after a membership change. In an exact step it then repeats NextMicroBatch,
// ClaimMicroBatch and ReportMicroBatch until the commit. In a local step it calls only TakeShare.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "hemiola/core/conviction.h"
#include "hemiola/core/state_machine.h"
#include "hemiola/steps/messages.h"
#include "hemiola/table/store/row_targets.h"

namespace hemiola::steps {

enum class Op : uint8_t {
  await_state,
  arrive,
  offer_state,
  accept_state,
  next,
  claim,
  report,
  answer,
  take_share,
  read_rows
};

struct StepCall : Call {
  explicit StepCall(Op o) : Call(StateMachineId::steps), op(o) {}
  Op op;
};

// The engine's part of a program's state, before a step.
struct StepStart {
  OpenStep open;
  Bytes grid;  // RoundingGrid::state()
};

struct CommittedStep {
  StepOutcome outcome;
  StepStart next;
  // Of the result, if the node was late. It lasts until the program arrives at the next step.
  float* copy = nullptr;
};

// Waits until the node has the model, or is offered one.
struct AwaitState : StepCall {
  AwaitState() : StepCall(Op::await_state) {}
  bool knows_donors = false;        // then it waits only until the job is known to have the model
  std::optional<StateOffer> offer;  // out
  StepStart start;                  // out
};

// Announces the step or operation (arrival_barrier.h). Unless the answer is `proceed`, the program
// follows it and repeats the call, which does not announce it again.
struct Arrive : StepCall {
  enum class Answer : uint8_t {
    proceed,
    save_state,   // hold a snapshot, and call OfferState
    fetch_state,  // fetch the snapshot of `offer`, call AcceptState, and load it
    committed,    // the program is at a step that is already committed; call NextMicroBatch
  };

  Arrive() : StepCall(Op::arrive) {}
  Arrival arrival;

  Answer answer = Answer::proceed;      // out
  StateOffer offer;                     // out
  std::vector<Conviction> convictions;  // out: those since the last arrival
  std::optional<OtherBits> other_bits;  // out: likewise
  Proceed proceed;                      // out
};

// The node must hold the snapshot until its program proceeds.
struct OfferState : StepCall {
  explicit OfferState(uint64_t id) : StepCall(Op::offer_state), snapshot(id) {}
  uint64_t snapshot;
};

// From this call on the node has the model.
struct AcceptState : StepCall {
  AcceptState() : StepCall(Op::accept_state) {}
};

// Waits for a micro-batch of `step` to compute, or for the commit of that step.
struct NextMicroBatch : StepCall {
  NextMicroBatch() : StepCall(Op::next) {}
  uint64_t step = 0;
  // Out: either the single micro-batch to compute, or the commit.
  std::optional<Assignment> assignment;
  std::shared_ptr<const CommittedStep> committed;
  bool is_next_committed = false;  // out: so the program need not hash its model for that step
  bool is_audit = false;           // out: AnswerAudit follows instead of a claim
  bool only_if_leased = false;     // then it does not wait, and may return nothing
};

// It has no effect if the request came in an earlier generation.
struct AnswerAudit : StepCall {
  AnswerAudit() : StepCall(Op::answer) {}
  AuditAnswer answer;  // the state machine adds what it knows of earlier audits
};

// If the claim is accepted, the program calls NodeSteps::add() and then ReportMicroBatch. It must
// make no other call before add(), because during a call the membership may change, and the node's
// status would then omit this micro-batch.
struct ClaimMicroBatch : StepCall {
  ClaimMicroBatch() : StepCall(Op::claim) {}
  Claim claim;  // in: the step and the micro-batch; out: whether it is accepted
  // The device may still be computing. Unless the micro-batch is leased, the call has no effect.
  bool only_if_leased = false;
};

struct ReportMicroBatch : StepCall {
  ReportMicroBatch() : StepCall(Op::report) {}
};

// Reads rows as they are at the start of `step`. If the job is past that step, so that nothing
// which the program computes can count, they get their initial values.
struct ReadRows : StepCall {
  struct Part {
    TableId table;
    std::span<const Key> keys;
    table::RowTargets rows;  // without `positions`
  };

  ReadRows() : StepCall(Op::read_rows) {}
  uint64_t step = 0;
  std::vector<Part> parts;
};

// Waits until the leader has decided this node's share of a local step.
struct TakeShare : StepCall {
  TakeShare() : StepCall(Op::take_share) {}
  LocalStepBegun begun;

  // Out: the shares of this step and of the next one. The latter is empty if it is not known yet.
  Share share, next_share;
  // Out: all programs pause after this step.
  bool pause_follows = false;
};

}  // namespace hemiola::steps
