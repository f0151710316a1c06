// The messages of the cluster protocol.
//
// A node sends Join to the leader, which answers with a membership. Each member opens its links and
// sends Ready, and once all have, the leader sends Start. The workers then use WantBlock,
// BlocksDone, ReducePart and Finished, until a new membership repeats the cycle or End ends the
// job.
//
// Decoding checks only the form; the receiver must check that the content makes sense.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "hemiola/cluster/accounts.h"
#include "hemiola/cluster/work/progress_log.h"
#include "hemiola/core/fields.h"
#include "hemiola/core/fingerprints.h"
#include "hemiola/core/membership.h"
#include "hemiola/core/memory/bytes.h"
#include "hemiola/core/message.h"
#include "hemiola/core/types.h"
#include "hemiola/error.h"

namespace hemiola {

// `digest` is a hash of a node's data and of the program's declarations, or 0 if it is not known.
struct DataFingerprint {
  uint64_t digest = 0;
  uint64_t examples = 0;  // training examples in one epoch
  // ClusterOptions::state_machines, or 0 if it is not known. Nodes compare it because they may
  // choose their scheme only after loading the data.
  uint64_t state_machines = 0;
  Fingerprints fingerprints = {};
  // As lines "key = value", so that a refusal can name what differs. It may be left out.
  std::string declarations = {};

  auto fields() { return std::tie(digest, examples, state_machines, fingerprints, declarations); }
};

// node → leader: a request to join.
struct Join {
  uint16_t version = kWireVersion;
  NodeId rank;
  uint32_t nodes = 0;  // how many nodes the job starts with, in the sender's settings
  uint32_t workers = 0;
  uint64_t instance = 0;
  std::string address;
  // The sender's settings, as text so that a refusal can name what differs from the leader's.
  std::string job_summary;
  // The sender is still loading its data, and will send another Join afterwards.
  bool is_loading_data = false;
  DataFingerprint data;
  FailureDomain domain = {};
  bool is_launchers = false;
  uint32_t restored_routes = 0;    // see Gateway::restored_routes()
  Duration waits_for_others = {};  // see StartGate; 0 for ClusterOptions::join_timeout

  Member as_member() const { return {rank, address, workers, {}, instance, domain, is_launchers}; }
  auto fields() {
    return std::tie(version, instance, rank, nodes, workers, address, job_summary, is_loading_data,
                    data, domain, is_launchers, restored_routes, waits_for_others);
  }
};

// The version and the instance come first in every version of the protocol. If the sender has
// another version, only these two are read.
inline std::optional<Join> decode_join(const Bytes& body) {
  Reader in(body);
  const Join header{.version = in.get<uint16_t>(), .instance = in.get<uint64_t>()};
  return in.ok() && header.version != kWireVersion ? header : try_decode<Join>(body);
}

// leader → all: a Membership (core/membership.h). With a membership store, one goes only from or to
// a member that is cut off from it (membership/store_monitor.h).

// node → leader: the node has its links and its parameters. `blocks_reassigned` counts the blocks
// that its workers left unfinished at the membership change.
// leader → all (as Start): all nodes are ready, and work continues from this progress log.
struct Ready {
  ProgressLog progress_log;
  uint64_t blocks_reassigned = 0;
  RowsRecovered rows;
  DataFingerprint data;
  // Rows are still being copied from leaving nodes. The message is repeated when they have arrived.
  bool needs_leaving_nodes = false;

  auto fields() {
    return std::tie(progress_log, blocks_reassigned, rows, data, needs_leaving_nodes);
  }
};
using Start = Ready;

// How well one node hears another, from best to worst.
enum class Reception : uint16_t {
  good,
  opening,     // the link is opened on demand (peer_connections.h), and is not open yet
  connecting,  // the first connection between the two is still being made
  overdue,     // the other node has been silent for at least three heartbeat periods
  failed       // the connection broke or could not be made, or its silence has timed out
};

struct LinkState {
  NodeId peer;
  Reception inbound = Reception::good;   // how this node hears the peer
  Reception outbound = Reception::good;  // how the peer last said that it hears this node

  Reception worst() const { return inbound > outbound ? inbound : outbound; }
  bool operator==(const LinkState&) const = default;
};
// A node's links that are not good in both directions; usually none.
using LinkReport = std::vector<LinkState>;

enum class StoreAccess : uint8_t { none, through_member, direct };

// Sent regularly on the links that heartbeat_plan.h chooses.
struct Heartbeat {
  uint64_t number = 0;  // counts the sender's heartbeats
  Duration elapsed;     // from the leader: how long the job has run
  uint64_t instance = 0;
  bool shutting_down = false;  // the job is stopping early, so no more blocks are assigned
  LinkReport links;
  bool roll_call = false;  // asks the receiver for a heartbeat at once (roll_call.h)
  uint64_t answers = 0;    // the number of the heartbeat that asked for this one; 0: none did
  // From the leader of a large job: all links must carry heartbeats (heartbeat_plan.h).
  bool alert = false;
  bool opens_all_links = false;  // from the leader: open the links that are not open yet
  // The round of Reduce for which all workers of the sender are waiting, if any.
  std::optional<uint32_t> awaited_sum;
  Activities activities = 0;  // of the sender's workers; from the leader, of all
  HangLimits hang_limits;
  std::vector<Debt> debts;  // from the leader
  StoreAccess store_access = StoreAccess::direct;

  auto fields() {
    return std::tie(number, elapsed, instance, shutting_down, links, roll_call, answers, alert,
                    opens_all_links, awaited_sum, activities, hang_limits, debts, store_access);
  }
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
  uint32_t subject = 0;
  std::string text;
  ErrorCode code = ErrorCode::job_failed;

  bool of_worker() const { return what == What::worker || what == What::node_only; }

  auto fields() { return std::tie(what, subject, text, code); }
  bool is_valid() const { return what <= What::node_only; }
};

// node → leader: this worker has finished all its work. If `worker` is kNoWorker, the node instead
// confirms that it has received End.
struct Finished {
  WorkerId worker;

  auto fields() { return std::tie(worker); }
};

// leader → node: the job is over. If `instance` is not 0, the message instead refuses the Join of
// that process.
struct End {
  bool ok = false;
  uint64_t instance = 0;
  std::string reason;
  bool early = false;                      // the job is unfinished, but can be resumed
  ErrorCode code = ErrorCode::job_failed;  // the cause, unless `ok`
  Fingerprints expected_code = {};         // the leader's, if it refuses a process for its code

  auto fields() { return std::tie(ok, instance, reason, early, code, expected_code); }
};

// node → leader and the second node in the membership: these blocks of the pass are finished. The
// second node records them in case the leader fails.
struct BlocksDone {
  uint32_t pass = 0;
  std::vector<BlockDone> blocks;

  auto fields() { return std::tie(pass, blocks); }
};

// node → leader: the node has been asked to leave, or to end the whole job.
struct AskLeave {
  bool whole_job = false;
  // The departure is postponed for as long as it would leave fewer than ClusterOptions::min_nodes.
  bool may_wait = false;
  bool hangs = false;  // the sender leaves even if the job is stopping, or then has to stop

  auto fields() { return std::tie(whole_job, may_wait, hangs); }
};

// leader → a node that waits to join, or is about to be dismissed (standbys/standbys.h).
struct Standby {
  std::string reason;

  auto fields() { return std::tie(reason); }
};

// leader → node, with only `peer`: Kind::measure_link. node → leader: Kind::link_measured.
struct LinkMeasured {
  NodeId peer;
  double round_trip = 0;  // in seconds
  double bytes_per_second = 0;

  auto fields() { return std::tie(peer, round_trip, bytes_per_second); }
};

// node → leader: a worker asks for blocks. See NextBlock in calls.h for the fields.
struct WantBlock {
  WorkerId worker;
  uint32_t pass = 0;
  uint64_t seed = 0;
  uint32_t blocks = 0;  // how many blocks its plan has
  uint64_t plan_hash = 0;
  uint32_t unfinished = 0;
  uint32_t max_blocks = 1;
  bool may_stop = true;

  auto fields() {
    return std::tie(worker, pass, seed, blocks, plan_hash, unfinished, max_blocks, may_stop);
  }
};

// leader → node: the answer to WantBlock.
struct GiveBlock {
  WorkerId worker;  // kNoWorker: pauses a pass of fixed blocks, for which nobody asks
  uint32_t pass = 0;
  std::vector<uint32_t> blocks;
  // Blocks are left, but the job is stopping early or pausing.
  bool blocks_withheld = false;

  auto fields() { return std::tie(worker, pass, blocks, blocks_withheld); }
};

// node → its parent (sum_tree.h): the contribution of some consecutive workers to a Reduce.
struct ReducePart {
  WorkerId worker;  // the first of these workers
  uint32_t round = 0;
  std::optional<uint32_t> closes;  // the pass that it ends
  std::vector<double> values;
  // One of the workers was refused a block (GiveBlock::blocks_withheld), so the pass does not end.
  bool blocks_withheld = false;
  uint32_t workers = 1;  // how many have contributed to `values`
  // How many BlocksDone messages the nodes of these workers have sent since their previous
  // ReducePart. Those messages go directly to the leader, which waits for them because this
  // ReducePart may overtake them.
  uint32_t block_reports = 0;
  bool resent = false;  // a link has broken, so the receiver may have this part already

  auto fields() {
    return std::tie(worker, round, closes, values, blocks_withheld, workers, block_reports, resent);
  }
};

// leader → all, down the tree of sums: the result of a round of Reduce calls.
struct ReduceSum {
  uint32_t round = 0;
  std::optional<uint32_t> closes;  // the pass that this round has ended, if any
  // totals.reduced is set even if no pass has ended.
  PassTotals totals;
  bool shutting_down = false;  // the job is stopping early, so no further pass may begin

  auto fields() { return std::tie(round, closes, totals, shutting_down); }
};

}  // namespace hemiola
