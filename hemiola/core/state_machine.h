// A machine is one protocol as a pure state: an event and the time go in, effects come out. It has
// no clock, thread, socket or file.
//
// A driver (net/ for real, sim/ in virtual time) hands a machine one event at a time, and then
// carries out the effects in the outbox, in order. Time stands still while an event is handled.
#pragma once

#include <atomic>
#include <memory>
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

class ProgressLog;

// In the place of a worker: another thread, or the node as a whole.
inline constexpr WorkerId kNoWorker{UINT32_MAX};

// What a worker asks of a machine. Folders derive their calls from it (table/rows/calls.h,
// cluster/calls.h). The worker owns the call, but only the machine may touch it, buffers included,
// from post until it is done.
struct Call {
  explicit Call(StateMachineId t) : target(t) {}

  StateMachineId target;
  WorkerId worker;
  // Empty when the call succeeded; else one sentence for the user, thrown by wait().
  std::string error;
  ErrorCode error_code = ErrorCode::invalid_input;  // of that exception

  // Set by the driver when the machine has completed the call; reset before the next post.
  std::atomic<uint32_t> done{0};
  bool is_done() const { return done.load(std::memory_order_acquire) != 0; }
  Call* next = nullptr;  // for the driver: the next call that waits for the loop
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
// The link to a peer works. `again`: it broke before, so messages may be missing.
struct PeerUp {
  NodeId peer;
  bool again = false;
};
// The link to a peer broke, or could not be made; `why` is for people.
struct PeerLost {
  NodeId peer;
  std::string why;
  bool final = false;  // the peer refused this node: do not dial again
  // The other end closed or reset the connection, as its kernel does when the process ends. A
  // connection that timed out says nothing about the process.
  bool closed = false;
  ErrorCode code = ErrorCode::unavailable;  // if final: other_job or invalid_input
};

// All workers of this node have ended, as Parting asked.
struct Parted {};
// This node has read its data, or cannot: then `error` says why. Nodes with other data have another
// digest; 0: there is none to compare.
struct Prepared {
  std::string error;
  uint64_t digest = 0;
  uint64_t examples = 0;
  ErrorCode code = ErrorCode::invalid_input;   // of the error
  std::shared_ptr<const ProgressLog> resumed;  // the log from which the job resumes; null: none
};
// The user or the system asks this node to leave in order, or the whole job to end in order.
struct LeaveAsked {
  bool whole_job = false;
  // The machine stays available, so the node may stay for as long as the job needs it. Otherwise a
  // job that cannot continue without the node writes a checkpoint and stops.
  bool may_wait = false;
};
// What the membership store holds now; epoch 0: no membership yet.
struct MembershipStored {
  Membership membership;
};
// The membership store does not answer.
struct StoreLost {
  std::string why;
};

// A machine of shared state has found a value that it must not share (core/finite.h).
struct StateFailed {
  std::string why;
  ErrorCode code = ErrorCode::diverged;
};

// What one machine of a node tells the others of the same node. Each generation has this order:
// MembershipChanged, Connected, StateReady of each machine of shared state, JobStarted. When the
// membership changes, Parting follows, and then the same again under the new view.
//
// Parting: the driver ends this node's workers (their calls are forgotten, their waits throw
// JobEnded) and then sends Parted. From then on the machines of shared state get no events; new
// ones replace them under the next view (core/node_core.h).
struct Parting {};
struct MembershipChanged {
  Membership membership;
};
// The links to all members work.
struct Connected {};
// How many rows of lost nodes this node has restored as their new owner, by where they came from.
struct RowsRecovered {
  uint64_t from_backups = 0;
  uint64_t from_checkpoint = 0;  // or from an older copy; either way without their latest updates
  uint64_t initial = 0;          // no copy was left: they have their initial values again
  uint64_t maybe_stale = 0;      // from backups, but they may have moved on to a node that is lost

  // Rows that lack, or may lack, updates of work that counted as done.
  uint64_t lost() const { return from_checkpoint + initial + maybe_stale; }

  RowsRecovered& operator+=(const RowsRecovered& other) {
    from_backups += other.from_backups;
    from_checkpoint += other.from_checkpoint;
    initial += other.initial;
    maybe_stale += other.maybe_stale;
    return *this;
  }
};
// A machine of shared state is ready to work under this view.
struct StateReady {
  StateMachineId from{};
  RowsRecovered rows{};        // restored by this node
  bool needs_leavers = false;  // rows still move; it is told again when they have
};
// All nodes are ready: workers may start.
struct JobStarted {};
// The job is over; `ok`: as planned. Waits of workers throw JobEnded.
struct JobOver {
  bool ok = false;
  std::string reason;
  bool fenced = false;  // only this node ends: the others removed it and go on
  bool early = false;   // unfinished, and can go on: as asked (ok), or because machines failed
  bool left = false;    // only this node ends, in order: the others have its state
  bool alone = false;   // only this node ends: its worker failed, and the others go on
  // If not ok: the specific cause, if one is known. Read it with code_of() in core/exit_status.h.
  ErrorCode code = ErrorCode::job_failed;
};
using Notice = std::variant<MembershipChanged, JobStarted, JobOver, Parting, Connected, StateReady>;

using Event = std::variant<MessageArrived, TimerFired, CallPosted, PeerUp, PeerLost, Notice, Parted,
                           MembershipStored, StoreLost, LeaveAsked, Prepared, StateFailed>;

// Effects; each list keeps its order. Drivers carry out `sends` first: when a call is completed,
// its messages are on their way.
struct Outbox {
  struct Send {
    NodeId to;
    Kind kind{};
    Bytes body;
    StreamHead stream{};  // drivers bring it to the Envelope
  };
  struct Wake {
    StateMachineId target{};
    uint64_t tag = 0;
    Instant when;
  };
  struct Dial {
    NodeId peer;
    std::string address;
  };
  // Asks the membership store to replace the view of epoch `after` by `view`. MembershipStored
  // answers with the view that the store then holds.
  struct Proposal {
    Generation after;
    Membership membership;
  };
  struct Line {
    Level level{};
    std::string text;
  };

  std::vector<Send> sends;  // to any member, this node included
  std::vector<Wake> wakes;  // one TimerFired each; a timer cannot be cancelled, only ignored
  std::vector<Call*> completions;
  std::vector<Notice> notices;
  std::vector<Dial> dials;      // connect to a peer: PeerUp or PeerLost follows
  std::vector<NodeId> hangups;  // close the link to a peer; nothing follows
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
  void tell(Notice notice) { notices.push_back(std::move(notice)); }
  void dial(NodeId peer, std::string address) { dials.push_back({peer, std::move(address)}); }
  void say(Level level, std::string text) { lines.push_back({level, std::move(text)}); }

  void clear() {
    sends.clear(), wakes.clear(), completions.clear();
    notices.clear(), dials.clear(), lines.clear();
    hangups.clear(), proposals.clear();
  }
};

class StateMachine {
 public:
  virtual ~StateMachine() = default;
  virtual void on(Event& event, Instant now, Outbox& out) = 0;
};

}  // namespace hemiola
