// Injects faults into simulated jobs whose workers average their replicas (copies of the model),
// and checks the invariants that must hold in spite of them. A Trial (average_world.h) describes
// one such job.
#pragma once

#include <vector>

#include "tests/averaging/average_world.h"

namespace hemiola::averaging {

// A topology that says which workers may average with each other: two complete graphs of `size`
// workers each, connected by one edge.
std::vector<Edge> cliques_with_a_bridge(uint32_t size);

// Returns a function for Trial::alter_messages. That function gets the list of a node's outgoing
// messages and the index from which it may change the list. It repeats randomly chosen messages, at
// once or later, and also adds truncated duplicates at random.
std::function<void(std::vector<Outbox::Send>&, size_t)> duplicate_messages(uint64_t seed);

// Adds faults to the trial that cut eight random network links between nodes, for 0.7 ms each,
// between 2 and 32 ms after the start of the simulation. Messages in flight are lost.
void drop_links(Trial& trial, Random& random);

// Runs the trial with workers that add whole numbers to their replicas in every step. At the end of
// each epoch, the mean of all replicas must equal the sum of all numbers added so far, divided by
// the number of workers. Returns the largest error of that mean, or 1e9 if the run does not end.
// The error is a fraction of what the mean would be if all those numbers had been positive.
// `result_out`, unless it is null, receives what the simulation has recorded, such as the final
// replicas.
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

// A job of two workers on two nodes, whose replicas consist of one number each. Worker n is on node
// n. The test delivers the messages itself: step(), deliver() and reconnect() return the messages
// that the node sends in response.
class ManualTwoNodeJob {
 public:
  using Sends = std::vector<Outbox::Send>;

  // `rule` names the method of averaging, such as "gossip".
  explicit ManualTwoNodeJob(const char* rule);

  float value(uint32_t n) const { return sets_[n]->of(WorkerId{n}).values()[0]; }
  // The object that implements `rule` on node n.
  const Strategy& strategy(uint32_t n) const { return machines_[n]->strategy(); }

  // Worker n adds `by` to its number and ends its step. REQUIRES: it is not still blocked in its
  // previous step.
  Sends step(uint32_t n, float by);
  Sends deliver(const Outbox::Send& send);
  // Tells node n that its link to the other is restored. Messages that only acknowledge others are
  // left out of the result.
  Sends reconnect(uint32_t n);

 private:
  Sends handle_event(uint32_t n, Event event);  // lets node n handle the event

  std::vector<std::unique_ptr<ReplicaSet>> sets_;  // each node's replica
  // Each node's state machine for the averaging protocol.
  std::vector<std::unique_ptr<AverageStateMachine>> machines_;
  StepCall calls_[2];  // the request by which each worker tells its node that a step has ended
};

}  // namespace hemiola::averaging
