// The settings of the averaging schemes (rule.h). They must be the same on all nodes.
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
#include "hemiola/unstable/core/text/settings.h"

namespace hemiola {

// Negative controls.
enum class AverageSabotage : uint8_t {
  none,
  pull_only,                // gossip: only the worker that proposes adopts the mean
  hold_and_wait,            // gossip: a worker that awaits an answer answers nobody
  fastest_only,             // backup workers: each averages only with its fastest neighbour
  answers_twice,            // gossip: an answer that arrives twice is added twice
  overwrites_late_members,  // groups: the mean also overwrites members that were not ready
  writes_updates_early,     // diloco: over the last round's, which a device may still read
  drops_progress,  // diloco: a round's result overwrites the steps made since the round began
};

// A model of any size is exchanged in chunks, of which at most `window` are in flight from one
// worker to another, so that the buffers do not grow with the model. Tests make both numbers small.
struct Chunking {
  size_t values = size_t{32} << 10;  // the number of floats in a chunk
  uint32_t window = 16;              // chunks

  uint32_t count(size_t size) const { return static_cast<uint32_t>((size + values - 1) / values); }
  template <class T>
  std::span<T> chunk_of(std::span<T> vector, uint32_t chunk) const {
    return vector.subspan(chunk * values, std::min(values, vector.size() - chunk * values));
  }
};

struct AverageOptions {
  AverageRule rule;
  // See graphs/topology.h. Empty selects the scheme's default.
  std::string topology;
  std::vector<Edge> edges;  // for the topology "file(PATH)": the edges listed in that file
  uint64_t seed = 1;

  CodecRule codec;
  Chunking chunking;

  // outer, diloco: these are the defaults of outer; see use_diloco_defaults().
  double outer_rate = 0.7;
  double outer_momentum = 0.9;

  // diloco: whether all workers' changes weigh the same, rather than by their numbers of examples.
  bool equal_weights = false;
  // diloco: training begins with exact steps. These are their share of all planned steps and the
  // limit on their number. Both apply to loops that are written with hemiola/exact_steps.h.
  double warm_start = 0.1;
  uint32_t warm_start_limit = 1000;

  // groups: the number of rounds between trades, and between reports of speeds; 0: never.
  uint32_t group_trade_every = 1;
  uint32_t group_regroup_every = 16;
  // groups: see GroupSettings::patience.
  double group_patience_seconds = 0;

  DelayRule delay;

  // consensus, backup workers: whether a step is multiplied by 1 plus the number of rounds just
  // missed, so that slow workers' data weigh as much as others'. That acts like a higher learning
  // rate, so the factor is capped at `max_correction`.
  bool correct_participation = false;
  double max_correction = 4;

  // allreduce, local, outer: whether idle workers that have taken no step since the last round
  // count in its mean. If not, the steps of the last of n workers get the weight 1 instead of 1/n,
  // which harms a neural network but helps rarely updated embeddings.
  bool idle_workers_count = false;

  MergePlan merge;
  // merge: the rounds per pass, and the resulting examples per node between two rounds. Under
  // MergePlan::Rule::adagrad the actual interval may start shorter and grow.
  uint32_t merge_rounds = 1;
  uint64_t merge_after = 1;

  AverageSabotage sabotage = AverageSabotage::none;
};

// The caller declares the scheme, the codec and the seed itself.
void declare(Settings& s, AverageOptions& o);

// The size of a message with that many values.
inline double encoded_bytes(const AverageOptions& options, size_t values) {
  return static_cast<double>(make_codec(options.codec)->bytes_for(values));
}

// Applies diloco's defaults for the codec and the outer optimiser to the settings not given.
void use_diloco_defaults(AverageOptions& o, const std::function<bool(std::string_view)>& is_given);

}  // namespace hemiola
