// Injects faults into a Trial, and checks the invariants that must hold in spite of them.
#pragma once

#include <vector>

#include "tests/averaging/average_world.h"

namespace hemiola::averaging {

// Two complete graphs of `size` workers each, connected by one edge.
std::vector<Edge> cliques_with_a_bridge(uint32_t size);

// For Trial::alter_messages: repeats random messages, at once or later, and some truncated.
std::function<void(std::vector<Outbox::Send>&, size_t)> duplicate_messages(uint64_t seed);

// Cuts eight random links for 0.7 ms each, between 2 and 32 ms after the start.
void drop_links(Trial& trial, Random& random);

// Runs the trial with workers that add whole numbers in every step. Returns the largest error of
// the mean after a pass, relative to what the mean would be if all numbers had been positive, or
// 1e9 if the run does not end.
double drift_of_the_mean(Trial& trial, Result* result_out = nullptr);

// The largest distance, in any one value, of the replicas from the mean of their initial values
// (`error`), and from their current mean (`spread`).
struct Consensus {
  double error = 0;
  double spread = 0;
};

// Runs the trial from different initial values and without gradients, so that workers only average.
// The test fails if the run does not end.
Consensus consensus_of(Trial trial);

// Two nodes with one worker each, whose replicas are single numbers. The test delivers the messages
// itself: step(), deliver() and reconnect() return what the node sends in response.
class ManualTwoNodeJob {
 public:
  using Sends = std::vector<Outbox::Send>;

  explicit ManualTwoNodeJob(const char* rule);

  float value(uint32_t n) const { return sets_[n]->of(WorkerId{n}).values()[0]; }
  const Strategy& strategy(uint32_t n) const { return machines_[n]->strategy(); }

  // Worker n adds `by` and ends its step. REQUIRES: it is not blocked in its previous step.
  Sends step(uint32_t n, float by);
  Sends deliver(const Outbox::Send& send);
  // Tells node n that its link is restored. The result leaves out mere acknowledgements.
  Sends reconnect(uint32_t n);

 private:
  Sends handle_event(uint32_t n, Event event);

  std::vector<std::unique_ptr<ReplicaSet>> sets_;
  std::vector<std::unique_ptr<AverageStateMachine>> machines_;
  StepCall calls_[2];
};

}  // namespace hemiola::averaging
