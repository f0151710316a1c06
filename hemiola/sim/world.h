// The deterministic simulator. It runs all nodes, their workers and the network in one thread and
// in virtual time, and a seed reproduces a run bit for bit. For this to hold, simulated code must
// not depend on a real clock, on memory addresses, or on the order of a hash table.
#pragma once

#include <deque>
#include <exception>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "hemiola/core/node_core.h"
#include "hemiola/core/worker_port.h"
#include "hemiola/sim/computer.h"
#include "hemiola/sim/event_queue.h"
#include "hemiola/sim/faults.h"
#include "hemiola/sim/network.h"
#include "hemiola/sim/trace.h"
#include "hemiola/sim/worker.h"

namespace hemiola::sim {

struct WorldOptions {
  uint64_t seed = 1;
  NetworkModel network;
  ComputerModel computer;
  std::vector<Fault> faults;

  Instant deadline{seconds(1e6).ns};  // the run stops here, finished or not
  size_t max_events = SIZE_MAX;       // and after this many events

  // The loop's time to handle an event or send a message, and for each byte of its body.
  Duration loop_cost_per_message = microseconds(1);
  double loop_ns_per_byte = 0.1;
  Duration call_cost = nanoseconds(100);  // how long a worker needs to post a call
  // Passing a call to the event loop, or back, takes between this and twice as long.
  Duration hand_over = microseconds(1);
  Duration start_spread = milliseconds(1);  // nodes and workers start within this time

  // If set, it replaces the size of a message's body in the models of the network and the loops.
  std::function<size_t(Kind, size_t body_bytes)> modelled_size;
  // Called whenever a message leaves a node, with its size including its header.
  std::function<void(uint64_t bytes)> on_departure;

  size_t stack_bytes = 256 << 10;  // of each worker
  // Keeps the trace as text, not only as a hash.
  bool record_trace = false;
  // Hashing the contents of large messages takes up to a tenth of the running time.
  bool hashes_messages = true;

  // Simulates an external membership store.
  bool membership_store = false;
  bool store_accepts_all = false;  // a negative control
  // Like the launcher (launcher/roster.h), the store ignores a minority's proposals to remove the
  // others for this long, if it hears those.
  Duration store_prefers_majority_for = seconds(30);
  // Creates the NodeCore and the workers' code of a restarted node.
  std::function<std::pair<std::unique_ptr<NodeCore>, std::function<void(WorkerPort&)>>(NodeId)>
      create_process;

  std::function<void(Instant, NodeId, Level, std::string_view)> log;
  // Called after each event of a state machine, to check invariants. run() passes exceptions on.
  std::function<void()> after_event;
};

struct Outcome {
  bool finished = false;  // the job is over on all nodes that have not been killed
  // How it ended: the first failure, or else success. A result that ends only one node, such as
  // its removal from the job, is used only if there is no other kind.
  JobOver over;
  Instant end;
  uint64_t trace_hash = 0;
  uint64_t events = 0;       // handled by state machines
  std::string stuck_reason;  // if not finished: why, and which workers wait where
};

struct NodeCounters {
  uint64_t messages_sent = 0;
  uint64_t bytes_sent = 0;  // including the messages' headers
  uint64_t messages_received = 0;
  uint64_t messages_lost = 0;  // sent without a connection, or lost with it
  uint64_t events = 0;         // handled by its state machines
  Duration loop_busy;          // the total time for which its event loop was busy
};

class World {
 public:
  explicit World(WorldOptions options);
  // Ends all workers that still run, by making their blocking calls throw JobEnded.
  ~World();
  World(const World&) = delete;
  World& operator=(const World&) = delete;

  // Nodes must be added in the order of their ids, from 0.
  void add_node(std::unique_ptr<NodeCore> core, std::function<void(WorkerPort&)> worker_main);

  // Adds a node that is absent until a `restart` fault starts it.
  void add_absent();

  // Call it before run() to use a fixed membership without cluster state machines. Each node gets
  // the membership, every PeerUp and JobStarted, and the run ends when all workers have returned.
  // With `when_ready`, nodes first get Connected, and JobStarted once all have sent StateReady.
  void start_without_cluster(Membership membership, bool when_ready = false);

  // Starts each cluster state machine with a TimerFired of tag 0, and runs until the job is over
  // everywhere, nothing more can happen, or a limit is reached. All workers have then ended.
  // Rethrows what a worker threw, except for JobEnded. Call it once.
  Outcome run();

  // Adds a fault. It may also be called during the run.
  void inject(const Fault& fault);

  Instant now() const { return now_; }
  // For a model of a device that blocks its caller. Null unless a worker or background work runs.
  WorkerPort* running_worker() const { return running_; }
  size_t nodes() const { return nodes_.size(); }
  NodeCore& core(NodeId id) { return *node(id).core; }
  const NodeCounters& counters(NodeId id) const { return nodes_[id.value]->counters; }
  // REQUIRES: run() has been called.
  const Network& network() const { return *network_; }
  Network& network() { return *network_; }
  bool alive(NodeId id) const { return !nodes_[id.value]->killed; }
  const Membership& membership_in_store() const { return stored_; }
  const Trace& trace() const { return trace_; }
  const WorldOptions& options() const { return options_; }

 private:
  friend class Worker;

  // The types up to `leave_asked` go to a node's event loop, and the World handles the others.
  enum class EventType : uint8_t {
    message,
    timer,
    call,
    peer_up,
    peer_lost,  // such a connection has ended, or could not be made
    workers_stopped,
    stored,  // the membership store reports its content
    store_lost,
    leave_asked,
    loop,  // a node's event loop has time for its next event
    resume,
    connect,  // a request for a connection reaches the peer
    fault,
    release,         // a link delivers the messages that cut() has held back
    ask_store,       // the membership store gets a proposal, or sends its content after a fault
    half_open_ends,  // see half_open()
    freeze_ends
  };

  // A pending event. Its index in records_ is called its slot.
  struct Record {
    EventType type{};
    bool admitted = false;    // message: Network::admit() has added the time to receive it
    bool again = false;       // peer_up: the peer was connected before
    bool closed = false;      // peer_lost: the other end has closed the connection
    LeaveAsked request = {};  // leave_asked
    Kind kind{};
    bool is_from_background = false;  // call
    NodeId node;                      // the node that gets the event
    NodeId peer;                      // the sender of a message, or the other end of a connection
    // For a timer, its state machine. Otherwise a copy of Link::generation, Node::freeze_number or
    // Worker::turn_, depending on the type. The event is outdated once that counter has changed.
    uint32_t number = 0;
    // A second such copy: Link::ended for events of a connection, Node::incarnation for timers and
    // calls that survive a membership change, and Node::generation for the others.
    uint32_t age = 0;
    std::shared_ptr<const Outbox::Proposal> proposal = nullptr;  // ask_store: the new membership
    Generation generation;
    uint64_t tag = 0;  // TimerFired::tag for a timer; else the index of a worker or a fault
    Call* call = nullptr;
    const char* why = "";
    Bytes body;
    StreamHead stream;
    MessageTrace trace;
  };

  // Invariant: while the inbox is not empty and the node not frozen, a `loop` event is scheduled.
  struct Node {
    std::unique_ptr<NodeCore> core;
    std::function<void(WorkerPort&)> worker_main;
    std::deque<uint32_t> inbox;  // slots, in order of arrival
    Instant busy_until;
    bool loop_due = false;  // a `loop` event is scheduled
    bool killed = false;
    bool started = false;  // has seen JobStarted
    bool over = false;
    bool stopping_workers = false;  // for a membership change
    uint32_t incarnation = 0;       // numbers the processes that ran as this node
    uint32_t generation = 0;        // counts its kills, its restarts and the stops of its workers
    JobOver result;                 // how the job has ended, if `over`
    Member self;
    std::vector<uint32_t> workers, background;  // indices into workers_
    NodeCounters counters;
    bool frozen = false;
    uint32_t freeze_number = 0;
    Instant frozen_since;
    Instant frozen_until;
    int64_t frozen_ns = 0;  // the total length of earlier freezes
    // The slots of the `resume` events that became due during the freeze, and their due times.
    std::vector<std::pair<uint32_t, Instant>> stalled;
    Instant cut_from_store_until;
    Instant slow_until;
    double slow_factor = 1;
  };

  Node& node(NodeId id) { return *nodes_[id.value]; }
  bool gone(NodeId id) const { return nodes_[id.value]->killed || nodes_[id.value]->over; }

  // The queue of pending events.
  uint32_t allocate(Record record);
  void release_slot(uint32_t slot);
  void push(Instant at, Record record);
  void push_slot(Instant at, uint32_t slot);
  void push_call(const Worker& caller, Call& call, Instant at);
  void push_resume(const Worker& worker, Instant at);
  Instant hand_over(Instant at);  // `at` plus a delay; see WorldOptions::hand_over
  Duration time_for(Duration cost, Worker& worker);
  size_t modelled_size(Kind kind, const Bytes& body) const {
    return options_.modelled_size ? options_.modelled_size(kind, body.size()) : body.size();
  }

  // The steps of run().
  void start();
  void dispatch(uint32_t slot);
  void arrive(uint32_t slot);  // a message reaches the receiver's end of its link
  void stand_in_for_heartbeat(Record message);
  void enqueue(uint32_t slot);  // puts the event into its node's inbox
  void schedule_loop(NodeId id, Node& node);
  void run_loop_once(NodeId id);
  void handle(NodeId id, uint32_t slot);
  Event event_of(Record& record);
  void note(const Record& record);  // adds it to the trace
  // Performs the effects in out_. The loop has already spent `cost_ns` on the event.
  void carry_out(NodeId id, int64_t cost_ns);
  // Sends a message with depart(), or queues it while its connection is being established.
  void transmit(NodeId from, Outbox::Send& send, Instant at);
  void depart(uint32_t slot, Instant at);  // hands a message to the network
  void complete(NodeId id, Call& call, Instant at);
  void act_on(NodeId id, Notice& notice);
  void start_workers(NodeId id);
  void start_in_background(NodeId id, BackgroundWork work, Instant at);
  void stop_workers(NodeId id);
  void report_if_workers_stopped(NodeId id);
  bool is_stale(const Record& record);  // a call or timer that is outdated; see Record::age
  void ask_store(const Record& record);
  bool evicts_majority(const Membership& next);
  void notify_of_store(NodeId id);  // schedules a `stored` event for the node
  void update_outcome(const JobOver& over);
  void end_job(NodeId id, const JobOver& over);
  void resume(uint32_t slot);
  bool done() const;
  Outcome conclude(std::string stuck);     // `stuck` says why the run has not finished, or is empty
  std::string describe_remaining() const;  // for Outcome::stuck_reason
  // Ends the remaining workers by throwing JobEnded out of their waits.
  void unwind_workers(const std::string& reason);

  // Connections and faults. A Link outlives the connections that use it.

  // If `to` has listened before, a refusal shows that it has ended and is reported as `closed`.
  void dial(NodeId from, NodeId to, Instant at, bool has_listened = false);
  void connect(const Record& record);
  void peer_up(uint32_t slot);
  void schedule_peer_lost(NodeId at_end, NodeId peer, const char* why, Instant at,
                          bool closed = false);
  void apply(const Fault& fault);
  // With `reset`, each end is told that the other has closed the connection.
  void drop_connection(NodeId a, NodeId b, Instant down_until, bool reset);
  // Breaks the connection such that `a` notices at once, and `b` only at `end`.
  void half_open(NodeId a, NodeId b, Instant end);
  void end_half_open(const Record& record);
  void reset_link(Link& link);  // closes the link and drops its messages
  void drop_events(std::vector<uint32_t>& slots);
  void cut(NodeId from, NodeId to, Instant end);  // holds messages back until release()
  void release(NodeId from, NodeId to);
  void freeze_node(NodeId id, Instant end);
  void thaw_node(NodeId id);
  void kill_node(NodeId id);
  void restart_node(NodeId id);
  void leave(NodeId id);  // closes the connections of a node whose job is over
  // Closes `id`'s end of the connection. The peer learns of it after `later` plus the network's
  // latency, and not before it has received all messages that were sent.
  void close(NodeId id, NodeId peer, Duration later, const char* why);

  WorldOptions options_;
  Instant now_;
  Random ties_;  // orders events of the same instant
  Random random_;
  Trace trace_;
  EventQueue queue_;
  std::vector<Record> records_;  // by slot
  std::vector<uint32_t> free_slots_;
  std::vector<std::unique_ptr<Node>> nodes_;
  std::unique_ptr<Network> network_;
  std::vector<Fault> faults_;
  std::vector<std::unique_ptr<Worker>> workers_;  // in order of their start
  Worker* running_ = nullptr;
  Membership stored_;  // in the membership store
  Instant store_outage_until_, store_outage_noticed_at_;
  std::optional<Instant> minority_since_;  // its first proposal under `stored_`
  Outbox out_;
  uint64_t events_ = 0;
  uint64_t popped_ = 0;  // events taken from the queue
  bool ran_ = false;
  size_t nodes_left_ = 0;                         // live nodes on which the job is not over
  size_t workers_left_ = 0;                       // running workers on live nodes
  std::unique_ptr<Membership> fixed_membership_;  // the membership of start_without_cluster()
  size_t not_ready_ = 0;    // for start_without_cluster(): nodes yet to send StateReady
  size_t not_started_ = 0;  // for start_without_cluster(): nodes yet to get JobStarted
  bool any_over_ = false;
  JobOver over_;
  std::string ended_;           // the reason that unwind_workers() gives to the workers
  std::exception_ptr failure_;  // what a worker's code has thrown
};

}  // namespace hemiola::sim
