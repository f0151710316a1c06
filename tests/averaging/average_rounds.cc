#include "tests/averaging/average_rounds.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <set>

#include "hemiola/average/graphs/graph_for_test.h"

namespace hemiola::averaging {

RoundsRecorder::RoundsRecorder(Trial& trial)
    : workers_per_node_(trial.workers_per_node), participation_(trial.workers()) {
  trial.after_event = [this](const std::vector<const Strategy*>& s) { collect_records(s); };
}

void RoundsRecorder::collect_records(const std::vector<const Strategy*>& strategies) {
  std::vector<const NeighbourRounds*> all;
  for (const Strategy* s : strategies) all.push_back(dynamic_cast<const NeighbourRounds*>(s));
  graph_ = all[0]->graph();
  tree_ = all[0]->tree();
  for (uint32_t w = 0; w < participation_.size(); ++w) {
    const NeighbourRounds& at = *all[w / workers_per_node_];
    const auto& part = at.participation(WorkerId{w});
    const uint64_t new_records = part.taken - participation_[w].taken;
    const auto& recent = at.recent(WorkerId{w});
    ASSERT_LE(new_records, recent.size()) << "rounds of worker " << w << " were not seen";
    for (size_t i = recent.size() - new_records; i < recent.size(); ++i) {
      EXPECT_TRUE(rounds_[recent[i].round].emplace(w, recent[i]).second) << "took part twice";
    }
    participation_[w] = part;
  }
  if (on_event) on_event(all);
}

std::vector<uint32_t> RoundsRecorder::cycles() const {
  std::set<uint32_t> first{0};
  for (const auto& [round, records] : rounds_) {
    for (const auto& [worker, record] : records) first.insert(record.cycle);
  }
  return {first.begin(), first.end()};
}

std::vector<Edge> RoundsRecorder::used(uint32_t round) const {
  std::set<Edge> edges, edges_of_higher_ends;
  for (const auto& [w, record] : rounds_.at(round)) {
    for (size_t i = 0; i < record.used.size(); ++i) {
      const uint32_t peer = graph_.neighbours[w][i];
      if (!record.used[i]) continue;
      (w < peer ? edges : edges_of_higher_ends).insert({std::min(w, peer), std::max(w, peer)});
    }
  }
  EXPECT_EQ(edges, edges_of_higher_ends) << "the ends of an edge disagree in round " << round;
  return {edges.begin(), edges.end()};
}

Vectors RoundsRecorder::mixed(const Vectors& values, uint32_t round) const {
  Vectors next = values;
  for (const auto& [w, record] : rounds_.at(round)) {
    for (size_t i = 0; i < values[w].size(); ++i) {
      next[w][i] = record.row.own_weight * values[w][i];
      for (size_t n = 0; n < record.used.size(); ++n) {
        next[w][i] += record.row.neighbour_weights[n] * values[graph_.neighbours[w][n]][i];
      }
    }
  }
  return next;
}

Vectors in_double(const std::vector<std::vector<float>>& vectors) {
  Vectors all;
  for (const auto& v : vectors) all.emplace_back(v.begin(), v.end());
  return all;
}

double spread_of(const Vectors& values) {
  double sum = 0;
  for (size_t i = 0; i < values[0].size(); ++i) {
    double mean = 0;
    for (const auto& v : values) mean += v[i] / static_cast<double>(values.size());
    for (const auto& v : values) sum += (v[i] - mean) * (v[i] - mean);
  }
  return sum / static_cast<double>(values.size());
}

}  // namespace hemiola::averaging
