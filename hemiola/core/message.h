// The envelope of a message between nodes, and the list of all message kinds.
//
// All protocols of a node share one link to each peer. The upper byte of a Kind selects the state
// machine that receives the message, and the generation in the envelope (a number that increases
// whenever a node fails, leaves or joins) lets a node discard messages from before such a change.
// Each protocol defines the bodies in its own messages.h.
#pragma once

#include <cstdint>

#include "hemiola/core/memory/bytes.h"
#include "hemiola/core/types.h"

namespace hemiola {

// Increase this whenever the layout or the meaning of anything that is sent between nodes changes.
// Nodes with different versions refuse each other and name both versions.
inline constexpr uint16_t kWireVersion = 25;
// What a link adds to the body of each message (net/framing.h).
inline constexpr size_t kFrameHeaderBytes = 44;

// The state machine that a message, a timer or a call is for. It is the upper byte of a Kind.
enum class StateMachineId : uint8_t {
  link = 0,     // the handshake of a connection
  cluster = 1,  // membership, assignment of work, and barriers
  table = 2,    // parameter tables, whose rows are distributed over the nodes
  average = 3,  // averaging of model replicas
  files = 4,    // file transfer
  steps = 5,    // reproducible synchronous training (hemiola/exact_steps.h)
  record = 6    // the record of the run (record/state_machine.h)
};

// Whether a state machine keeps its timers when the set of nodes changes.
constexpr bool keeps_timers(StateMachineId id) {
  return id == StateMachineId::cluster || id == StateMachineId::record;
}

enum class Kind : uint16_t {
  // link: handled by the network layer, never seen by a state machine
  hello = 0x0001,
  refuse = 0x0002,

  // cluster/messages.h
  join = 0x0101,
  membership = 0x0102,
  ready = 0x0103,
  start = 0x0104,
  heartbeat = 0x0105,
  failed = 0x0106,
  finished = 0x0107,
  end = 0x0108,
  want_block = 0x0110,
  give_block = 0x0111,
  reduce_part = 0x0112,
  reduce_sum = 0x0113,
  blocks_done = 0x0114,
  ask_leave = 0x0115,

  // table/messages.h
  table_frame = 0x0201,
  acked = 0x021b,

  // average/replicas/messages.h
  idle = 0x0301,
  chunk_part = 0x0302,
  chunk_mean = 0x0303,
  average_acked = 0x0305,
  chunk_taken = 0x0306,
  mix = 0x0310,
  skip = 0x0311,
  done = 0x0312,
  close = 0x0313,
  subtree_used = 0x0314,
  cycle = 0x0315,
  ask_ended = 0x0317,
  ended = 0x0318,
  propose = 0x0320,
  accept = 0x0321,
  busy = 0x0322,
  push = 0x0330,
  member_ready = 0x0340,
  begin_round = 0x0341,
  block = 0x0342,
  block_delta = 0x0343,
  trade = 0x0344,
  block_mean = 0x0345,
  regroup = 0x0346,
  speeds = 0x0347,
  drained = 0x0348,
  regrouped = 0x034a,

  // transfer/calls.h
  ask_file = 0x0401,
  give_file = 0x0402,

  // steps/messages.h
  steps_acked = 0x0501,
  step_status = 0x0502,
  open_step = 0x0503,
  arrival = 0x0504,
  proceed = 0x0505,
  steps_failed = 0x0506,
  assignment = 0x0510,
  claim = 0x0511,
  claim_answer = 0x0512,
  micro_batches_added = 0x0513,
  revoke_lease = 0x0514,
  lease_returned = 0x0515,
  begin_sum = 0x0520,
  partial_sum = 0x0521,
  summed_chunk = 0x0522,
  has_result = 0x0523,
  send_state = 0x0530,
  state_chunk = 0x0531,
  state_chunk_received = 0x0532,
  state_received = 0x0533,
  local_step_begun = 0x0540,
  local_step_plan = 0x0541,

  // record/state_machine.h
  process_record = 0x0601,
  record_update = 0x0602,
  time_request = 0x0603,
  time_reply = 0x0604,
};

constexpr StateMachineId machine_of(Kind kind) {
  return static_cast<StateMachineId>(static_cast<uint16_t>(kind) >> 8);
}

// The position of a message in the stream between two nodes, which allows resending after a
// reconnection (core/streams.h).
struct StreamHead {
  // The message's sequence number. A message that only acknowledges repeats the previous number.
  uint32_t number = 0;
  uint32_t acked = 0;  // the last message that the sender has received from the other side
};

// The call of a worker that began a chain of events. It serves only for the record of the run,
// which says who has waited for whom (record/message_tracer.h).
struct Cause {
  static constexpr uint16_t kNone = UINT16_MAX;

  NodeId node;
  uint16_t worker = kNone;  // the lower bits of its WorkerId
  Instant time;             // on the clock of the node that has this object
};

// When a message was sent, and its Cause, in a form that another node can read.
struct MessageTrace {
  uint32_t sent_us = 0;       // the lower bits of the time that the nodes share; 0 if not known
  uint32_t cause_age_us = 0;  // when the message was sent
  uint16_t cause_node = Cause::kNone;
  uint16_t cause_worker = Cause::kNone;
};

// A link keeps the order of its messages; messages over different links may overtake each other.
struct Envelope {
  NodeId from;
  NodeId to;
  Generation generation;
  Kind kind{};
  Bytes body;
  StreamHead stream{};
  MessageTrace trace{};
};

}  // namespace hemiola
