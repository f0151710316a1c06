// An oracle for rounds between neighbours in a simulated job. Each worker records with whom it
// averaged in each round, and the oracle repeats the computation in double precision.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <vector>

#include "hemiola/average/schemes/neighbour_rounds.h"
#include "tests/averaging/average_world.h"

namespace hemiola::averaging {

using Vectors = std::vector<std::vector<double>>;  // by worker

class RoundsWatch {
 public:
  // Watches the whole trial. Must outlive it.
  explicit RoundsWatch(Trial& trial);

  // Called after every event.
  std::function<void(const std::vector<const NeighbourRounds*>&)> on_event;

  const std::map<uint32_t, std::map<uint32_t, MixRecord>>& rounds() const { return rounds_; }
  const NeighbourRounds::Participation& part(uint32_t worker) const { return parts_[worker]; }
  const Graph& graph() const { return graph_; }
  const Graph& tree() const { return tree_; }

  // The first round of each finished cycle, then that of the next one.
  std::vector<uint32_t> cycles() const;
  // The edges that were used, by both ends' records. Fails the test if the two disagree.
  std::vector<Edge> used(uint32_t round) const;
  // One round of mixing, by the records.
  Vectors mixed(const Vectors& values, uint32_t round) const;

 private:
  void look(const std::vector<const Strategy*>& strategies);

  const uint32_t workers_per_node_;
  Graph graph_, tree_;
  std::map<uint32_t, std::map<uint32_t, MixRecord>> rounds_;
  std::vector<NeighbourRounds::Participation> parts_;
};

Vectors in_double(const std::vector<std::vector<float>>& vectors);
// The mean over all workers of the squared distance from the mean.
double spread_of(const Vectors& values);

}  // namespace hemiola::averaging
