// Network partitions: several links that fail and heal together, while every node keeps running.
#pragma once

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "hemiola/core/random.h"
#include "hemiola/sim/faults.h"

namespace hemiola::sim {

struct Partition {
  enum class Shape : uint8_t {
    deaf,    // `node` can send, but receives nothing
    mute,    // `node` can receive, but nothing that it sends arrives
    split,   // two or three groups, with no link between groups
    partial  // single links, each in one direction or in both
  };
  // What the two ends of an affected link notice.
  enum class Symptom : uint8_t {
    silence,  // nothing: messages are delayed until the link heals
    timeout,  // the connection breaks, in both directions
    reset     // like `timeout`, but it looks as if the other process had ended
  };

  Shape shape{};
  Symptom symptom{};
  Instant at;
  Duration span;
  NodeId node;                               // the deaf or mute one
  std::set<std::pair<NodeId, NodeId>> cuts;  // the links that fail, as (from, to)

  bool separates(NodeId a, NodeId b) const {
    return cuts.contains({a, b}) || cuts.contains({b, a});
  }
  std::vector<Fault> faults() const;
};

// Draws the shape, the symptom and the links. REQUIRES: nodes >= 2.
Partition random_partition(Random& random, uint32_t nodes, Instant at, Duration span);

// For example "node 2 is deaf", "a split" or "a partial partition".
std::string to_string(const Partition& partition);

}  // namespace hemiola::sim
