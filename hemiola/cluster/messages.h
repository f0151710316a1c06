// The messages of the cluster protocol, with which the nodes of a training job find each other,
// divide the work and detect failures.
//
// A node sends Join to the *leader*, the node that coordinates the job, which answers with a
// *membership*, the list of the job's nodes (its *members*). Each member opens the *links*
// (connections to other nodes) that it needs and sends Ready, and once all have, the leader sends
// Start. The *workers* (training threads) then use WantBlock, BlocksDone, ReducePart and Finished,
// until a new membership repeats the cycle or End ends the job.
//
// A *pass* visits each *block* (part) of the training data once, usually as one epoch. Passes are
// numbered, and a collective operation of the training program, such as a barrier, counts as a pass
// without blocks. A pass ends (is *closed*) with a *Reduce call*, in which all workers sum a few
// numbers; successive such sums are numbered as *rounds*. An *instance* is a number that identifies
// one process, and so tells a restarted node from its predecessor.
//
// decode() returns nullopt unless the bytes are exactly one message of that type. It checks only
// the form; the receiver must check that the content makes sense.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "hemiola/cluster/progress_log.h"
#include "hemiola/core/membership.h"
#include "hemiola/core/memory/bytes.h"
#include "hemiola/core/message.h"
#include "hemiola/core/types.h"
#include "hemiola/error.h"

namespace hemiola {

// Identifies the data that a node has loaded. `digest` is a hash of the data and of the training
// program's description of its model, such as the shapes of its parameters. It is 0 if these are
// not known.
struct DataFingerprint {
  uint64_t digest = 0;
  uint64_t examples = 0;  // training examples in one epoch
  // A node runs each of its protocols, such as that of the parameter server, as a state machine.
  // This is the number of those that store model parameters, or 0 if it is not known. It depends on
  // the method that synchronises the model between nodes, which a node may choose only after
  // loading its data, so nodes compare it to detect different choices. Before work starts, each of
  // these state machines must report that workers can use its parameters
  // (ClusterOptions::state_machines).
  uint64_t state_machines = 0;
};

// node → leader: a request to join.
struct Join {
  uint16_t version = kWireVersion;
  NodeId rank;           // the sender's number
  uint32_t nodes = 0;    // how many nodes the job starts with, in the sender's settings
  uint32_t workers = 0;  // how many workers the sender has
  uint64_t instance = 0;
  std::string address;  // where other nodes can connect to the sender
  // The sender's settings, which must equal the leader's. They are sent as text, so that a refusal
  // can name what differs.
  std::string job_summary;
  // The sender is still loading its data, and will send another Join afterwards.
  bool is_loading_data = false;
  DataFingerprint data;

  Bytes encode() const;
  // The version and the instance come first in every version of the protocol. If the sender has
  // another version, only these two are read.
  static std::optional<Join> decode(const Bytes& body);
};

// leader → all: the membership, as encode_membership() writes it (core/membership.h).

// node → leader: the node has the links that it needs, and workers can use the parameters that it
// stores. The message carries its record of finished work (`progress_log`), the number of blocks
// that its workers had received but not finished when the membership changed (`blocks_reassigned`),
// and how many of the failed nodes' rows of parameters it has recovered (`rows`).
// leader → all (as Start): all nodes are ready, and work continues from this progress log.
struct Ready {
  ProgressLog progress_log;
  uint64_t blocks_reassigned = 0;
  RowsRecovered rows;
  DataFingerprint data;
  // Rows of parameters are still being copied from nodes that are leaving the job. The message is
  // repeated when they have arrived.
  bool needs_leaving_nodes = false;

  Bytes encode() const;
  static std::optional<Ready> decode(const Bytes& body);
};
using Start = Ready;

// How well one node receives (*hears*) the messages of another, from best to worst.
enum class Reception : uint16_t {
  good,
  opening,     // the link is opened on demand (peer_connections.h), and is not open yet
  connecting,  // the first connection between the two is still being made
  overdue,     // the other node has been silent for at least three heartbeat periods
  failed       // the connection broke or could not be made, or its silence has timed out
};

// What a node knows about its link to another member.
struct LinkState {
  NodeId peer;
  Reception inbound = Reception::good;   // how this node hears the peer
  Reception outbound = Reception::good;  // how the peer last said that it hears this node

  Reception worst() const { return inbound > outbound ? inbound : outbound; }
  bool operator==(const LinkState&) const = default;
};
// A node's links that are not good in both directions; usually none.
using LinkReport = std::vector<LinkState>;

// Sent regularly on the links that heartbeat_plan.h chooses. The leader's heartbeats also say how
// long the job has run and what the workers are waiting for.
struct Heartbeat {
  uint64_t number = 0;  // counts the sender's heartbeats
  Duration elapsed;     // from the leader: how long the job has run
  // From the leader, as text for the user: what a worker is waiting for. The three texts are for a
  // worker that has asked for a block, one that is in a Reduce call, and one that has finished.
  std::string blocks_wait_for;
  std::string reduce_waits_for;
  std::string finish_waits_for;
  uint64_t instance = 0;
  bool shutting_down = false;    // the job is stopping early, so no more blocks are assigned
  bool is_loading_data = false;  // the sender is still loading its data
  // How long a worker of the sender has been blocked so far in total, for example waiting for
  // other workers. It is the mean over the sender's workers.
  Duration waited;
  LinkReport links;
  bool roll_call = false;  // asks the receiver for a heartbeat at once (roll_call.h)
  uint64_t answers = 0;    // the number of the heartbeat that asked for this one; 0: none did
  // From the leader of a job with more than 8 nodes (by default): all links must carry heartbeats,
  // because some link is overdue or has failed, or the job is starting or is changing its
  // membership. Otherwise only some do (heartbeat_plan.h).
  bool alert = false;
  bool opens_all_links = false;  // from the leader: open the links that are not open yet
  // If all workers of the sender are waiting for the result of the same round of Reduce calls, this
  // is that round.
  std::optional<uint32_t> awaited_sum;

  Bytes encode() const;
  static std::optional<Heartbeat> decode(const Bytes& body);
};

// node → leader: reports that a worker, a node or a link has failed, which may end the job.
struct Failed {
  enum class What : uint8_t {
    worker,           // subject: the failed worker, or kNoWorker for the node as a whole
    lost,             // subject: the node whose link broke
    silent,           // subject: the silent node
    unreachable,      // subject: the node that cannot be connected to
    invalid_message,  // subject: the node that sent an invalid message
    // Like `worker`, which ends the job, but for a failure whose cause lies in that worker's node.
    // The job can continue without this node.
    node_only,
  };
  What what{};
  uint32_t subject = 0;  // the number of a worker or a node, depending on `what`
  std::string text;      // describes the failure to the user
  ErrorCode code = ErrorCode::job_failed;

  bool of_worker() const { return what == What::worker || what == What::node_only; }

  Bytes encode() const;
  static std::optional<Failed> decode(const Bytes& body);
};

// node → leader: this worker has finished all its work. If `worker` is kNoWorker, the node instead
// confirms that it has received End.
struct Finished {
  WorkerId worker;

  Bytes encode() const;
  static std::optional<Finished> decode(const Bytes& body);
};

// leader → node: the job is over. If `instance` is not 0, the message instead refuses the Join of
// that process.
struct End {
  bool ok = false;  // the job has ended without an error
  uint64_t instance = 0;
  std::string reason;
  bool early = false;                      // the job is unfinished, but can be resumed
  ErrorCode code = ErrorCode::job_failed;  // the cause, unless `ok`

  Bytes encode() const;
  static std::optional<End> decode(const Bytes& body);
};

// node → leader and the second node in the membership: these blocks of the pass are finished. The
// second node records them in case the leader fails.
struct BlocksDone {
  uint32_t pass = 0;
  std::vector<BlockDone> blocks;

  Bytes encode() const;
  static std::optional<BlocksDone> decode(const Bytes& body);
};

// node → leader: a signal such as SIGTERM, or the process that started the node, has asked it to
// leave the job or to end the whole job.
struct AskLeave {
  bool whole_job = false;
  // The departure is postponed for as long as it would leave fewer than ClusterOptions::min_nodes.
  bool may_wait = false;

  Bytes encode() const;
  static std::optional<AskLeave> decode(const Bytes& body);
};

// node → leader: a worker asks for blocks (NextBlock in calls.h). Its *plan* says how the data are
// divided into blocks.
struct WantBlock {
  WorkerId worker;
  uint32_t pass = 0;
  uint64_t seed = 0;        // determines the order in which blocks are assigned
  uint32_t blocks = 0;      // how many blocks its plan has
  uint64_t plan_hash = 0;   // a hash of its plan
  uint32_t unfinished = 0;  // how many blocks it has received but not finished
  uint32_t max_blocks = 1;  // the largest number of blocks that it takes at once
  // The leader does not pause or stop the pass before it has assigned this many of the pass's
  // blocks under the current membership. This lets the blocks that a failure has interrupted be
  // repeated before the next checkpoint.
  uint32_t urgent_blocks = 0;

  Bytes encode() const;
  static std::optional<WantBlock> decode(const Bytes& body);
};

// leader → node: the answer to WantBlock.
struct GiveBlock {
  WorkerId worker;
  uint32_t pass = 0;
  std::vector<uint32_t> blocks;
  // No block is given although some are left, because the job is stopping early, or is pausing, for
  // example to write a checkpoint.
  bool blocks_withheld = false;

  Bytes encode() const;
  static std::optional<GiveBlock> decode(const Bytes& body);
};

// node → its parent in the *tree of sums*, along which the nodes add up values towards the leader
// (sum_tree.h): the contribution of some consecutive workers to a sum over all workers (Reduce in
// calls.h).
struct ReducePart {
  WorkerId worker;  // the first of these workers
  uint32_t round = 0;
  std::optional<uint32_t> closes;  // the pass that it ends
  std::vector<double> values;
  // One of the workers was refused a block (GiveBlock::blocks_withheld), so the pass does not end.
  bool blocks_withheld = false;
  // Snapshots of the variables of the user's training loops, from which a new process can continue
  // these loops (progress_log.h).
  std::vector<RestartPoint> restart_points;  // only from worker 0, and only if `closes` is set
  uint32_t workers = 1;                      // how many have contributed to `values`
  // How many BlocksDone messages the nodes of these workers have sent since their previous
  // ReducePart. Those messages go directly to the leader, which waits for them because this
  // ReducePart may overtake them.
  uint32_t block_reports = 0;
  bool resent = false;  // a link has broken, so the receiver may have this part already

  Bytes encode() const;
  static std::optional<ReducePart> decode(const Bytes& body);
};

// leader → all, down the tree of sums: the result of a round of Reduce calls.
struct ReduceSum {
  uint32_t round = 0;
  std::optional<uint32_t> closes;  // the pass that this round has ended, if any
  // totals.blocks holds the summed results of the blocks of that pass, such as their losses.
  // totals.reduced holds the sum of the workers' values, even if no pass has ended.
  PassTotals totals;
  bool shutting_down = false;  // the job is stopping early, so no further pass may begin

  Bytes encode() const;
  static std::optional<ReduceSum> decode(const Bytes& body);
};

}  // namespace hemiola
