// Injects faults into simulated jobs that average replicas, and checks the invariants that must
// hold in spite of them.
#pragma once

#include <vector>

#include "tests/averaging/average_world.h"

namespace hemiola::averaging {

// Two complete graphs of `size` workers each, connected by one edge.
std::vector<Edge> cliques_with_a_bridge(uint32_t size);

// For Trial::meddle: repeats some messages between nodes, at once or later, and sends the first
// bytes of some again.
std::function<void(std::vector<Outbox::Send>&, size_t)> doubling(uint64_t seed);

// Cuts eight links early in the run, for 0.7 ms each. Messages in flight are lost.
void drop_links(Trial& trial, Random& random);

// Every worker adds whole numbers in every step. At the end of each pass, the mean of all replicas
// must be the mean of everything that was added. Returns the largest difference, relative to what
// was added; very large if the run does not end.
double drift_of_the_mean(Trial& trial, Result* kept = nullptr);

// The distance of the replicas from the mean of their initial values, and from their own mean.
struct Consensus {
  double error = 0;
  double spread = 0;
};

// Without gradients. The run must end.
Consensus consensus_of(Trial trial);

// A job of two workers on two nodes, with one number each. The test delivers the messages itself:
// each function returns what the node sends.
class TwoByHand {
 public:
  using Sends = std::vector<Outbox::Send>;

  explicit TwoByHand(const char* rule);

  float value(uint32_t n) const { return sets_[n]->of(WorkerId{n}).values()[0]; }
  const Strategy& strategy(uint32_t n) const { return machines_[n]->strategy(); }

  // The worker adds `by` and ends its step. REQUIRES: it is not waiting.
  Sends step(uint32_t n, float by);
  Sends deliver(const Outbox::Send& send);
  Sends up_again(uint32_t n);  // without the acknowledgement

 private:
  Sends give(uint32_t n, Event event);

  std::vector<std::unique_ptr<ReplicaSet>> sets_;
  std::vector<std::unique_ptr<AverageStateMachine>> machines_;
  StepCall calls_[2];
};

}  // namespace hemiola::averaging
