// A small simulator for tests of the cluster state machine, with ordered connections and a clock
// that the test advances. It logs what happens and checks the invariants.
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

// Describes a message for the log: "give_block worker 3 pass 0: block 5".
std::string describe(Kind kind, const Bytes& body);

// Checks that nodes agree on memberships and sums, that no block is assigned twice in a pass, that
// workers start only on connected nodes, and that a node ends at most once. The methods return the
// first violation, or "".
class Invariants {
 public:
  // The node has been started or restarted, so it may learn of the job's end again.
  void process_started(NodeId node) { ended_.erase(node); }
  std::string membership_adopted(NodeId node, const Membership& membership);
  // The node must have `links` to all others, or with `on_demand` to at least one. All nodes must
  // have adopted the first membership, and there must not have been a second.
  std::string started(NodeId node, size_t links, bool on_demand);
  std::string ended(NodeId node, const JobOver& over);
  std::string block_assigned(WorkerId worker, uint32_t pass, uint32_t block);
  std::string summed(uint32_t round, const std::vector<double>& sum);

  const std::map<uint32_t, std::set<uint32_t>>& assigned() const { return assigned_; }

 private:
  std::map<Generation, Bytes> memberships_;
  std::set<NodeId> informed_;  // nodes that have adopted a membership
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
  // What the store answers until it has a membership.
  void list_started(const Membership& started);

  // Delivers the next event of a random connection. Returns false if there is none.
  bool deliver_one(Random& random);
  void deliver_all();
  // Fires the timers that become due, and calls deliver_all() at the start and after each.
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

  // The harness keeps `call` alive. If the node is frozen or has ended, the call is lost.
  void post(std::shared_ptr<ClusterCall> call, WorkerId worker);
  // The latest call of the worker, if it is complete.
  ClusterCall* completed(WorkerId worker);
  // Hands a message to a node as if a peer had sent it.
  void inject(uint32_t from, uint32_t to, Kind kind, Bytes body);

  void ask_leave(uint32_t node, bool whole_job) { run(node, LeaveAsked{whole_job}); }
  // Tells the node that it has loaded its data, or has failed to if `error` is not empty.
  void prepare(uint32_t node, std::string error) { run(node, Prepared{std::move(error)}); }
  void inject_notice(uint32_t node, Notice notice);
  // Changes messages as they are sent.
  void tamper(std::function<void(Envelope&)> change) { tamper_ = std::move(change); }

  uint32_t nodes() const { return static_cast<uint32_t>(nodes_.size()); }
  uint32_t node_of_worker(WorkerId worker) const;
  bool started(uint32_t node) const { return nodes_[node].started; }
  const std::optional<JobOver>& over(uint32_t node) const { return nodes_[node].over; }
  const std::set<uint32_t>& links(uint32_t node) const { return nodes_[node].links; }
  Instant now() const { return now_; }
  uint32_t workers() const;
  // All that the membership store has held, by generation.
  const std::vector<Membership>& stored() const { return stored_; }
  const Invariants& invariants() const { return invariants_; }
  // The first violation of an invariant, or "".
  const std::string& violation() const { return violation_; }
  std::string take_log() { return std::exchange(log_, {}); }
  void show_messages(bool on) { show_messages_ = on; }
  void show_heartbeats(bool on) { show_heartbeats_ = on; }

 private:
  struct Node {
    std::unique_ptr<NodeCore> core;  // null: not started, or killed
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
    StateMachineId target;
    uint64_t tag;
    uint64_t incarnation;  // how often the node had been started when the timer was set

    auto operator<=>(const Timer& o) const {
      return std::pair(when, order) <=> std::pair(o.when, o.order);
    }
    bool operator==(const Timer& o) const { return order == o.order; }
  };
  using Queue = std::pair<uint32_t, uint32_t>;  // from, to

  void run(uint32_t node, Event event);
  void carry_out(uint32_t node, Outbox& out);
  void on_notice(uint32_t node, const Notice& notice);
  void completed_call(Call& call);
  void dial(uint32_t from, uint32_t to);
  void close(uint32_t node, const std::string& why);  // closes all connections of the node
  void deliver(const Queue& queue);
  std::vector<Queue> waiting() const;  // the queues whose next event can be delivered
  void note(const std::string& line);
  void check(const std::string& violation);  // records it if it is the first and not ""
  bool awake(uint32_t node) const { return nodes_[node].core && !nodes_[node].frozen; }

  std::vector<ClusterOptions> options_;
  std::vector<Membership> stored_ = {Membership{}};
  std::vector<Node> nodes_;
  std::vector<uint64_t> incarnations_;  // by node: the current Timer::incarnation
  std::map<Queue, std::deque<Event>> queues_;
  std::set<std::pair<uint32_t, uint32_t>> blocked_;
  std::set<Timer> timers_;
  uint64_t order_ = 0;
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
