// The struct Envelope, which holds a message between nodes with its header fields, and the list of
// all message kinds. A *node* is a process of a training job, and a *worker* is a training thread.
//
// All protocols of a node share one link (connection) to each peer. Each protocol is implemented by
// a state machine. The upper byte of a Kind selects the one that receives the message, and the
// generation in the envelope (a number that increases whenever a node fails, leaves or joins) lets
// a node discard messages from before such a change. The list of kinds names the header that
// defines each protocol's message bodies.
#pragma once

#include <cstdint>

#include "hemiola/core/memory/bytes.h"
#include "hemiola/core/types.h"

namespace hemiola {

// Increase this whenever the layout or the meaning of anything that is sent between nodes changes.
// Nodes with different versions refuse to connect, with an error that names both versions.
inline constexpr uint16_t kWireVersion = 34;
// What a link adds to the body of each message (net/framing.h).
inline constexpr size_t kFrameHeaderBytes = 44;

// The state machine that a message, a timer or a worker's request is for. It is the upper byte of a
// Kind.
enum class StateMachineId : uint8_t {
  link = 0,     // the handshake of a connection
  cluster = 1,  // the set of nodes, assignment of work, and barriers
  table = 2,    // parameter tables, whose rows are distributed over the nodes
  average = 3,  // averaging of model replicas
  files = 4,    // file transfer
  steps = 5,    // reproducible synchronous training (hemiola/exact_steps.h)
  record = 6    // performance measurements for the job's report (record/state_machine.h)
};

// Whether a state machine keeps its timers when the set of nodes changes. The timers of all other
// state machines are cancelled then.
constexpr bool keeps_timers(StateMachineId id) {
  return id == StateMachineId::cluster || id == StateMachineId::record;
}

enum class Kind : uint16_t {
  // Handled by the network layer, which opens and closes links. No state machine sees it.
  goodbye = 0x0003,  // the sender is about to close the link, and gives its reason

  // Between the nodes and the leader, which coordinates the job (cluster/messages.h). A block is a
  // part of the training data that is assigned to one worker.
  join = 0x0101,         // a node asks to join the job
  membership = 0x0102,   // the leader's list of the job's nodes
  ready = 0x0103,        // a node has the links that it needs, and can serve its parameters
  start = 0x0104,        // all nodes are ready, so work continues
  heartbeat = 0x0105,    // the sender is alive
  failed = 0x0106,       // a node reports a failure that may end the job
  finished = 0x0107,     // a worker has finished
  end = 0x0108,          // the job is over, or a request to join is refused
  want_block = 0x0110,   // a worker asks for blocks
  give_block = 0x0111,   // the answer to want_block
  reduce_part = 0x0112,  // a contribution to a sum over all workers
  reduce_sum = 0x0113,   // the result of that sum
  blocks_done = 0x0114,  // these blocks are finished
  ask_leave = 0x0115,    // a node asks the leader to let it leave, or to end the whole job

  // Parameter tables (table/messages.h).
  table_frame = 0x0201,  // a bundle of requests, rows and updates
  acked = 0x021b,        // only acknowledges messages (StreamHead below)

  // Averaging of model replicas (average/replicas/messages.h). A round is one exchange, and a chunk
  // is a piece of the model. Other averaging methods reuse some of the kinds below, with meanings
  // that their own headers describe.
  idle = 0x0301,           // a worker has run out of data in this epoch
  chunk_part = 0x0302,     // all-reduce: one node's contribution to a chunk
  chunk_mean = 0x0303,     // all-reduce: the mean of a chunk
  average_acked = 0x0305,  // only acknowledges messages
  chunk_taken = 0x0306,    // flow control: the sender has processed a chunk
  // Averaging with the neighbours in a graph. If a round may go ahead without the slow workers, the
  // rounds are grouped into cycles. A cycle lasts until every edge of a spanning tree has been
  // used, that is, until the two ends of each edge have averaged with each other.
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
  accept = 0x0321,   // the partner agrees
  busy = 0x0322,     // the partner declines
  // Averaging in groups of workers (average/groups/messages.h). Here a block is a range of the
  // model, whose mean one member of the group computes.
  member_ready = 0x0340,  // a group member has finished a step, or has run out of data
  begin_round = 0x0341,   // a round begins
  block = 0x0342,         // the sender's values of a block
  block_delta = 0x0343,   // the change that brings the receiver's values of a block to the mean
  trade = 0x0344,         // the group will average with another group
  block_mean = 0x0345,    // a group's mean of a block, for the other group
  regroup = 0x0346,       // a new division into groups, for the first worker of each group
  speeds = 0x0347,        // the step time of each member
  drained = 0x0348,       // to a member out of data: its group has no averaging under way
  regrouped = 0x034a,     // the new division into groups, for the members

  // File transfer: a request and its answer (transfer/calls.h).
  ask_file = 0x0401,
  give_file = 0x0402,

  // Synchronous steps, whose micro-batches the leader assigns to the nodes (steps/messages.h). Each
  // node sums the gradients of its micro-batches, and an all-reduce adds these sums. The state of a
  // node is its model and its optimiser. In a local step, each node trains its own replica without
  // waiting for the others.
  steps_acked = 0x0501,           // only acknowledges messages
  step_status = 0x0502,           // a node's progress, sent after the set of nodes has changed
  open_step = 0x0503,             // the leader announces the current step
  arrival = 0x0504,               // a node is ready to begin a step or a collective operation
  proceed = 0x0505,               // the node may continue after its arrival
  steps_failed = 0x0506,          // the job cannot continue
  assignment = 0x0510,            // micro-batches for a node to compute
  claim = 0x0511,                 // asks whether to add a micro-batch to the node's sum
  claim_answer = 0x0512,          // the answer to claim
  micro_batches_added = 0x0513,   // the node has added these micro-batches to its sum
  revoke_lease = 0x0514,          // the leader asks a node to give assigned micro-batches back
  lease_returned = 0x0515,        // the answer to revoke_lease
  begin_sum = 0x0520,             // all micro-batches are computed, so the all-reduce begins
  partial_sum = 0x0521,           // one node's sum of a chunk of the gradient
  summed_chunk = 0x0522,          // the total of a chunk over all nodes
  has_result = 0x0523,            // the node has the result of the step
  send_state = 0x0530,            // tells a node to send its state to other nodes
  state_chunk = 0x0531,           // a piece of that state
  state_chunk_received = 0x0532,  // confirms a piece
  state_received = 0x0533,        // the node has the whole state
  local_step_begun = 0x0540,      // a node begins a local step
  local_step_plan = 0x0541,       // the node's micro-batches in a local step

  // Collects the performance measurements of all nodes, and synchronises their clocks
  // (record/state_machine.h).
  process_record = 0x0601,  // all measurements of one process
  record_update = 0x0602,   // what has changed in them since the last message
  time_request = 0x0603,    // a node asks the leader for its time
  time_reply = 0x0604,      // the answer to time_request
};

constexpr StateMachineId machine_of(Kind kind) {
  return static_cast<StateMachineId>(static_cast<uint16_t>(kind) >> 8);
}

// The position of a message in the sequence of messages from one node to another, which allows
// resending after a reconnection (core/streams.h).
struct StreamHead {
  // The message's sequence number. A message that only acknowledges repeats the previous number.
  uint32_t number = 0;
  uint32_t acked = 0;  // the number of the last message that the sender has received in return
};

// Identifies the request of a worker, such as a barrier or a read of rows, that began a chain of
// messages. It is used only to measure who has waited for whom (record/message_tracer.h).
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
