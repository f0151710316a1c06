// A small simulator for tests of the cluster state machine (state_machine.h), which connects the
// nodes of a job and assigns work to them. It has nodes in memory, connections that keep order, and
// a simulated clock that the test advances. It logs what happens and checks the invariants.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "hemiola/cluster/state_machine.h"
#include "hemiola/core/node_core.h"
#include "hemiola/core/random.h"

namespace hemiola {

// Describes a message for the log. For example, "give_block worker 3 pass 0: block 5" assigns part
// 5 of the data to worker 3 in the first pass over the data.
std::string describe(Kind kind, const Bytes& body);

// Checks that nodes agree on the list of the job's nodes and on the results of all-reduces, and
// that no block is assigned twice in a pass. It also checks that a node starts its workers only
// when it is connected to its peers, and learns of the job's end at most once. The harness calls
// these functions to report what has happened. Those that return a string describe the first
// violation, or return "".
class Invariants {
 public:
  // The node has been started or restarted, so it may learn of the job's end again.
  void process_started(NodeId node) { ended_.erase(node); }
  // The node has adopted a membership (the list of the job's nodes).
  std::string membership_adopted(NodeId node, const Membership& membership);
  // The node's workers have started, after it has connected to `links` peers. It must have
  // connected to all other nodes, but with `on_demand` one peer is enough, because further
  // connections are opened as needed. All nodes must have adopted the job's first membership, and
  // there must not have been a second.
  std::string started(NodeId node, size_t links, bool on_demand);
  // The node has learnt that the job is over.
  std::string ended(NodeId node, const JobOver& over);
  // The worker has been assigned a block (a part of the data) in this pass over the data.
  std::string block_assigned(WorkerId worker, uint32_t pass, uint32_t block);
  // A worker has got the result of the all-reduce with the number `round`.
  std::string summed(uint32_t round, const std::vector<double>& sum);

  // The blocks that have been assigned in each pass.
  const std::map<uint32_t, std::set<uint32_t>>& assigned() const { return assigned_; }

 private:
  std::map<Generation, Bytes> memberships_;  // serialised, by their version number
  std::set<NodeId> informed_;                // nodes that have adopted a membership
  std::set<NodeId> ended_;
  std::map<uint32_t, std::set<uint32_t>> assigned_;  // pass → blocks
  std::map<uint32_t, std::vector<double>> sums_;     // round → result
};

class Harness {
 public:
  explicit Harness(uint32_t nodes, uint32_t workers_per_node);

  // Before start(): each node's settings.
  ClusterOptions& options(uint32_t node) { return options_[node]; }
  void start(uint32_t node);
  void start_all();

  // Delivers the next event of one connection, chosen by `random`: a message, or the news that the
  // connection has opened or failed. Returns false if there is none.
  bool deliver_one(Random& random);
  void deliver_all();
  // Advances the clock by `d` and fires the timers that become due, in order. It calls
  // deliver_all() at the start and after each timer.
  void advance(Duration d);
  // Moves the clock to the next timer and fires it, but delivers nothing. Returns false if there is
  // no timer.
  bool fire_next_timer();

  // Kills the node. `why` is the reason that its peers are given.
  void lose(uint32_t node, const std::string& why);
  // Breaks the connection between two nodes.
  void cut(uint32_t a, uint32_t b, const std::string& why);
  // From now on, attempts to connect the two nodes get no answer.
  void block(uint32_t a, uint32_t b) { blocked_.insert(std::minmax(a, b)); }
  // Discards the messages that are on their way between two nodes.
  void drop_messages(uint32_t a, uint32_t b);
  // Until thaw(), no events are delivered to the node and its timers do not fire.
  void freeze(uint32_t node) { nodes_[node].frozen = true; }
  void thaw(uint32_t node);

  // Makes a request (calls.h) to the state machine on behalf of the worker, such as for its next
  // block. The harness keeps `call` alive. If the node is frozen or has ended, the request is lost.
  void post(std::shared_ptr<ClusterCall> call, WorkerId worker);
  // The latest call of the worker, if it is complete.
  ClusterCall* completed(WorkerId worker);
  // Hands a message to a node as if a peer had sent it.
  void inject(uint32_t from, uint32_t to, Kind kind, Bytes body);

  // Asks the node to leave the job gracefully, or with `whole_job` to shut the job down.
  void ask_leave(uint32_t node, bool whole_job) { run(node, LeaveAsked{whole_job}); }
  // Tells the node that it has loaded its data, or has failed to if `error` is not empty.
  void prepare(uint32_t node, std::string error) { run(node, Prepared{std::move(error)}); }
  // Hands the node a *notice*, which is a message from one of a node's state machines to the
  // others. A real node has several, but here it has only the cluster state machine.
  void inject_notice(uint32_t node, Notice notice);
  // Changes messages as they are sent.
  void tamper(std::function<void(Envelope&)> change) { tamper_ = std::move(change); }

  uint32_t nodes() const { return static_cast<uint32_t>(nodes_.size()); }
  uint32_t node_of_worker(WorkerId worker) const;
  // Whether the node's workers have started, which requires that all nodes have joined the job.
  bool started(uint32_t node) const { return nodes_[node].started; }
  // How the job has ended, once the node has learnt of that.
  const std::optional<JobOver>& over(uint32_t node) const { return nodes_[node].over; }
  // The peers to which the node is connected.
  const std::set<uint32_t>& links(uint32_t node) const { return nodes_[node].links; }
  Instant now() const { return now_; }
  uint32_t workers() const;
  const Invariants& invariants() const { return invariants_; }
  // The first violation of an invariant, or "".
  const std::string& violation() const { return violation_; }
  std::string take_log() { return std::exchange(log_, {}); }
  // Whether delivered messages, and heartbeats, appear in the log.
  void show_messages(bool on) { show_messages_ = on; }
  void show_heartbeats(bool on) { show_heartbeats_ = on; }

 private:
  struct Node {
    std::unique_ptr<NodeCore> core;  // its state machines; null: not started, or killed
    bool frozen = false;
    bool started = false;
    std::optional<JobOver> over;
    std::set<uint32_t> links;
    std::set<uint32_t> ever_linked;  // also has the peers whose connection has been lost
  };
  struct Timer {
    Instant when;
    uint64_t order;  // timers with the same `when` fire in the order in which they were set
    uint32_t node;
    StateMachineId target;  // the state machine that has set the timer
    uint64_t tag;           // that state machine's own label for the timer
    uint64_t incarnation;   // how often the node had been started when the timer was set

    auto operator<=>(const Timer& o) const {
      return std::pair(when, order) <=> std::pair(o.when, o.order);
    }
    bool operator==(const Timer& o) const { return order == o.order; }
  };
  using Queue = std::pair<uint32_t, uint32_t>;  // from, to

  // Gives the event to the node's state machines, and carries out the actions that they ask for,
  // such as sending messages and setting timers.
  void run(uint32_t node, Event event);
  void carry_out(uint32_t node, Outbox& out);
  void on_notice(uint32_t node, const Notice& notice);  // logs and checks a notice
  // Marks a worker's request as complete, and logs and checks its result.
  void completed_call(Call& call);
  void dial(uint32_t from, uint32_t to);              // opens a connection
  void close(uint32_t node, const std::string& why);  // closes all connections of the node
  void deliver(const Queue& queue);
  std::vector<Queue> waiting() const;        // the queues whose next event can be delivered
  void note(const std::string& line);        // appends to the log
  void check(const std::string& violation);  // records it if it is the first and not ""
  bool awake(uint32_t node) const { return nodes_[node].core && !nodes_[node].frozen; }

  std::vector<ClusterOptions> options_;
  std::vector<Node> nodes_;
  std::vector<uint64_t> incarnations_;  // by node: the current Timer::incarnation
  std::map<Queue, std::deque<Event>> queues_;
  std::set<std::pair<uint32_t, uint32_t>> blocked_;
  std::set<Timer> timers_;
  uint64_t order_ = 0;  // the counter for Timer::order
  Instant now_;
  std::map<WorkerId, std::vector<std::shared_ptr<ClusterCall>>> calls_;
  Invariants invariants_;
  std::function<void(Envelope&)> tamper_;
  std::string violation_;
  std::string log_;
  bool show_messages_ = true;
  bool show_heartbeats_ = false;
};

}  // namespace hemiola
