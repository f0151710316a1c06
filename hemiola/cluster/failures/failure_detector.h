// Detects peers that have gone silent. Broken connections are not handled here.
//
// A node that was itself suspended, or stuck in a busy loop, has heard nobody during that time. The
// detector notices the gap between its own checks and does not count it against the peers.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "hemiola/cluster/options.h"
#include "hemiola/core/membership.h"
#include "hemiola/core/types.h"

namespace hemiola {

// What a node expects from a peer, as heartbeat_plan.h decides.
enum class Expectation : uint8_t {
  heartbeats,  // they should come regularly, so a long silence is a failure
  answer,      // the reply to a probe; only is_overdue() notices its absence
  nothing
};

struct PeerHistory {
  Instant heard;  // when it was last heard, or the connection to it was established
  bool is_silence_logged = false;  // since it was heard
  Duration longest;  // the longest gap between its heartbeats; shrinks by 2 % with each one
  Expectation expected = Expectation::heartbeats;
  Instant expected_since;  // when `expected` was set; silence before then does not count
};

enum class Silence : uint8_t { none, warn, failed };

struct SilenceVerdict {
  Silence what = Silence::none;
  std::string reason;  // unless `what` is none
};

// Under OnSilence::remove, the limit is four times the longest recent gap between the peer's
// heartbeats, from `replacement_time` to `silence_limit`, so it adapts to the load. Under
// OnSilence::end it is `silence_limit`, and OnSilence::wait only warns. `busy_allowance` extends
// all limits.
SilenceVerdict judge_silence(NodeId peer, const PeerHistory& history, Instant now,
                             const ClusterOptions& options);

struct ReplacementCost {
  double start_seconds = 0;           // of a new process
  double state_bytes = 0;             // that it has to receive
  bool has_only_exact_steps = false;  // and no tables
};

// For ClusterOptions::replacement_time. In exact steps all machines wait for a silent one, but
// would go on while its replacement starts, if the job can lose it. Then only the state counts.
Duration replacement_time(const ReplacementCost& cost, const std::vector<Member>& members,
                          uint32_t min_nodes);

class FailureDetector {
 public:
  explicit FailureDetector(const ClusterOptions& options) : options_(options) {}

  void watch(NodeId peer, Instant now) { peers_[peer] = {now, {}, {}}; }
  void forget(NodeId peer) { peers_.erase(peer); }

  // Sets what is expected of a peer, if watch() was called for it. While the answer to a probe is
  // outstanding, Expectation::nothing is ignored.
  void expect(NodeId peer, Expectation expected, Instant now);

  // Records a heartbeat, unless nothing is expected of the peer. Returns a line for the log if it
  // ends a silence that was logged.
  std::optional<std::string> heard(NodeId peer, Instant now);

  // True if an expected heartbeat or answer has not come for three heartbeat periods plus
  // `busy_allowance`. That alone is no failure, but when the link to one peer fails, it shows
  // whether the links to others are affected too.
  bool is_overdue(NodeId peer, Instant now) const;

  // When the peer was last heard; nothing if it is not watched.
  std::optional<Instant> last_heard(NodeId peer) const;

  struct Finding {
    NodeId peer;
    SilenceVerdict verdict;
  };
  struct Findings {
    std::optional<std::string> stall_warning;  // for the log: this node was suspended or busy
    Duration absence{};                        // for how long it was suspended or busy
    std::vector<Finding> peers;                // peers that are silent for too long
  };
  // REQUIRES: called about once per heartbeat period; a gap of four periods or more means that this
  // node was suspended or busy.
  Findings judge(Instant now);

 private:
  const ClusterOptions& options_;
  std::map<NodeId, PeerHistory> peers_;
  std::optional<Instant> judged_;
};

}  // namespace hemiola
