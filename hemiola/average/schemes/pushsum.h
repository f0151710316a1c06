// The synchronisation scheme pushsum(N): workers average their models along a directed graph, where
// the receiver of a message does not reply with its own model. N bounds the delay of a message, in
// steps.
//
// One-way messages would skew the mean, so each worker also has a scalar weight w, its mass, which
// travels along with its parameter values x. After each step the worker splits x and w into equal
// shares, keeps one, and sends one to each of its out-neighbours in the graph of that step; the
// graph may differ from step to step. This is called a *push*. The receiver adds a share as soon as
// it arrives. Pushes therefore never change the sums of x and of w over all workers and all
// messages in flight, whatever the graph and the delays. See Assran, Loizou, Ballas, Rabbat:
// Stochastic Gradient Push (ICML 2019), and Kempe, Dobra, Gehrke (FOCS 2003).
//
// The worker's model is x / w. If w is below 1, it is instead x + (1 - w) times the model that the
// worker used in its last step, because x / w would amplify each step by 1 / w and diverge. For a
// constant w this is descent with momentum 1 - w (Defazio: Momentum via Primal Averaging, 2020).
// Each step's update is added to x in full, so the data of all workers have the same weight.
//
// Chunks. A push travels in *chunks*, which are ranges of the parameter values, and the worker may
// take further steps meanwhile. Each chunk is split at the moment when it is sent, so it has a mass
// of its own. A worker sends its pushes one after the other. The receiver answers the last chunk
// with the push's acknowledgement, and each earlier chunk with a reply of kind `chunk_taken`. Only
// a fixed number of those earlier chunks, the *window* (16 by default), may be unanswered on a link
// (from one worker to another). Below, a *message* is a whole push, which arrives when its last
// chunk does.
//
// Bounded delay. A worker begins step t + 1 only when it has all messages of the steps up to t - N,
// so it never sends much more mass than it receives. A worker that has no work left in the pass
// over the data is *idle*. It takes no steps of its own, but it still pushes for every step up to
// the latest for which it has received a message, and it too pushes for step t + 1 only when it has
// all messages up to t - N. The others therefore neither run out of mass nor wait for an idle
// worker for ever.
//
// No deadlock. Let s be the earliest step such that somebody waits for a message of step s. Workers
// that still compute wait for nothing earlier, so they will push s. Let R be the idle workers that
// have not pushed s. If the message's sender is in R, an edge leaves R in the graph of step s.
// Unlike the preservation of the sums, this proof needs each worker's in-degree to equal its
// out-degree, as it does in all supported graphs. Then as many edges enter R as leave it, and a
// worker in R receives a message of step s from outside. It then pushes s too, since it waits for
// nothing earlier. R thus shrinks until the message is sent.
//
// Termination. If a message makes an idle worker push, the worker acknowledges it only after its
// own pushes have been acknowledged (Dijkstra, Scholten: Termination Detection for Diffusing
// Computations, 1980). When no worker waits for an acknowledgement, nothing is in flight.
//
// Compression. With a codec (lossy compression), both ends of a link keep an approximate copy c of
// the sender's model x / w (link_copies.h), and the sender transmits the difference x / w - c. Both
// ends add the decoded difference to c, which shrinks the squared norm of x / w - c by a fraction
// f. Let m be f^2 times the mass of an uncompressed share, so a poor encoding moves little mass.
// Mass m and values m * c then move to the receiver. Both sums are preserved, and the codec's error
// stays with the sender.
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

// Runs the scheme for the workers of one node, whose copies of the model are in `replica_group`.
// The node calls the methods of Strategy on events such as the end of a step or the arrival of a
// message. They append the messages to send to `out`.
class PushSum final : public Strategy {
 public:
  explicit PushSum(ReplicaGroup& replica_group);

  // Whether stepped(), which is called after each of a worker's steps, uses the worker's x. It does
  // if the job has more than one worker.
  bool needs_values(WorkerId) const override { return replica_group_.size() > 1; }
  void stepped(WorkerId worker, Instant now, Outbox& out) override;
  void became_idle(WorkerId worker, Instant now, Outbox& out) override;
  // Called when all workers' values have been replaced by their exact mean. Resets the masses to 1.
  void continue_from_mean() override;
  void on_message(const Envelope& message, Instant now, Outbox& out) override;
  void state(StateFields& fields) override;  // adds x and the masses to the checkpoint state
  // Whether all of the worker's pushes have been sent and acknowledged.
  bool exchanges_complete(WorkerId worker) const override {
    return !member(worker).has_open_push();
  }
  std::span<const double> masses(WorkerId worker) const override { return member(worker).masses; }
  // Whom the worker waits for, as text for the user: "worker 3" or "nobody".
  std::string waits_for(WorkerId worker) const override;
  // How many times other workers change a worker's values during one of its steps, on average.
  double expected_delay() const override { return expected_delay_; }

  // A histogram, over the received messages, of the receiver's latest pushed step minus the step of
  // the message. This difference is at most N.
  const StalenessHistogram& lateness() const { return lateness_; }
  // The number of steps for which the worker has begun to push.
  uint32_t steps(WorkerId worker) const { return member(worker).steps; }

  // The header of a chunk of a push. The reply to a chunk consists of such a header alone.
  struct ShareHead {
    WorkerId from, to;
    uint32_t step = 0;
    uint32_t chunk = 0;
    double mass = 0;
  };
  // The chunks that this node's workers have sent and that have not been answered yet.
  std::vector<ShareHead> open() const;
  // Whether the receiver, which is a worker of this node, has added that chunk to its x.
  bool has(const ShareHead& pushed) const;

 private:
  // A place in a sequence of pushes.
  struct Position {
    uint32_t step = 0, chunk = 0;
    friend auto operator<=>(const Position&, const Position&) = default;
  };
  // The state of one worker of this node.
  struct Member {
    std::vector<double> masses;  // by chunk
    uint32_t steps = 0;          // see PushSum::steps()
    Position unsent;             // the first chunk that it has not sent
    // The highest step number of any whole push that it has received; -1 if there was none.
    int64_t latest_received_step = -1;
    std::map<WorkerId, Position> next;  // by sender: the chunk that will arrive next
    std::vector<ShareHead> open;        // chunks that it has sent, not yet answered
    // A received push that the worker will acknowledge when its own pushes have been acknowledged.
    std::optional<ShareHead> deferred_ack;

    bool has_open_push() const { return unsent.step < steps || !open.empty(); }
  };

  // replica_group_.local() lists the workers of this node, which have consecutive ids.
  Member& member(WorkerId worker) {
    return members_[worker.value - replica_group_.local()[0].value];
  }
  const Member& member(WorkerId w) const {
    return members_[w.value - replica_group_.local()[0].value];
  }
  const Graph& graph(uint32_t step) const { return graphs_[step % graphs_.size()]; }

  // The first step, not earlier than `least`, whose graph has an edge from `from` to `to`.
  uint32_t next_step(WorkerId from, WorkerId to, uint32_t least) const;
  // A sender whose message must arrive before this worker's next step.
  std::optional<WorkerId> late_sender(WorkerId worker) const;
  void push(WorkerId worker, Outbox& out);
  bool is_last(uint32_t chunk) const { return chunk + 1 == replica_group_.chunks(); }
  // Whether the window lets the worker send Member::unsent to all its receivers.
  bool may_send(const Member& m, WorkerId worker) const;
  // Sends as many of the worker's unsent chunks as the window allows.
  void send_window(WorkerId worker, Outbox& out);
  // These three send the chunk Member::unsent: to all its receivers, to those that get it
  // uncompressed, and to those that get it compressed. `part` is the fraction of x in one share,
  // and `mass` is the same fraction of the chunk's mass.
  void send_shares(WorkerId worker, Outbox& out);
  void send_plain_shares(WorkerId worker, std::span<const WorkerId> to, float part, double mass,
                         Outbox& out);
  void send_encoded_shares(WorkerId worker, std::span<const WorkerId> to, double mass, Outbox& out);
  void send(const ShareHead& head, Bytes body, Outbox& out);
  // Adds a received chunk to the receiver's x and mass. `tail` holds the bytes after the header.
  void add_share(const ShareHead& head, const Bytes& tail);
  // Pushes for the steps up to Member::latest_received_step, as far as the delay bound allows.
  void push_while_idle(WorkerId worker, Outbox& out);
  void on_push(const ShareHead& head, const Bytes& tail, Outbox& out);
  void on_ack(const ShareHead& head, Outbox& out);
  void ack(const ShareHead& head, Outbox& out);
  void release(WorkerId worker, Outbox& out);  // lets the worker begin its next step

  ReplicaGroupLinks links_;      // the approximate copies c of the links that use compression
  std::vector<Graph> graphs_;    // for steps 0, 1, ..., then again from the first
  std::vector<Member> members_;  // of the local workers
  std::vector<float> model_;     // x / w for the chunk that is being compressed
  StalenessHistogram lateness_;
  double expected_delay_ = 0;  // the mean number of shares received per step
};

}  // namespace hemiola
