#include "tests/swarm/link_cuts.h"

#include <fmt/format.h>

#include "hemiola/unstable/core/check.h"

namespace hemiola::sim {

std::vector<Fault> Partition::faults() const {
  std::vector<Fault> all;
  for (const auto& [from, to] : cuts) {
    if (symptom == Symptom::silence) {
      all.push_back(cut_one_way(at, from, to, span));
    } else if (from < to || !cuts.contains({to, from})) {
      all.push_back(drop_link(at, from, to, span));
      all.back().reset = symptom == Symptom::reset;
    }
  }
  return all;
}

Partition random_partition(Random& random, uint32_t nodes, Instant at, Duration span) {
  using Shape = Partition::Shape;
  HEMIOLA_CHECK(nodes >= 2);
  const auto below = [&](uint32_t bound) { return static_cast<uint32_t>(random.below(bound)); };
  Partition partition{
      .shape = Shape(below(4)), .at = at, .span = span, .node = NodeId{below(nodes)}};
  if (random.chance(0.4)) partition.symptom = Partition::Symptom(1 + below(2));
  const uint32_t groups = random.chance(0.8) ? 2 : 3;
  std::vector<uint32_t> group_of(nodes);
  while (partition.cuts.empty()) {
    for (uint32_t& group : group_of) group = below(groups);
    for (NodeId from{0}; from.value < nodes; ++from.value) {
      for (NodeId to{0}; to.value < nodes; ++to.value) {
        const bool cut = partition.shape == Shape::deaf   ? to == partition.node
                         : partition.shape == Shape::mute ? from == partition.node
                         : partition.shape == Shape::split
                             ? group_of[from.value] != group_of[to.value]
                             : random.chance(0.15);
        if (cut && from != to) partition.cuts.emplace(from, to);
      }
    }
  }
  return partition;
}

std::string to_string(const Partition& partition) {
  using Shape = Partition::Shape;
  if (partition.shape == Shape::split) return "a split";
  if (partition.shape == Shape::partial) return "a partial partition";
  return fmt::format("node {} is {}", partition.node.value,
                     partition.shape == Shape::deaf ? "deaf" : "mute");
}

}  // namespace hemiola::sim
