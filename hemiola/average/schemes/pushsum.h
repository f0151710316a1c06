// pushsum(N): workers send shares of their values along a directed graph, with their mass.
// Assran, Loizou, Ballas, Rabbat: Stochastic Gradient Push (ICML 2019); the sums are those of
// Kempe, Dobra, Gehrke (FOCS 2003).
//
// values() are the numerator x, w is the worker's mass, and its model is x / w. If w is below 1,
// the model is x + (1 - w) times its previous model: x / w would move by 1 / w of each step, and
// diverge. With a constant w this is descent with momentum 1 - w (Defazio: Momentum via Primal
// Averaging, 2020). x holds each step in full, so all workers' data weigh the same.
//
// When a step ends, the worker splits x and w into equal shares: it keeps one and sends one to each
// out-neighbour of that step. The receiver adds a share as soon as it arrives. So the sums of x and
// of w over all workers and messages in flight never change, on any graph and however late messages
// are.
//
// A worker begins step t + 1 only when it has all messages of steps up to t - N, so that it never
// gives away much more than it gets. A worker at rest has no steps of its own: it pushes up to the
// latest step of which it got a message, under the same rule. So others neither run dry nor wait
// for it for ever.
//
// No deadlock: let s be the earliest step whose message somebody waits for. Workers that still
// compute wait for nothing earlier, so they will push s. Let R be the workers at rest that have not
// pushed s. If the message must come from R, an edge leaves R in the graph of s. As many edges
// enter R as leave it, so a worker in R gets a message of s from outside, and pushes s too, since
// it waits for nothing earlier. So R shrinks until the message is sent.
//
// With a codec, the model x / w goes between nodes by LinkCopies, in one direction. A worker sends
// the difference between its model and its public copy c. Then mass m and values m c move to the
// receiver, where m is the share of its mass times share_sent() squared. So both sums stay, and
// what the codec leaves out stays with the worker.
//
// If a message makes a worker at rest push, the worker acknowledges it only after its own pushes
// were acknowledged (Dijkstra, Scholten: Termination Detection for Diffusing Computations, 1980).
// So when no worker waits for an acknowledgement, nothing at all is in flight.
#pragma once

#include <map>
#include <optional>
#include <span>
#include <vector>

#include "hemiola/average/graphs/graph.h"
#include "hemiola/average/replicas/messages.h"
#include "hemiola/average/replicas/strategy.h"
#include "hemiola/average/schemes/link_copies.h"
#include "hemiola/core/stats.h"

namespace hemiola {

class PushSum final : public Strategy {
 public:
  explicit PushSum(ReplicaGroup& replica_group);

  void stepped(WorkerId worker, Instant now, Outbox& out) override;
  void rested(WorkerId worker, Instant now, Outbox& out) override;
  void on_message(const Envelope& message, Instant now, Outbox& out) override;
  void state(StateFields& fields) override;
  bool settled(WorkerId worker) const override { return member(worker).open.empty(); }
  double mass(WorkerId worker) const override { return member(worker).mass; }
  std::string waits_for(WorkerId worker) const override;
  double usual_delay() const override { return usual_delay_; }

  // How many steps a message was behind the worker that got it. At most N.
  const StalenessHistogram& lateness() const { return lateness_; }
  // Steps that the worker has pushed.
  uint32_t steps(WorkerId worker) const { return member(worker).steps; }

  // The head of `push`, and the whole of the `done` that acknowledges it.
  struct Pushed {
    WorkerId from, to;
    uint32_t step = 0;
    uint32_t zero = 0;
    double mass = 0;
  };
  // Pushes of this node's workers that are not acknowledged.
  std::vector<Pushed> open() const;
  // The message of that step is in the worker's values.
  bool has(WorkerId worker, WorkerId from, uint32_t step) const;

 private:
  struct Member {
    double mass = 1;
    uint32_t steps = 0;
    int64_t asked = -1;                 // the latest step of all messages received
    std::map<WorkerId, uint32_t> next;  // by sender: the step of the next message
    std::vector<Pushed> open;           // not acknowledged
    std::optional<Pushed> due;          // to be acknowledged when none is open
  };

  Member& member(WorkerId worker) {
    return members_[worker.value - replica_group_.local()[0].value];
  }
  const Member& member(WorkerId w) const {
    return members_[w.value - replica_group_.local()[0].value];
  }
  const Graph& graph(uint32_t step) const { return graphs_[step % graphs_.size()]; }

  uint32_t next_step(WorkerId from, WorkerId to, uint32_t least) const;
  std::optional<WorkerId> late(WorkerId worker) const;
  void push(WorkerId worker, Outbox& out);
  void give_plain(WorkerId worker, std::span<const WorkerId> to, float part, double mass,
                  Outbox& out);
  void give_packed(WorkerId worker, std::span<const WorkerId> to, double mass, Outbox& out);
  void send(const Pushed& head, Bytes body, Outbox& out);
  void take_in(const Pushed& head, const Bytes& tail);
  void push_as_asked(WorkerId worker, Outbox& out);
  void on_push(const Pushed& head, const Bytes& tail, Outbox& out);
  void on_ack(const Pushed& head, Outbox& out);
  void ack(const Pushed& head, Outbox& out);
  void go_on(WorkerId worker, Outbox& out);

  ReplicaGroupLinks links_;
  std::vector<Graph> graphs_;    // for steps 0, 1, ..., then again from the first
  std::vector<Member> members_;  // of the local workers
  std::vector<float> model_;     // of the worker that pushes
  StalenessHistogram lateness_;
  double usual_delay_ = 0;  // the shares of a step, on average over the graphs
};

}  // namespace hemiola
