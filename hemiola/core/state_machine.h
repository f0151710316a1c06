// The interface between the state machines and their drivers: events, notices and the outbox.
//
// A state machine is deterministic, and has no clock, thread, socket or file. The driver delivers
// one event at a time, and time does not advance while an event is handled.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "hemiola/core/fingerprint.h"
#include "hemiola/core/log_level.h"
#include "hemiola/core/membership.h"
#include "hemiola/core/message.h"
#include "hemiola/core/types.h"
#include "hemiola/error.h"

namespace hemiola {

// Used instead of a worker's id for a thread that is not a worker, or for the node as a whole.
inline constexpr WorkerId kNoWorker{UINT32_MAX};

// A request of a worker to a state machine. The worker owns the call, but from WorkerPort::post()
// until it is done only the state machine may access it and its buffers.
struct Call {
  explicit Call(StateMachineId t) : target(t) {}

  StateMachineId target;
  WorkerId worker;
  // Empty if the call has succeeded. Otherwise wait() throws an Error with this text and code.
  std::string error;
  ErrorCode error_code = ErrorCode::invalid_input;
  // The call, possibly of another worker, that led to this one's completion. It is set only while
  // the job measures who waits for whom.
  std::optional<Cause> cause;

  // Set by the driver when the state machine has completed the call, and reset by the next post().
  std::atomic<uint32_t> done{0};
  bool is_done() const { return done.load(std::memory_order_acquire) != 0; }
  // Links the calls in the driver's queue.
  Call* next = nullptr;
};

struct MessageArrived {
  Envelope envelope;
};
struct TimerFired {
  StateMachineId target{};
  uint64_t tag = 0;
};
struct CallPosted {
  Call* call = nullptr;
};
// `again` means that the link was broken before, so messages may have been lost.
struct PeerUp {
  NodeId peer;
  bool again = false;
};
// The link has broken or could not be established.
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

// A message to this peer waits for a link that is not open yet (core/unopened_links.h).
struct LinkWanted {
  NodeId peer;
};

// All workers of this node have stopped, as StopWorkers has requested.
struct WorkersStopped {};
// This node has loaded its data, or has failed with `error`. Nodes compare the digests of their
// data; 0 means that there is nothing to compare.
struct Prepared {
  std::string error;
  uint64_t digest = 0;
  uint64_t examples = 0;                      // training examples in one epoch
  ErrorCode code = ErrorCode::invalid_input;  // of the error
  // How many state machines must report StateReady before work starts. Unless it is 0, it overrides
  // ClusterOptions::state_machines, because the scheme may have been chosen only after loading.
  // Nodes check that they agree on it.
  uint32_t state_machines = 0;
  std::vector<Fingerprint> fingerprints = {};
  Duration least_wait_for_others = {};  // before the job begins without them
};
// This node, or the whole job, is asked to shut down gracefully, for example by SIGTERM.
struct LeaveAsked {
  bool whole_job = false;
  // True if the computer stays available, so the node may stay for as long as the job needs it. If
  // false, a job that cannot continue without the node writes a checkpoint and stops.
  bool may_wait = false;
  // Its agent has given up on the launcher. If no member reaches that, the whole job shuts down.
  bool has_lost_launcher = false;
};
// The current content of the membership store. Generation 0 means that it is still empty.
struct MembershipStored {
  Membership membership;
};
// The membership store does not answer.
struct StoreLost {
  std::string why;
};

// A state machine has found a NaN or an infinity (core/finite.h).
struct StateFailed {
  std::string why;
  ErrorCode code = ErrorCode::diverged;
};

// The following types are notices, which one state machine sends to all others on its node and to
// the driver. Each generation goes through this sequence, and a membership change ends it with
// StopWorkers:
//
//   MembershipChanged, Connected, StateReady (from tables, any replicas and transfer), JobStarted
//
// On StopWorkers, the driver discards the workers' calls, makes wait() throw JobEnded, and then
// sends WorkersStopped.
struct StopWorkers {};
struct MembershipChanged {
  Membership membership;
  // The members to which a link is opened only when there is a message for them.
  std::vector<NodeId> unopened_links{};
};
// The links to all members are established or will be opened on demand.
struct Connected {};
// How many rows of failed nodes this node has restored, by source.
struct RowsRecovered {
  uint64_t from_backups = 0;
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
// The state machine of the tables, replicas or transfers is ready to work in this generation.
struct StateReady {
  StateMachineId from{};
  RowsRecovered rows{};  // restored by this node
  // Rows are still migrating from leaving nodes. The notice is sent again when they have arrived.
  bool needs_leaving_nodes = false;
  bool will_rebalance = false;  // see RebalanceReady
};
// Only on the leader: partitions have been copied to the nodes that should own them. Owners change
// only between generations, so the same members should begin a new one.
struct RebalanceReady {};

// This node is not a member of the job yet, and asks `leader` to admit it.
struct JoiningThrough {
  NodeId leader;
  std::vector<Member> started = {};  // if this node is the founder, and a launcher has listed them
};

// All nodes are ready: workers may start.
struct JobStarted {};
// The job has ended for this node, and wait() throws JobEnded in its workers.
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
  // It has `left` because its machine does not help, and should be started again as a standby.
  bool becomes_standby = false;
};
using Notice = std::variant<MembershipChanged, JobStarted, JobOver, StopWorkers, Connected,
                            StateReady, RebalanceReady, JoiningThrough>;

using Event =
    std::variant<MessageArrived, TimerFired, CallPosted, PeerUp, PeerLost, Notice, WorkersStopped,
                 MembershipStored, StoreLost, LeaveAsked, Prepared, StateFailed, LinkWanted>;

class WorkerPort;
// Blocking work for a state machine, such as writing to a disk. It has a thread of its own,
// or a fiber in the simulator. Its calls survive membership changes, and a real node waits for it
// before it ends.
using BackgroundWork = std::function<void(WorkerPort&)>;

// The effects of handling an event. Each list is carried out in order. Drivers begin with `sends`,
// so when a call completes, its messages are already on their way.
struct Outbox {
  struct Send {
    NodeId to;
    Kind kind{};
    Bytes body;
    StreamHead stream{};
    MessageTrace trace{};  // set by EventObserver (core/node_core.h)
  };
  struct Wake {
    StateMachineId target{};
    uint64_t tag = 0;
    Instant when;
  };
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
  std::vector<BackgroundWork> background;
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
    hangups.clear(), proposals.clear(), background.clear();
  }
};

class StateMachine {
 public:
  virtual ~StateMachine() = default;
  virtual void on(Event& event, Instant now, Outbox& out) = 0;
};

}  // namespace hemiola
