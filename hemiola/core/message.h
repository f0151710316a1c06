// The envelope of a message between nodes, and the list of all message kinds. All protocols of a
// node share one link to each peer; the upper byte of a Kind selects the receiving state machine.
#pragma once

#include <cstdint>

#include "hemiola/core/memory/bytes.h"
#include "hemiola/core/types.h"

namespace hemiola {

// Increase this whenever the layout or the meaning of anything that is sent between nodes changes.
// Nodes with different versions refuse to connect, with an error that names both versions.
inline constexpr uint16_t kWireVersion = 53;
// What a link adds to the body of each message (net/framing.h).
inline constexpr size_t kFrameHeaderBytes = 44;
// If a link has carried no heartbeat for this long, any bytes that arrive stand in for one. This is
// twice the usual interval, and less than the time after which a heartbeat is overdue.
inline constexpr Duration kHeartbeatIsLate = milliseconds(500);

enum class StateMachineId : uint8_t {
  link = 0,  // the handshake of a connection
  cluster = 1,
  table = 2,
  average = 3,
  transfer = 4,
  steps = 5,
  record = 6
};

// Whether the state machine's timers survive a membership change.
constexpr bool keeps_timers(StateMachineId id) {
  return id == StateMachineId::cluster || id == StateMachineId::record;
}

enum class Kind : uint16_t {
  // Handled by the driver. No state machine sees it.
  goodbye = 0x0003,  // the sender is about to close the link, and gives its reason

  // Between the nodes and the leader (cluster/messages.h).
  join = 0x0101,
  membership = 0x0102,
  ready = 0x0103,  // a node has the links that it needs, and can serve its parameters
  start = 0x0104,  // all nodes are ready, so work continues
  heartbeat = 0x0105,
  failed = 0x0106,    // a node reports a failure that may end the job
  finished = 0x0107,  // a worker has finished
  end = 0x0108,       // the job is over, or a request to join is refused
  proposal = 0x0109,  // a membership, which the receiver passes on to the store
  want_block = 0x0110,
  give_block = 0x0111,
  reduce_part = 0x0112,  // a contribution to a sum over all workers
  reduce_sum = 0x0113,   // the result of that sum
  blocks_done = 0x0114,
  ask_leave = 0x0115,  // a node asks the leader to let it leave, or to end the whole job
  standby = 0x0120,    // the leader says why the node's machine does not take part
  measure_link = 0x0121,
  link_measured = 0x0122,
  probe = 0x0123,  // the receiver sends the body back
  probe_echo = 0x0124,

  // Parameter tables (table/messages.h).
  table_frame = 0x0201,  // a bundle of requests, rows and updates
  table_chunk = 0x0202,  // a part of a table_frame that is too large for one message
  acked = 0x021b,        // only acknowledges messages (StreamHead below)

  // Averaging (average/replicas/messages.h). Other schemes reuse some of these kinds, with meanings
  // that their own headers describe.
  idle = 0x0301,           // a worker has run out of data in this epoch
  chunk_part = 0x0302,     // all-reduce: one node's contribution to a chunk
  chunk_mean = 0x0303,     // all-reduce: the mean of a chunk
  average_acked = 0x0305,  // only acknowledges messages
  chunk_taken = 0x0306,    // flow control: the sender has processed a chunk
  // Averaging with the neighbours in a graph. If rounds may skip slow workers, they are grouped
  // into cycles, each of which lasts until every edge of a spanning tree has been used.
  mix = 0x0310,           // the sender's values of a chunk
  skip = 0x0311,          // the sender does not take part in this round
  done = 0x0312,          // the sender takes part in this round
  close = 0x0313,         // workers that are still computing must skip this round
  subtree_used = 0x0314,  // all edges in the sender's subtree have been used in this cycle
  cycle = 0x0315,         // all edges of the tree have been used, so a new cycle begins
  ask_ended = 0x0317,     // asks whether all workers have finished the earlier rounds
  ended = 0x0318,         // the answer to ask_ended
  // Gossip between pairs of workers.
  propose = 0x0320,  // asks a partner to average
  accept = 0x0321,
  busy = 0x0322,
  // Averaging in groups of workers (average/groups/messages.h). Here a block is a range of the
  // model, whose mean one member of the group computes.
  member_ready = 0x0340,  // a group member has finished a step, or has run out of data
  begin_round = 0x0341,
  block = 0x0342,        // the sender's values of a block
  block_delta = 0x0343,  // the change that brings the receiver's values of a block to the mean
  trade = 0x0344,        // the group will average with another group
  block_mean = 0x0345,   // a group's mean of a block, for the other group
  regroup = 0x0346,      // a new division into groups, for the first worker of each group
  speeds = 0x0347,       // the step time of each member
  drained = 0x0348,      // to a member out of data: its group has no averaging under way
  regrouped = 0x034a,    // the new division into groups, for the members

  // Snapshots (transfer/messages.h).
  ask_snapshot = 0x0401,
  snapshot_listing = 0x0402,
  snapshot_range = 0x0403,

  // Exact and local steps (steps/messages.h).
  steps_acked = 0x0501,    // only acknowledges messages
  step_status = 0x0502,    // a node's progress, sent after a membership change
  open_step = 0x0503,      // the leader announces the current step
  arrival = 0x0504,        // a node is ready to begin a step or a collective operation
  proceed = 0x0505,        // the node may continue after its arrival
  steps_failed = 0x0506,   // the job cannot continue
  convictions = 0x0507,    // these nodes are left out
  audit_request = 0x0508,  // a micro-batch to compute only for a comparison
  audit_answer = 0x0509,
  discard_sum = 0x050a,  // the node's work in this step must not count
  sum_discarded = 0x050b,
  other_bits = 0x050c,  // a node's results have ended the promise of equal bits
  assignment = 0x0510,  // micro-batches for a node to compute
  claim = 0x0511,       // asks whether to add a micro-batch to the node's sum
  claim_answer = 0x0512,
  micro_batches_added = 0x0513,  // the node has added these micro-batches to its sum
  revoke_lease = 0x0514,         // the leader asks a node to give assigned micro-batches back
  lease_returned = 0x0515,       // the answer to revoke_lease
  begin_sum = 0x0520,            // all micro-batches are computed, so the all-reduce begins
  partial_sum = 0x0521,          // one machine's sum of a chunk of the gradient
  summed_chunk = 0x0522,         // the total of a chunk over all nodes
  has_result = 0x0523,           // the node has the result of the step
  sums_ready = 0x0524,           // the other nodes of the machine may read the sender's sums
  range_ready = 0x0525,          // they may copy the sender's next range of the result
  ranges_taken = 0x0526,         // the sender has the whole result
  memory_address = 0x0527,       // where the sender's shared memory is
  memory_addresses = 0x0528,     // the same of all nodes, from the leader
  save_state = 0x0530,           // tells a node to offer its state to other nodes
  state_offer = 0x0531,          // they may fetch it
  state_received = 0x0532,       // the node has the whole state
  state_request = 0x0533,        // a new node has no donor
  rounding_grid = 0x0534,        // for a new node, before its first open_step
  replay_time = 0x0535,          // how fast a late member catches up
  local_step_begun = 0x0540,     // a node begins a local step
  local_step_plan = 0x0541,      // the node's micro-batches in a local step
  // Tables in exact steps (steps/rows/exchange.h).
  row_plan = 0x0550,         // who holds which partition
  row_authors = 0x0551,      // for each micro-batch, the node whose gradients count
  copies_received = 0x0552,  // the node has the copies that the plan gives it
  row_piece = 0x0553,        // a part of one of the next four
  last_row_piece = 0x0554,
  read_rows = 0x0555,
  rows_read = 0x0556,
  row_gradients = 0x0557,
  partition_copy = 0x0558,

  // The performance record (record/state_machine.h).
  process_record = 0x0601,  // all measurements of one process
  record_update = 0x0602,   // what has changed in them since the last message
  time_request = 0x0603,    // a node asks the leader for its time
  time_reply = 0x0604,
};

constexpr StateMachineId machine_of(Kind kind) {
  return static_cast<StateMachineId>(static_cast<uint16_t>(kind) >> 8);
}

constexpr bool is_probe(Kind kind) { return kind == Kind::probe || kind == Kind::probe_echo; }

// Whether the body may refer to memory that its sender changes once the message has been answered,
// or once its generation has ended.
constexpr bool borrows_body(Kind kind) { return kind == Kind::partial_sum; }

// The position of a message in its stream (core/streams.h).
struct StreamHead {
  // The message's sequence number. A message that only acknowledges repeats the previous number.
  uint32_t number = 0;
  uint32_t acked = 0;  // the number of the last message that the sender has received in return
};

// The call that began a chain of messages. It is used only to measure who has waited for whom.
struct Cause {
  static constexpr uint16_t kNone = UINT16_MAX;

  NodeId node;
  uint16_t worker = kNone;  // the lower bits of its WorkerId
  Instant time;             // of the request, on the local clock, even if `node` is another node
};

// When a message was sent, and its Cause, in a form that another node can read.
struct MessageTrace {
  uint32_t sent_us = 0;       // the lower bits of the nodes' synchronised time; 0 if not known
  uint32_t cause_age_us = 0;  // the time from the Cause to the sending of the message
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
