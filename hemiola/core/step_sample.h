// What the leader observes of one training step. The decision which machines take part rests on it
// (cluster/standbys/judgement.h).
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "hemiola/core/types.h"

namespace hemiola {

// What a step asks of the machines, whichever they are.
struct StepWork {
  // In a loop over blocks, a whole pass takes the place of a step. Nothing else is known of it.
  enum class Kind : uint8_t { exact, local, pass };

  Kind kind = Kind::exact;
  uint32_t micro_batches = 0;
  uint32_t steps_per_round = 1;  // of the averaging scheme
  // Each of n machines must send (n - 1) / n of this for each step, and receive as much.
  double bytes = 0;
  bool overlaps = false;       // they go on computing meanwhile
  bool is_warm_start = false;  // these exact steps will be followed by local ones
  bool is_compressed = false;  // these exact steps are
};

struct NodeSpeed {
  double micro_batch_seconds = 0;  // 0 if it is not known
  double update_seconds = 0;       // from the end of an exact step until it is ready for the next
  double micro_batches = 0;        // that it has contributed to the step
};

// In micro-batches per second, without the nodes whose speed is not known.
inline double summed_speed(const std::vector<NodeSpeed>& nodes) {
  double speed = 0;
  for (const NodeSpeed& node : nodes)
    speed += node.micro_batch_seconds > 0 ? 1 / node.micro_batch_seconds : 0;
  return speed;
}

struct StepSample {
  StepWork work;
  std::vector<NodeSpeed> nodes;  // by rank
  // For example, a node is new or has not been measured yet.
  bool is_untypical = false;
  bool has_ended = true;  // if not, its all-reduce has just begun
  double fraction = 1;    // of a pass, which may be too long to wait for
};

// How far the new nodes have come, by rank.
struct CatchUp {
  std::set<NodeId> without_model;  // all, until the leader has heard from them
  bool has_late_members = false;   // for whom all would wait in a pause
  // The least time in which a late member has replayed a step, once it has replayed several.
  std::map<NodeId, double> replay_seconds;
};

}  // namespace hemiola
