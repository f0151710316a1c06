// One node's state in the exact steps protocol (synchronous training; see state_machine.h). It
// outlives changes of the set of nodes, whereas the state machine is created anew after each. The
// *program* is the user's training loop. The *open* step is the current one, and a step is
// *committed* when every node has its *result*, the sum of the gradients of all micro-batches.
//
// Thread safety: it belongs to the event loop, with two exceptions that need no lock, because the
// protocol makes the loop leave these parts alone meanwhile:
//
// - The program calls add() after it has got the permission to add a micro-batch (an accepted
//   Claim), and before it reports that it has done so.
// - The program uses the result after the commit of a step, until it reaches the next step.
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

  // Adds one of the `micro_batches` micro-batches of the open step.
  const MicroBatchReport& add(uint32_t index, uint32_t micro_batches, const Contribution& what) {
    const double weight = what.weight < 0 ? static_cast<double>(what.examples) : what.weight;
    return added.emplace_back(index, what.examples, weight, what.values,
                              accumulator.add(what.tensors, weight, open.ranges, micro_batches));
  }

  const Options options;
  Accumulator accumulator;  // sums the gradients

  // The program has the job's model, or will get it from `snapshot`.
  bool has_model = false;
  // A program's state (model and optimiser) from another node or from a checkpoint, until the
  // program takes it.
  std::optional<Snapshot> snapshot;

  OpenStep open;
  std::vector<MicroBatchReport> added;  // the micro-batches of the open step in the accumulator
  // Set while the accumulator has the whole result of the open step, which is not committed yet.
  std::optional<StepOutcome> uncommitted;
  StepOutcome committed;  // of the step before the open one

  // Local steps (local_planner.h), which leave all of the above but the state alone.
  LocalPlanning planning;
  std::map<uint64_t, Share> shares;  // by step, from the program's current one on
};

}  // namespace hemiola::steps
