// The settings of a training run under an *averaging scheme*, a method of synchronisation in which
// workers train their own copies of the model's parameters (their *values*) and average them. One
// such averaging is a *round*. All nodes (processes) must use the same settings. rule.h lists the
// schemes, of which these occur below:
//
//   allreduce       all workers compute their exact mean after every step
//   local           the same after a set number of steps (local SGD)
//   gossip          a worker proposes to average with one partner, which answers with its values
//   consensus       a worker averages with all its neighbours in the communication graph
//   backup workers  a worker averages with its ready neighbours, without waiting for all of them
//   groups          a small group averages once a set number of members are ready; groups also
//                   average with each other
//   outer           local SGD in which a second (outer) optimiser applies the workers' mean change
//   diloco          like outer, but slow workers take fewer steps, and training overlaps the round
//   merge           local SGD in which frequently used parameters are synchronised more often
//
// A worker is *ready* when it has finished its training step.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <vector>

#include "hemiola/average/graphs/graph.h"
#include "hemiola/average/replicas/delay.h"
#include "hemiola/average/replicas/rule.h"
#include "hemiola/codec/codec.h"
#include "hemiola/core/merge_plan.h"
#include "hemiola/core/table_spec.h"
#include "hemiola/core/text/settings.h"

namespace hemiola {

// Deliberate defects, used as negative controls: a test of an invariant must fail with them.
enum class AverageSabotage : uint8_t {
  none,
  pull_only,                // gossip: only the worker that proposes adopts the mean
  hold_and_wait,            // gossip: a worker that awaits an answer answers nobody
  fastest_only,             // backup workers: each averages only with its fastest neighbour
  answers_twice,            // gossip: an answer that arrives twice is added twice
  overwrites_late_members,  // groups: the mean also overwrites members that were not ready
  drops_progress,  // diloco: a round's result overwrites the steps made since the round began
};

// A model of any size is exchanged in chunks, of which at most `window` are in flight from one
// worker to another, so that the buffers do not grow with the model. Tests make both numbers small.
struct Chunking {
  size_t values = size_t{32} << 10;  // the number of floats in a chunk
  uint32_t window = 16;              // chunks

  // The number of chunks of a vector with `size` values. Only the last chunk may be shorter than
  // the others.
  uint32_t count(size_t size) const { return static_cast<uint32_t>((size + values - 1) / values); }
  template <class T>
  std::span<T> chunk_of(std::span<T> vector, uint32_t chunk) const {
    return vector.subspan(chunk * values, std::min(values, vector.size() - chunk * values));
  }
};

struct AverageOptions {
  // The scheme and its parameters.
  AverageRule rule;
  // The communication graph, such as "ring" or "random(4)", a random graph with 4 neighbours per
  // worker. Empty selects the scheme's default.
  std::string topology;
  std::vector<Edge> edges;  // for the topology "file(PATH)": the edges listed in that file
  uint64_t seed = 1;

  CodecRule codec;  // how the values are compressed for sending
  Chunking chunking;

  // A comment that begins with the name of a scheme (rule.h) applies only to that scheme.

  // outer, diloco: learning rate and momentum of the outer optimiser (Nesterov's). These are the
  // defaults of outer; see use_diloco_defaults().
  double outer_rate = 0.7;
  double outer_momentum = 0.9;

  // diloco: whether the model updates of all workers have the same weight, instead of weights in
  // proportion to the examples that they have trained on.
  bool equal_weights = false;
  // diloco: training begins with synchronous steps, in which all nodes sum their gradients, before
  // the workers start to train separately. `warm_start` is the share of all planned steps that
  // are synchronous, and `warm_start_limit` the limit on their number. Both apply to training loops
  // that are written with hemiola/exact_steps.h.
  double warm_start = 0.1;
  uint32_t warm_start_limit = 1000;

  // groups: how often a group *trades*, that is, averages with another group (0: never), and how
  // often the workers report their speeds so that they can be regrouped (0: the groups are fixed).
  // Both are counted in rounds of averaging within a group.
  uint32_t group_trade_every = 1;
  uint32_t group_regroup_every = 16;
  // groups: once a ready member has waited this long for a round, two ready members are enough to
  // start one. With 0 there is no timeout.
  double group_patience_seconds = 0;

  // How to weight a stale step, which is one during which averaging changed the worker's values.
  DelayRule delay;

  // consensus, backup workers: whether a worker that missed rounds (was not ready for them) takes
  // larger steps, so that the data of slow workers weigh as much as those of others. A step is
  // multiplied by 1 plus the number of rounds just missed. That acts like a higher learning rate,
  // so the factor is capped at `max_correction`.
  bool correct_participation = false;
  double max_correction = 4;

  // allreduce, local, outer: whether workers that have no data left in the epoch, and have taken no
  // step since the last round, still count in the mean of a round. If they do not, and only one of
  // n workers still has data, its steps get the weight 1 instead of 1/n. The larger weight harms a
  // neural network, but helps rarely updated parameters, such as the embeddings of rare words.
  bool idle_workers_count = false;

  // merge: how the nodes combine their changes (schemes/merging.h).
  MergePlan merge;
  // merge: the number of rounds per pass over the data, and the resulting number of examples that a
  // node trains on between two rounds. If the changes are combined by the rule for models trained
  // with AdaGrad (MergePlan::Rule::adagrad), the actual interval may start shorter and grow during
  // training.
  uint32_t merge_rounds = 1;
  uint64_t merge_after = 1;

  AverageSabotage sabotage = AverageSabotage::none;
};

// Registers in `s` those options that the user can give by name, as settings. The caller registers
// the scheme, the codec and the seed itself.
void declare(Settings& s, AverageOptions& o);

// The scheme diloco has its own defaults for the codec and the outer optimiser. This applies them
// to the settings that the user has not set. `is_given` says whether the user has set the setting
// with a given name.
void use_diloco_defaults(AverageOptions& o, const std::function<bool(std::string_view)>& is_given);

}  // namespace hemiola
