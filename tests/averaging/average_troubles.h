// Injects faults into simulated jobs whose workers average their replicas (copies of the model),
// and checks the invariants that must hold in spite of them. A Trial (average_world.h) describes
// one such job.
#pragma once

#include <vector>

#include "tests/averaging/average_world.h"

namespace hemiola::averaging {

// Two complete graphs of `size` workers each, connected by one edge.
std::vector<Edge> cliques_with_a_bridge(uint32_t size);

// Returns a function for Trial::meddle, which may change the messages that a node sends. It repeats
// some messages, at once or later, and adds truncated duplicates of some.
std::function<void(std::vector<Outbox::Send>&, size_t)> doubling(uint64_t seed);

// Cuts eight links early in the run, for 0.7 ms each. Messages in flight are lost.
void drop_links(Trial& trial, Random& random);

// Every worker adds whole numbers in every step. At the end of each pass over the data, the mean of
// all replicas must be the mean of everything that was added. Returns the largest difference,
// relative to what was added; 1e9 if the run does not end. `kept`, unless it is null, receives the
// run's result.
double drift_of_the_mean(Trial& trial, Result* kept = nullptr);

// The distance of the replicas from the mean of their initial values (`error`), and from their
// current mean (`spread`).
struct Consensus {
  double error = 0;
  double spread = 0;
};

// Runs the trial from different initial values and without gradients, so that workers only average.
// The test fails if the run does not end.
Consensus consensus_of(Trial trial);

// A job of two workers on two nodes, with one number each. The test delivers the messages itself:
// each function returns what the node sends.
class TwoByHand {
 public:
  using Sends = std::vector<Outbox::Send>;

  explicit TwoByHand(const char* rule);  // `rule` names the averaging scheme

  float value(uint32_t n) const { return sets_[n]->of(WorkerId{n}).values()[0]; }
  const Strategy& strategy(uint32_t n) const { return machines_[n]->strategy(); }

  // The worker adds `by` and ends its step. REQUIRES: it is not waiting.
  Sends step(uint32_t n, float by);
  Sends deliver(const Outbox::Send& send);
  // Tells node n that its link to the other is restored. Bare acknowledgements are left out of the
  // result.
  Sends up_again(uint32_t n);

 private:
  Sends give(uint32_t n, Event event);  // lets node n handle the event

  std::vector<std::unique_ptr<ReplicaSet>> sets_;
  std::vector<std::unique_ptr<AverageStateMachine>> machines_;
  StepCall calls_[2];
};

}  // namespace hemiola::averaging
