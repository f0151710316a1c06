// An oracle for NeighbourRounds, which repeats the recorded rounds in double precision.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <vector>

#include "hemiola/average/schemes/neighbour_rounds.h"
#include "tests/averaging/average_world.h"

namespace hemiola::averaging {

using Vectors = std::vector<std::vector<double>>;  // by worker

class RoundsRecorder {
 public:
  // Sets `trial.after_event`. The recorder must exist until the trial has been run.
  explicit RoundsRecorder(Trial& trial);

  // If set, it is called after every event with each node's strategy.
  std::function<void(const std::vector<const NeighbourRounds*>&)> on_event;

  // By round and then by worker.
  const std::map<uint32_t, std::map<uint32_t, MixRecord>>& rounds() const { return rounds_; }
  const NeighbourRounds::Participation& participation(uint32_t worker) const {
    return participation_[worker];
  }
  const Graph& graph() const { return graph_; }
  const Graph& tree() const { return tree_; }

  // The first round of each cycle (close_rule.h), including the unfinished last one.
  std::vector<uint32_t> cycles() const;
  // Fails the test if the records at an edge's two ends disagree.
  std::vector<Edge> used(uint32_t round) const;
  // Returns `values` after averaging them as the records of this round say.
  Vectors mixed(const Vectors& values, uint32_t round) const;

 private:
  void collect_records(const std::vector<const Strategy*>& strategies);

  const uint32_t workers_per_node_;
  Graph graph_, tree_;
  std::map<uint32_t, std::map<uint32_t, MixRecord>> rounds_;
  std::vector<NeighbourRounds::Participation> participation_;
};

Vectors in_double(const std::vector<std::vector<float>>& vectors);
// The mean squared distance of the vectors from their mean.
double spread_of(const Vectors& values);

}  // namespace hemiola::averaging
