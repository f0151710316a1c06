// One node's state in the protocol for *exact steps*, which are synchronous training steps whose
// result does not depend on the number of nodes or on failures. This state outlives changes of the
// set of nodes, whereas the protocol's state machine (state_machine.h) is created anew after each
// change.
//
// The *program* is the user's training loop. The *open* step is the current one, and a step is
// *committed* when every node has its *result*, the sum or weighted mean of the gradients of all
// micro-batches. The *leader* is the node that coordinates the job.
//
// Thread safety: NodeSteps belongs to the thread of the node's event loop. The program's thread
// uses it in three cases, which need no lock, because the protocol keeps the event loop from
// touching the same data meanwhile:
//
// - The program calls add() after it has got permission to add a micro-batch (Claim in messages.h),
//   and before the program reports the micro-batch as added.
// - The program uses the result after the commit of a step, until it asks to begin the next step.
// - The program reads `open` when it saves its state for another node or for a checkpoint.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "hemiola/steps/accumulator.h"
#include "hemiola/steps/messages.h"
#include "hemiola/steps/options.h"
#include "hemiola/steps/state_transfer.h"

namespace hemiola::steps {

struct NodeSteps {
  explicit NodeSteps(Options its_options) : options(std::move(its_options)), accumulator(options) {
    open.ranges.resize(options.tensors.size());
  }
  NodeSteps(const NodeSteps&) = delete;

  // Adds the gradients of micro-batch number `index` to the accumulator. The open step has
  // `micro_batches` of them in all. `what` has the gradients, the number of examples, `values` to
  // be averaged, such as the loss, and the micro-batch's weight in the step's weighted means. A
  // negative weight stands for the number of examples. Returns a description of the micro-batch for
  // the leader.
  const MicroBatchReport& add(uint32_t index, uint32_t micro_batches, const Contribution& what) {
    const double weight = what.weight < 0 ? static_cast<double>(what.examples) : what.weight;
    return added.emplace_back(index, what.examples, weight, what.values,
                              accumulator.add(what.tensors, weight, open.ranges, micro_batches));
  }

  const Options options;    // the protocol's settings, which are equal on all nodes
  Accumulator accumulator;  // sums the gradients

  // The program has an up-to-date copy of the model, or will get it from `snapshot`.
  bool has_model = false;
  // A program's state (model and optimiser) from another node or from a checkpoint, until the
  // program loads it.
  std::optional<Snapshot> snapshot;

  // The open step's number and, for each tensor, the scale of the fixed-point numbers in which its
  // gradients are summed.
  OpenStep open;
  std::vector<MicroBatchReport> added;  // the micro-batches of the open step in the accumulator
  // Set while the accumulator has the whole result of the open step, which is not committed yet. A
  // StepOutcome has a step's totals other than the gradients, such as its mean loss.
  std::optional<StepOutcome> uncommitted;
  StepOutcome committed;  // of the step before the open one

  // The remaining members are for *local steps*, in which each node trains its own copy of the
  // model and does not wait for the others (local_planner.h). Of the members above, such steps need
  // only the program's state (`has_model` and `snapshot`).
  LocalPlanning planning;  // up to which step the leader has divided the micro-batches among nodes
  // The micro-batches that this node is to train on, by step, from the program's current step on.
  std::map<uint64_t, Share> shares;
};

}  // namespace hemiola::steps
