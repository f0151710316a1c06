#include "hemiola/cluster/failures/failure_detector.h"

#include <algorithm>

#include "hemiola/cluster/log_text.h"

namespace hemiola {
namespace {

constexpr int64_t kSilenceLimitFactor = 4;  // times the longest recent gap between heartbeats
constexpr int64_t kOverdueHeartbeats = 3;
constexpr int64_t kDecayPercent = 2;  // how much the longest gap decays with each heartbeat
constexpr double kAssumedBytesPerSecond = 125e6;

}  // namespace

SilenceVerdict judge_silence(NodeId peer, const PeerHistory& history, Instant now,
                             const ClusterOptions& o) {
  if (history.expected != Expectation::heartbeats) return {};
  const Duration silence = now - std::max(history.heard, history.expected_since) - o.busy_allowance;
  const std::string description =
      name_of(peer) + " has been silent for " + text_of(now - history.heard);
  if (o.on_silence == OnSilence::remove) {
    const Duration adaptive_limit{kSilenceLimitFactor * history.longest.ns};
    if (silence >= std::min(o.silence_limit, std::max(o.replacement_time, adaptive_limit))) {
      return {Silence::failed, description};
    }
  }
  if (silence < o.silence_warn) return {};
  if (o.on_silence == OnSilence::end && silence >= o.silence_limit) {
    return {Silence::failed, description};
  }
  if (history.is_silence_logged) return {};
  return {Silence::warn, description + ": waiting for it"};
}

Duration replacement_time(const ReplacementCost& cost, const std::vector<Member>& members,
                          uint32_t min_nodes) {
  std::map<uint64_t, uint32_t> nodes_by_machine;
  for (const Member& member : members) ++nodes_by_machine[member.domain.machine];
  const bool can_lose_any = std::ranges::all_of(nodes_by_machine, [&](const auto& machine) {
    return members.size() - machine.second >= min_nodes;
  });
  const double transfer = cost.state_bytes / kAssumedBytesPerSecond;
  if (cost.has_only_exact_steps && can_lose_any && !members.empty())
    return std::max(kSilenceInExactSteps, seconds(transfer));
  return std::max(kShortestReplacementTime, seconds(cost.start_seconds + transfer));
}

void FailureDetector::expect(NodeId peer, Expectation expected, Instant now) {
  const auto at = peers_.find(peer);
  if (at == peers_.end() || at->second.expected == expected) return;
  PeerHistory& history = at->second;
  if (history.expected == Expectation::answer && expected == Expectation::nothing) return;
  if (history.expected == Expectation::nothing) history.heard = now;
  history.expected = expected;
  history.expected_since = now;
}

std::optional<std::string> FailureDetector::heard(NodeId peer, Instant now) {
  const auto at = peers_.find(peer);
  if (at == peers_.end() || at->second.expected == Expectation::nothing) return std::nullopt;
  const PeerHistory before = at->second;
  const Duration decayed{before.longest.ns * (100 - kDecayPercent) / 100};
  at->second = {now, {}, std::max(now - before.heard, decayed)};
  if (before.expected == Expectation::answer) at->second.expected = Expectation::nothing;
  if (!before.is_silence_logged) return std::nullopt;
  return name_of(peer) + " is responding again after " + text_of(now - before.heard);
}

bool FailureDetector::is_overdue(NodeId peer, Instant now) const {
  const auto at = peers_.find(peer);
  return at != peers_.end() && at->second.expected != Expectation::nothing &&
         (now - at->second.heard - options_.busy_allowance).ns >=
             kOverdueHeartbeats * options_.heartbeat.ns;
}

std::optional<Instant> FailureDetector::last_heard(NodeId peer) const {
  const auto at = peers_.find(peer);
  return at == peers_.end() ? std::nullopt : std::optional(at->second.heard);
}

FailureDetector::Findings FailureDetector::judge(Instant now) {
  Findings findings;
  const Duration gap = judged_ ? now - *judged_ : Duration{};
  judged_ = now;
  if (gap >= seconds(4 * options_.heartbeat.seconds())) {
    findings.absence = gap - options_.heartbeat;
    for (auto& [peer, history] : peers_) {
      history.heard = std::min(now, history.heard + findings.absence);
      history.expected_since = std::min(now, history.expected_since + findings.absence);
    }
    if (gap >= options_.silence_warn + options_.busy_allowance) {
      findings.stall_warning = name_of(options_.self) + " was stalled for " + text_of(gap);
    }
  }
  for (auto& [peer, history] : peers_) {
    SilenceVerdict verdict = judge_silence(peer, history, now, options_);
    if (verdict.what == Silence::none) continue;
    history.is_silence_logged = true;
    findings.peers.push_back({peer, std::move(verdict)});
  }
  return findings;
}

}  // namespace hemiola
