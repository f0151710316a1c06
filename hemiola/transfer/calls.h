// The blocking calls to transfer::StateMachine, from workers and background work. Those of a worker
// end with its generation, but what they have begun goes on. Fields marked "out" are results.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "hemiola/core/state_machine.h"
#include "hemiola/transfer/snapshot.h"

namespace hemiola::transfer {

// As a holder: the leader, or any connected node if this one leads or knows of no leader.
inline constexpr NodeId kCurrentLeader{UINT32_MAX};

struct Wanted {
  std::string name;
  uint64_t id = 0;  // 0: whichever has that name
  // The first to answer is taken. The fetch fails when all have refused or left the job.
  std::vector<NodeId> holders = {};
  // Nodes that fetch the same snapshot, and pass it on if they are nearer than a holder. An address
  // is needed only before the first membership.
  std::vector<Member> relays = {};
  // A holder without the snapshot refuses only from this generation on, unless background work
  // has promised it.
  uint32_t waits_before = 0;
};

enum class Op : uint8_t { hold, fetch, start_in_background, send };

struct TransferCall : Call {
  explicit TransferCall(Op o) : Call(StateMachineId::transfer), op(o) {}
  Op op;
};

// Drops what the node holds under that name, and any download of it that no call waits for. Then it
// serves `snapshot`, if there is one. One with borrowed bytes is dropped when the workers stop.
struct Hold : TransferCall {
  explicit Hold(std::string its_name, std::optional<Snapshot> held = {})
      : TransferCall(Op::hold), name(std::move(its_name)), snapshot(std::move(held)) {}
  std::string name;
  std::optional<Snapshot> snapshot;
  bool is_being_fetched = false;  // its files grow as Fetch::offset says
};

// Continues the node's download of that name if it has the same id, and otherwise replaces it.
// Fails with ErrorCode::unavailable.
struct Fetch : TransferCall {
  enum class Into : uint8_t {
    listing,
    memory,  // the node then holds the snapshot too, unless it has done so already
    chunks,  // the call returns the next few, and is repeated
  };

  Fetch(Wanted what, Into how) : TransferCall(Op::fetch), wanted(std::move(what)), into(how) {}
  Wanted wanted;
  Into into;
  uint64_t offset = 0;  // of the first chunk; the caller has stored all before it

  Snapshot snapshot;          // out, unless chunks are wanted
  std::vector<Bytes> chunks;  // out
};

// Returns at once. REQUIRES: the work holds the snapshot that it `promises`, if any, before it
// ends.
struct StartInBackground : TransferCall {
  StartInBackground(BackgroundWork its_work, std::string name)
      : TransferCall(Op::start_in_background),
        work(std::move(its_work)),
        promises(std::move(name)) {}
  BackgroundWork work;
  std::string promises;
};

// For the state machine's own background work.
struct Send : TransferCall {
  explicit Send(Outbox::Send what) : TransferCall(Op::send), message(std::move(what)) {}
  Outbox::Send message;
  bool ends_reading = false;
};

}  // namespace hemiola::transfer
