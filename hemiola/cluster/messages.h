// The bodies of all cluster messages. decode() returns nothing unless the bytes are exactly one
// such message. It checks the form only; the reader judges whether the message makes sense.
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

// The data that a node has read; digest 0: not known.
struct DataMark {
  uint64_t digest = 0;
  uint64_t examples = 0;
};

// node → leader: let me in.
struct Join {
  uint16_t version = kWireVersion;
  NodeId rank;
  uint32_t nodes = 0;
  uint32_t workers = 0;
  uint64_t instance = 0;
  uint64_t job_hash = 0;
  std::string address;
  std::string job_summary;
  bool reads = false;  // its data; it asks again when it has them
  DataMark data;

  Bytes encode() const;
  // Version and instance come first in all versions. Of another version only they are read.
  static std::optional<Join> decode(const Bytes& body);
};

// leader → all: the view, as encode_membership() writes it (core/membership.h).

// node → leader: I am connected to all and have what I need. This is what I know of the work, how
// many blocks my workers had in hand, and which rows of others I have recovered.
// leader → all: everyone is ready; continue from here.
struct Ready {
  ProgressLog progress_log;
  uint64_t blocks_again = 0;
  RowsRecovered rows;
  DataMark data;
  bool needs_leavers = false;  // rows still move; the message comes again when they have

  Bytes encode() const;
  static std::optional<Ready> decode(const Bytes& body);
};
using Start = Ready;

// How well one node hears another, from best to worst.
enum class Reception : uint16_t {
  good,
  connecting,  // the two have only just met in a membership, and have no connection yet
  overdue,     // some heartbeats are missing
  failed       // the connection broke, could not be made, or has been silent for too long
};

// What a node knows about its link to another member.
struct LinkState {
  NodeId peer;
  Reception inbound = Reception::good;   // how this node hears the peer
  Reception outbound = Reception::good;  // how the peer last said that it hears this node

  Reception worst() const { return inbound > outbound ? inbound : outbound; }
};
// A node's links that are not good in both directions; usually none.
using LinkReport = std::vector<LinkState>;

// On every link. The leader's also tell how long the job has run, and whom workers wait for.
struct Heartbeat {
  uint64_t number = 0;
  Duration elapsed;
  std::string blocks_wait_for;
  std::string reduce_waits_for;
  std::string finish_waits_for;
  uint64_t instance = 0;
  bool winds_up = false;  // the job is to end: nobody gets another block
  bool reads = false;     // the sender still reads its data
  Duration waited;        // by a worker of the sender for others, in all
  LinkReport links;
  bool roll_call = false;  // asks the receiver for a heartbeat at once (roll_call.h)
  uint64_t answers = 0;    // the number of the heartbeat that asked for this one; 0: none did

  Bytes encode() const;
  static std::optional<Heartbeat> decode(const Bytes& body);
};

// node → leader: a failure that may end the job.
struct Failed {
  enum class What : uint8_t {
    worker,       // subject: the worker, or kNoWorker
    lost,         // subject: the node whose link broke
    silent,       // subject: the silent node
    unreachable,  // subject: the node that cannot be connected to
    nonsense,     // subject: the node that sent it
    alone,        // subject: the worker; only its node needs to leave
  };
  What what{};
  uint32_t subject = 0;
  std::string text;
  ErrorCode code = ErrorCode::job_failed;

  bool of_worker() const { return what == What::worker || what == What::alone; }

  Bytes encode() const;
  static std::optional<Failed> decode(const Bytes& body);
};

// node → leader: this worker has finished; kNoWorker: the node confirms the end of the job.
struct Finished {
  WorkerId worker;

  Bytes encode() const;
  static std::optional<Finished> decode(const Bytes& body);
};

// leader → node: the job is over; or, if instance is not 0, that instance may not join.
struct End {
  bool ok = false;
  uint64_t instance = 0;
  std::string reason;
  bool early = false;                      // as in JobOver
  ErrorCode code = ErrorCode::job_failed;  // as in JobOver

  Bytes encode() const;
  static std::optional<End> decode(const Bytes& body);
};

// node → leader and the next in line: these blocks of the pass are done.
struct BlocksDone {
  uint32_t pass = 0;
  std::vector<BlockDone> blocks;

  Bytes encode() const;
  static std::optional<BlocksDone> decode(const Bytes& body);
};

// node → leader: I am asked to leave, or to end the job.
struct AskLeave {
  bool whole_job = false;
  bool may_wait = false;  // as in LeaveAsked

  Bytes encode() const;
  static std::optional<AskLeave> decode(const Bytes& body);
};

struct WantBlock {
  WorkerId worker;
  uint32_t pass = 0;
  uint64_t seed = 0;
  uint32_t blocks = 0;     // in the asker's plan
  uint64_t plan_hash = 0;  // of the asker's plan
  uint32_t holds = 0;      // blocks that it was given and has not done
  uint32_t most = 1;       // blocks that it takes at once

  Bytes encode() const;
  static std::optional<WantBlock> decode(const Bytes& body);
};

struct GiveBlock {
  WorkerId worker;
  uint32_t pass = 0;
  std::vector<uint32_t> blocks;
  bool cut = false;  // a block is left, but the job ends or pauses

  Bytes encode() const;
  static std::optional<GiveBlock> decode(const Bytes& body);
};

struct ReducePart {
  WorkerId worker;
  uint32_t round = 0;
  std::optional<uint32_t> closes;  // the pass that it ends
  std::vector<double> values;
  bool cut = false;                          // the worker was refused a block of the pass
  std::vector<RestartPoint> restart_points;  // only from worker 0, and only if `closes` is set

  Bytes encode() const;
  static std::optional<ReducePart> decode(const Bytes& body);
};

struct ReduceSum {
  uint32_t round = 0;
  std::optional<uint32_t> closes;
  PassTotals totals;      // of that pass; `reduced` is the sum, also if no pass ends
  bool winds_up = false;  // no pass begins after this

  Bytes encode() const;
  static std::optional<ReduceSum> decode(const Bytes& body);
};

}  // namespace hemiola
