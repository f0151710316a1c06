// Detects peers that have gone silent. Nodes send each other heartbeats, and each node judges its
// peers by when it last heard from them. Broken connections are not handled here, but in
// ClusterStateMachine::on_peer_lost().
//
// A node that was itself suspended, or stuck in a busy loop, has heard nobody during that time. The
// detector notices the gap between its own checks and does not count it against the peers.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "hemiola/cluster/options.h"
#include "hemiola/core/types.h"

namespace hemiola {

// What a node expects to receive from a peer. In a job of more than 8 nodes (by default), not all
// pairs of nodes need to exchange heartbeats; heartbeat_plan.h decides which do.
enum class Expectation : uint8_t {
  heartbeats,  // they should come regularly, so a long silence is a failure
  answer,      // the reply to a probe (a single ping); only is_overdue() notices its absence
  nothing
};

// What is known of one peer.
struct PeerHistory {
  Instant heard;  // when it was last heard, or the connection to it was established
  // How long it had been silent at the last warning; 0: no warning since it was heard.
  Duration logged_silence;
  Duration longest;  // the longest gap between its heartbeats; shrinks by 2 % with each one
  Expectation expected = Expectation::heartbeats;
  Instant expected_since;  // when `expected` was set; silence before then does not count
};

// What a peer's silence calls for: nothing, a warning in the log, or treating the peer as failed.
enum class Silence : uint8_t { none, warn, failed };

struct SilenceVerdict {
  Silence what = Silence::none;
  std::string reason;  // unless `what` is none
};

// Decides whether a peer's silence deserves a warning or counts as a failure. It is a pure
// function. If `options.on_silence` is OnSilence::remove, silent peers are dropped from the job.
// The silence that counts as a failure is then four times the longest recent gap between the
// peer's heartbeats, but at least 2 s and at most `options.silence_limit`. It thus adapts to the
// load of machines and links, and needs no tuning. With OnSilence::end, under which a silent peer
// ends the job, the limit is always `options.silence_limit`. With OnSilence::wait there are only
// warnings. All limits are extended by `options.busy_allowance`, the time for which a healthy node
// may be too busy to send heartbeats.
SilenceVerdict judge_silence(NodeId peer, const PeerHistory& history, Instant now,
                             const ClusterOptions& options);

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
  std::optional<Instant> judged_;  // when judge() was last called
};

}  // namespace hemiola
