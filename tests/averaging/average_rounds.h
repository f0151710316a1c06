// A test oracle for decentralised averaging, in which the workers of a simulated job average their
// models with their neighbours in a graph, round by round. Each worker records with whom it
// averaged in each round, and the oracle repeats the computation in double precision.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <vector>

#include "hemiola/average/schemes/neighbour_rounds.h"
#include "tests/averaging/average_world.h"

namespace hemiola::averaging {

using Vectors = std::vector<std::vector<double>>;  // the parameters of each worker's model

class RoundsRecorder {
 public:
  // Sets `trial.after_event` so as to observe the trial (one simulated job). The recorder must
  // exist until that job has been run.
  explicit RoundsRecorder(Trial& trial);

  // A test may set this callback, which is called after every event of the simulator, such as the
  // delivery of a message. The argument has each node's instance of the averaging protocol.
  std::function<void(const std::vector<const NeighbourRounds*>&)> on_event;

  // The records, by round and then by worker. A MixRecord has the neighbours with which the worker
  // averaged, and the weights that it used.
  const std::map<uint32_t, std::map<uint32_t, MixRecord>>& rounds() const { return rounds_; }
  // In how many rounds the worker has taken part, and how many it has missed because they went
  // ahead before it had finished its step. That happens only with the averaging method
  // `backup_workers`, which does not wait for slow workers.
  const NeighbourRounds::Participation& participation(uint32_t worker) const {
    return participation_[worker];
  }
  const Graph& graph() const { return graph_; }
  const Graph& tree() const { return tree_; }

  // The rounds are divided into consecutive *cycles*. A cycle ends with the round in which the last
  // of the edges of tree(), a spanning tree of graph(), is used for the first time in that cycle.
  // Returns the first round of each cycle, including the unfinished cycle at the end of the job.
  std::vector<uint32_t> cycles() const;
  // The edges whose two workers averaged with each other in a round. Fails the test if the records
  // at an edge's two ends disagree.
  std::vector<Edge> used(uint32_t round) const;
  // Returns `values` after averaging them as the records of this round say.
  Vectors mixed(const Vectors& values, uint32_t round) const;

 private:
  // Collects new records from each node's instance of the averaging protocol.
  void collect_records(const std::vector<const Strategy*>& strategies);

  const uint32_t workers_per_node_;
  Graph graph_, tree_;
  std::map<uint32_t, std::map<uint32_t, MixRecord>> rounds_;
  std::vector<NeighbourRounds::Participation> participation_;
};

// Converts the vectors to double precision.
Vectors in_double(const std::vector<std::vector<float>>& vectors);
// The mean over all workers of the squared distance between the worker's vector and the mean
// vector.
double spread_of(const Vectors& values);

}  // namespace hemiola::averaging
