// Bounded gaps, over any strategy: no worker gets more than `most` steps ahead of a neighbour in a
// graph, and a worker that falls behind may skip steps. After the token queues and the skipping of
// Luo, Lin, Zhuo, Qian: Hop: Heterogeneity-Aware Decentralized Training (ASPLOS 2019).
//
// Each worker tells its neighbours how many steps it has ended in this pass. It may begin another
// one if that takes it at most `most` steps ahead of each of them. So two workers that are d edges
// apart are at most d * most steps apart. Nobody waits for a worker at rest.
//
// A worker skips steps if a neighbour is ahead by half of `most` or more, unless it was held
// itself. It skips as many as that neighbour is ahead, but at most `skip`, and never so many that
// others would hold it. Others do that work; what the worker has computed stays in its replica.
// Without skipping, a worker that is always slow sets the pace for all.
//
// No deadlock: the worker with the fewest steps is never held. If it is not computing, the strategy
// lets it wait for other workers. Those that it held may each end one more step, now that it has
// ended its own, and are then ready for it. This needs a strategy that does not change whom a
// worker waits for while it waits, so groups stay as they are (groups.cc).
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "hemiola/average/graphs/graph.h"
#include "hemiola/average/replicas/gap.h"
#include "hemiola/core/place.h"
#include "hemiola/core/state_machine.h"

namespace hemiola {

class StepGate {
 public:
  // `ignored`: sabotage, no worker is held.
  StepGate(const Place& place, const Graph& graph, GapRule rule, bool ignored = false);

  // REQUIRES below: the worker is on this node.
  // Returns how many steps the worker skips.
  uint32_t stepped(WorkerId worker, Outbox& out);
  void rested(WorkerId worker, Outbox& out);
  // All workers of the job rest: steps are counted from 0 again.
  void next_pass();
  // The worker may not begin its next step yet; may_go_on() will be asked again.
  void hold(WorkerId worker) { held_[worker.value] = true; }
  bool may_go_on(WorkerId worker) const { return ignored_ || !waits_for(worker); }
  // The neighbour that is too far behind for the worker to begin another step.
  std::optional<WorkerId> waits_for(WorkerId worker) const;

  // Throws std::runtime_error for an invalid message.
  void on_message(const Envelope& message);

  uint32_t steps(WorkerId worker) const { return known_[worker.value].steps; }

 private:
  struct Count {
    uint32_t pass = 0;
    uint32_t steps = 0;
    bool rests = false;  // in that pass
  };

  bool here(WorkerId worker) const { return place_.node_of(worker) == place_.self; }
  // Steps that the other has ended in this pass; UINT32_MAX if it rests.
  uint32_t ended_by(WorkerId other) const;
  uint32_t catch_up(WorkerId worker);
  void tell_all(WorkerId worker, Outbox& out) const;

  const Place place_;
  const Graph graph_;
  const GapRule rule_;
  const bool ignored_;
  uint32_t pass_ = 0;
  std::vector<Count> known_;  // by worker: counted here, or what its node told last
  std::vector<bool> held_;    // by worker: it was held before its last step
};

}  // namespace hemiola
