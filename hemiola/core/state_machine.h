// The interface between the protocols and the outside world.
//
// Distributed protocols fail in rare orders of events, which tests on real sockets hardly ever
// produce. Every protocol is therefore a deterministic state machine without a clock, a thread, a
// socket or a file. It receives an Event and the current time, and appends what should happen to an
// Outbox, a list of effects such as messages to send and timers to set. A driver carries out these
// effects: net/ does so with real sockets and threads, and sim/ in virtual time with injected
// faults. Both run the same protocol code.
//
// For example, a worker (a training thread) that needs a row of parameters from another node posts
// a Call. The state machine of the parameter tables gets CallPosted and appends a message to
// `sends`. When the answer comes as MessageArrived, it appends the call to `completions`, and the
// driver wakes the worker.
//
// The driver delivers one event at a time, and time does not advance while an event is handled.
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "hemiola/core/log_level.h"
#include "hemiola/core/membership.h"
#include "hemiola/core/message.h"
#include "hemiola/core/types.h"
#include "hemiola/error.h"

namespace hemiola {

// Used instead of a worker's id for a thread that is not a worker, or for the node as a whole.
inline constexpr WorkerId kNoWorker{UINT32_MAX};

// A request of a worker to a state machine. Each protocol derives its calls from this type (see
// cluster/calls.h). The worker submits a call with post() and waits for it with wait(), which are
// methods of WorkerPort, its interface to the driver. The worker owns the call, but from post()
// until it is done only the state machine may access it and its buffers.
struct Call {
  explicit Call(StateMachineId t) : target(t) {}

  StateMachineId target;
  WorkerId worker;
  // Empty if the call has succeeded. Otherwise wait() throws an Error with this text and code.
  std::string error;
  ErrorCode error_code = ErrorCode::invalid_input;
  // The request, possibly of another worker, that began the chain of events which completed this
  // call. It is set only while the job measures who waits for whom, for its performance report.
  std::optional<Cause> cause;

  // Set by the driver when the state machine has completed the call, and reset by the next post().
  std::atomic<uint32_t> done{0};
  bool is_done() const { return done.load(std::memory_order_acquire) != 0; }
  // Links the calls in the driver's queue.
  Call* next = nullptr;
};

struct MessageArrived {
  Envelope envelope;  // the message, with header fields such as its sender and its type
};
// A timer that the state machine `target` has set with this `tag` (Outbox::Wake) is due.
struct TimerFired {
  StateMachineId target{};
  uint64_t tag = 0;
};
struct CallPosted {
  Call* call = nullptr;
};
// The link (connection) to a peer is established. `again` means that it was broken before, so
// messages may have been lost.
struct PeerUp {
  NodeId peer;
  bool again = false;
};
// The link to a peer has broken or could not be established. `why` is a human-readable reason.
struct PeerLost {
  NodeId peer;
  std::string why;  // such as "the connection was reset"; whoever reports it adds the peer's name
  bool final = false;  // the peer refused this node: do not connect again
  // The other end closed or reset the connection, as its kernel does when the process ends. A
  // connection that timed out says nothing about the process.
  bool closed = false;
  // If `final`: other_job if the peer belongs to another job, and otherwise invalid_input.
  ErrorCode code = ErrorCode::unavailable;
};

// A message to this peer is queued, because no link to the peer has been opened yet
// (core/unopened_links.h).
struct LinkWanted {
  NodeId peer;
};

// All workers of this node have stopped, as StopWorkers has requested.
struct WorkersStopped {};
// This node has loaded its data, or has failed to, in which case `error` says why. Nodes compare
// their digests (hashes of the data) to make sure that they have the same data; 0 means that there
// is nothing to compare.
struct Prepared {
  std::string error;
  uint64_t digest = 0;
  uint64_t examples = 0;                      // training examples in one epoch
  ErrorCode code = ErrorCode::invalid_input;  // of the error
  // How many of this node's state machines hold parameters of the model, and must report StateReady
  // before work starts. That depends on the method by which workers synchronise the model, which
  // may have been chosen only after loading. Unless this number is 0, it overrides the number that
  // the node was started with (ClusterOptions::state_machines). Nodes check that they agree on it,
  // as with the digest.
  uint32_t state_machines = 0;
};
// This node, or the whole job, is asked to shut down gracefully, for example by SIGTERM.
struct LeaveAsked {
  bool whole_job = false;
  // True if the computer stays available, so the node may stay for as long as the job needs it. If
  // false, a job that cannot continue without the node writes a checkpoint and stops.
  bool may_wait = false;
};
// The current content of the membership store, the service that records which nodes belong to the
// job. These nodes are the *members*, and their list is the *membership*. Its `generation` is its
// sequence number, and 0 means that there is no membership yet.
struct MembershipStored {
  Membership membership;
};
// The membership store does not answer.
struct StoreLost {
  std::string why;
};

// The model is kept in tables, whose rows are spread over the nodes, or in replicas, whole
// copies that are averaged. The state machine of the tables or replicas has found a NaN or an
// infinity, which it must not send to other nodes (core/finite.h).
struct StateFailed {
  std::string why;
  ErrorCode code = ErrorCode::diverged;
};

// The following types are notices, which one state machine sends to all others on its node and to
// the driver. Each generation (the time between two changes of the membership) goes through this
// sequence:
//
//   MembershipChanged, Connected, StateReady (from the tables and any replicas), JobStarted
//
// When the membership changes, StopWorkers follows, and the sequence repeats for the new
// generation.
//
// On StopWorkers, the driver stops this node's workers: it discards their calls, and wait() throws
// the exception JobEnded. It then sends WorkersStopped. The state machines of the tables and
// replicas get no more events, because new ones are created for the next generation
// (core/node_core.h).
struct StopWorkers {};
// A new generation begins with these nodes.
struct MembershipChanged {
  Membership membership;
  // The members to which a link is opened only when there is a message for them.
  std::vector<NodeId> unopened_links{};
};
// Messages can be sent to all members, because their links are established or will be opened on
// demand.
struct Connected {};
// How many rows of failed nodes this node has taken over and restored, by where their values came
// from.
struct RowsRecovered {
  uint64_t from_backups = 0;     // from the copies that other nodes keep
  uint64_t from_checkpoint = 0;  // their updates since that checkpoint are missing
  uint64_t initial = 0;          // no copy was left: they have their initial values again
  uint64_t maybe_stale = 0;      // from backups, but a failed node may have had newer values

  // Rows that lack, or may lack, updates from data that the job already counts as trained on.
  uint64_t lost() const { return from_checkpoint + initial + maybe_stale; }

  RowsRecovered& operator+=(const RowsRecovered& other) {
    from_backups += other.from_backups;
    from_checkpoint += other.from_checkpoint;
    initial += other.initial;
    maybe_stale += other.maybe_stale;
    return *this;
  }
};
// The state machine of the tables or replicas is ready to work in this generation.
struct StateReady {
  StateMachineId from{};  // which of these two state machines
  RowsRecovered rows{};   // restored by this node
  // Rows are still migrating from nodes that are shutting down gracefully. The notice is sent again
  // when the rows have arrived.
  bool needs_leaving_nodes = false;
};
// Only on the leader (the node that coordinates the job): partitions (groups of rows) of the tables
// have been copied to the nodes that should own (store and update) them for the load to be
// balanced. Owners change only at the start of a generation, so the same members should begin a new
// one.
struct RebalanceReady {};

// This node is not a member of the job yet, and asks `leader` to admit it.
struct JoiningThrough {
  NodeId leader;
};

// All nodes are ready: workers may start.
struct JobStarted {};
// The job has ended for this node, and wait() throws JobEnded in its workers. `ok` means that there
// was no failure. core/exit_status.h turns this into an exit status.
struct JobOver {
  bool ok = false;
  std::string reason;
  // Only this node ends, because the others have removed it from the job (fenced it off), or
  // because it has lost contact with them and cannot wait. The others may continue.
  bool fenced = false;
  // The job is unfinished but can be resumed. It was asked to stop (if `ok`), or computers or links
  // have failed.
  bool early = false;
  // Only this node ends. It has shut down gracefully and has handed over its part of the model, or
  // it has found that the job ended while it was absent.
  bool left = false;
  // Only this node ends, because one of its workers has failed. The others continue.
  bool node_only_failure = false;
  // If not ok: the specific cause, if one is known. Read it with code_of() in core/exit_status.h.
  ErrorCode code = ErrorCode::job_failed;
};
using Notice = std::variant<MembershipChanged, JobStarted, JobOver, StopWorkers, Connected,
                            StateReady, RebalanceReady, JoiningThrough>;

using Event =
    std::variant<MessageArrived, TimerFired, CallPosted, PeerUp, PeerLost, Notice, WorkersStopped,
                 MembershipStored, StoreLost, LeaveAsked, Prepared, StateFailed, LinkWanted>;

// The effects of handling an event. Each list is carried out in order. Drivers begin with `sends`,
// so when a call completes, its messages are already on their way.
struct Outbox {
  struct Send {
    NodeId to;
    Kind kind{};  // the type of the message
    Bytes body;
    StreamHead stream{};   // sequence numbers for resending; delivered as Envelope::stream
    MessageTrace trace{};  // timing for profiling; set by EventObserver (core/node_core.h)
  };
  // A timer, which causes TimerFired{target, tag} at the time `when`.
  struct Wake {
    StateMachineId target{};
    uint64_t tag = 0;
    Instant when;
  };
  // A request to connect to a peer.
  struct Dial {
    NodeId peer;
    std::string address;
    // The peer has listened at `address` before. If its computer now refuses the connection, the
    // process has ended, and PeerLost with `closed` follows at once.
    bool has_listened = false;
  };
  // Asks the membership store to replace generation `after` by `membership` (compare-and-swap). The
  // answer is MembershipStored with whatever the store then holds.
  struct Proposal {
    Generation after;
    Membership membership;
  };
  // A line of the log.
  struct Line {
    Level level{};
    std::string text;
  };

  std::vector<Send> sends;  // to any node, this one included
  // One TimerFired each. A state machine cannot cancel a timer, only ignore it, but a change of the
  // membership cancels some (keeps_timers() in core/message.h).
  std::vector<Wake> wakes;
  std::vector<Call*> completions;
  std::vector<Notice> notices;
  std::vector<Dial> dials;      // connect to a peer: PeerUp or PeerLost follows
  std::vector<NodeId> hangups;  // close the link to a peer; PeerLost may follow
  std::vector<Proposal> proposals;
  std::vector<Line> lines;

  void send(NodeId to, Kind kind, Bytes body) { sends.push_back({to, kind, std::move(body)}); }
  void wake_at(StateMachineId target, Instant when, uint64_t tag) {
    wakes.push_back({target, tag, when});
  }
  void complete(Call& call) { completions.push_back(&call); }
  void complete(Call& call, std::string error, ErrorCode code = ErrorCode::invalid_input) {
    call.error = std::move(error);
    call.error_code = code;
    completions.push_back(&call);
  }
  void notify(Notice notice) { notices.push_back(std::move(notice)); }
  void dial(NodeId peer, std::string address, bool has_listened = false) {
    dials.push_back({peer, std::move(address), has_listened});
  }
  void log(Level level, std::string text) { lines.push_back({level, std::move(text)}); }

  void clear() {
    sends.clear(), wakes.clear(), completions.clear();
    notices.clear(), dials.clear(), lines.clear();
    hangups.clear(), proposals.clear();
  }
};

class StateMachine {
 public:
  virtual ~StateMachine() = default;
  // Handles one event, and appends its effects to `out`.
  virtual void on(Event& event, Instant now, Outbox& out) = 0;
};

}  // namespace hemiola
