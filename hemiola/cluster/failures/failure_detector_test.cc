#include "hemiola/cluster/failures/failure_detector.h"

#include <gtest/gtest.h>

namespace hemiola {
namespace {

constexpr NodeId kPeer{2};

Instant at(double s) { return Instant{} + seconds(s); }

TEST(JudgeSilence, A_silent_peer_is_awaited_as_long_as_replacing_it_takes_but_at_most_30_seconds) {
  for (const auto& [replacement, limit] : {std::pair{5, 5}, {12, 12}, {300, 30}}) {
    const ClusterOptions o{.on_silence = OnSilence::remove,
                           .replacement_time = seconds(replacement)};
    EXPECT_EQ(judge_silence(NodeId{1}, {}, Instant{} + seconds(limit - 0.1), o).what,
              Silence::warn);
    EXPECT_EQ(judge_silence(NodeId{1}, {}, Instant{} + seconds(limit), o).what, Silence::failed);
  }
}

TEST(ReplacementTime, Exact_steps_that_can_go_on_wait_for_3_s_or_as_long_as_the_state_would_take) {
  const auto time = [](std::vector<uint64_t> machines, uint32_t min_nodes, bool is_exact,
                       double bytes = 125e6) {
    std::vector<Member> members(machines.size());
    for (size_t n = 0; n < members.size(); ++n) members[n].domain.machine = machines[n];
    return replacement_time({24, bytes, is_exact}, members, min_nodes).seconds();
  };
  EXPECT_EQ(time({1, 2, 3}, 1, true), 3);
  EXPECT_EQ(time({1, 2, 3}, 1, true, 1.5e9), 12);
  EXPECT_EQ(time({1, 2, 3}, 1, false), 25);
  EXPECT_EQ(time({1, 2, 2}, 1, true), 3);
  EXPECT_EQ(time({1, 2, 2}, 2, true), 25);
  EXPECT_EQ(time({1, 1}, 1, true), 25);
  EXPECT_EQ(time({}, 1, true), 25);
}

TEST(FailureDetector, A_short_silence_causes_no_warning) {
  const ClusterOptions o;
  EXPECT_EQ(judge_silence(kPeer, {at(10), {}}, at(12.9), o).what, Silence::none);
}

TEST(FailureDetector, A_silence_causes_one_warning_after_3_s) {
  const ClusterOptions o;
  const SilenceVerdict first = judge_silence(kPeer, {at(10), {}}, at(13.1), o);
  EXPECT_EQ(first.what, Silence::warn);
  EXPECT_EQ(first.reason, "node 2 has been silent for 3.1 s: waiting for it");
  EXPECT_EQ(judge_silence(kPeer, {at(10), true}, at(100), o).what, Silence::none);
}

TEST(FailureDetector, Reaching_the_silence_limit_is_a_failure_only_if_the_options_say_so) {
  ClusterOptions o;
  o.silence_limit = seconds(5);
  EXPECT_EQ(judge_silence(kPeer, {at(0), true}, at(9), o).what, Silence::none);
  o.on_silence = OnSilence::end;
  const SilenceVerdict verdict = judge_silence(kPeer, {at(0), true}, at(5), o);
  EXPECT_EQ(verdict.what, Silence::failed);
  EXPECT_EQ(verdict.reason, "node 2 has been silent for 5 s");
}

TEST(FailureDetector, A_node_that_is_busy_with_a_large_model_is_not_removed) {
  ClusterOptions o;
  o.on_silence = OnSilence::remove;
  EXPECT_EQ(judge_silence(kPeer, {at(0), {}}, at(8), o).what, Silence::failed);
  o.busy_allowance = seconds(7);
  EXPECT_EQ(judge_silence(kPeer, {at(0), {}}, at(8), o).what, Silence::none);
  EXPECT_EQ(judge_silence(kPeer, {at(0), {}}, at(9), o).what, Silence::failed);
}

// Judges every 250 ms from `from` to `until`. Returns the first finding.
std::optional<FailureDetector::Finding> watch(FailureDetector& detector, double from,
                                              double until) {
  for (double t = from; t <= until; t += 0.25) {
    auto findings = detector.judge(at(t));
    if (!findings.peers.empty()) return findings.peers.front();
  }
  return std::nullopt;
}

TEST(FailureDetector, The_limit_for_removing_a_peer_adapts_to_its_longest_heartbeat_gap) {
  ClusterOptions o;
  o.on_silence = OnSilence::remove;
  const auto limit = [&](Duration longest) {
    for (double t = 0;; t += 0.1) {
      if (judge_silence(kPeer, {at(0), {}, longest}, at(t), o).what == Silence::failed) return t;
    }
  };
  EXPECT_NEAR(limit(milliseconds(250)), 2, 0.15);
  EXPECT_NEAR(limit(seconds(1)), 4, 0.15);
  EXPECT_NEAR(limit(seconds(100)), 30, 0.15);
  FailureDetector detector(o);
  detector.watch(kPeer, at(0));
  detector.heard(kPeer, at(1.5));  // a late heartbeat raises the limit from 2 s to 6 s
  for (double t = 1.5; t < 7.5; t += 0.25) {
    const auto early = watch(detector, t, t);
    EXPECT_TRUE(!early || early->verdict.what == Silence::warn) << t;
  }
  const auto found = watch(detector, 7.5, 7.5);
  ASSERT_TRUE(found);
  EXPECT_EQ(found->verdict.what, Silence::failed);
}

TEST(FailureDetector, The_return_of_a_silent_peer_is_logged_once) {
  const ClusterOptions o;
  FailureDetector detector(o);
  detector.watch(kPeer, at(0));
  EXPECT_FALSE(detector.heard(kPeer, at(1)));
  ASSERT_TRUE(watch(detector, 1, 5));
  EXPECT_EQ(detector.heard(kPeer, at(13.3)), "node 2 is responding again after 12.3 s");
  EXPECT_FALSE(detector.heard(kPeer, at(13.4)));
}

TEST(FailureDetector, A_forgotten_peer_is_not_judged) {
  const ClusterOptions o;
  FailureDetector detector(o);
  detector.watch(kPeer, at(0));
  detector.forget(kPeer);
  EXPECT_FALSE(watch(detector, 0, 20));
  EXPECT_FALSE(detector.heard(kPeer, at(20)));
}

TEST(FailureDetector, A_pause_of_this_node_does_not_count_as_silence_of_its_peers) {
  const ClusterOptions o;
  FailureDetector detector(o);
  detector.watch(kPeer, at(0));
  EXPECT_FALSE(watch(detector, 0, 1));
  const auto findings = detector.judge(at(61));
  EXPECT_EQ(findings.stall_warning, "node 0 was stalled for 60 s");
  EXPECT_TRUE(findings.peers.empty());
  const auto found = watch(detector, 61.25, 70);
  ASSERT_TRUE(found);
  EXPECT_EQ(found->verdict.reason, "node 2 has been silent for 3 s: waiting for it");
}

}  // namespace
}  // namespace hemiola
