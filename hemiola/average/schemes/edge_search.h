// The threshold rule without a given tree. Within an epoch any edge may close a round if no edges
// used in the epoch connect its ends yet. So the fastest connected set of edges is found at run
// time. After Xiong, Yan, Wang, Li: DSGD-AAU (arXiv 2306.06559). Its Pathsearch tells every worker
// of every edge; here labels tell connected parts apart.
//
// All workers of a part adopt the same label: its lowest worker number. Two parts never have the
// same label. But labels travel a little behind the rounds, so now and then an edge within a part
// closes a round: that round is shorter, and the epoch one round longer.
//
// The edge over which a worker got label 0 leads towards worker 0, which counts the workers with
// that label. When all have it, all are connected, and the next epoch begins.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "hemiola/average/schemes/close_rule.h"

namespace hemiola {

class SearchRule final : public CloseRule {
 public:
  SearchRule(const Graph& graph, uint32_t worker);

  std::string_view closes(std::span<const uint8_t> ready) const override;
  void ended(uint32_t round, std::span<const uint8_t> used) override;
  bool on_note(uint32_t from, Kind kind, uint32_t round, uint32_t extra) override;
  uint32_t epoch() const override { return epoch_; }

 private:
  struct GraphEdge {
    uint32_t other = 0;
    uint32_t label = 0;        // the other end's, as last told in this epoch
    uint32_t used_before = 0;  // the round after its last use; 0: never used
  };

  bool established(const GraphEdge& e) const { return e.used_before > epoch_; }
  void look_around();
  void begin_epoch(uint32_t round);
  void count(uint32_t worker, uint32_t used_before);
  void tell_all(Kind kind, uint32_t extra);

  const uint32_t self_, workers_;
  std::vector<GraphEdge> edges_;  // in the order of the graph's neighbours
  uint32_t epoch_ = 0;
  uint32_t label_;
  std::optional<uint32_t> towards_0_;
  // Workers with label 0 of which this worker was told, with the round after the last use of the
  // edge that gave them the label.
  std::map<uint32_t, uint32_t> joined_;
};

}  // namespace hemiola
