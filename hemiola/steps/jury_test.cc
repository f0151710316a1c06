#include "hemiola/steps/jury.h"

#include <gtest/gtest.h>

#include <array>
#include <bit>
#include <cmath>

namespace hemiola::steps {
namespace {

struct Ballot {
  uint64_t machine = 0;
  double result = 0;
  bool is_newcomer = false;
  bool rounds_differently = false;  // then it contradicts nobody
  bool is_noisy = false;            // it is like the other noisy ones on further micro-batches
};

// Such as "conviction of 0 2".
std::string verdict_on(const std::vector<Ballot>& ballots) {
  std::vector<Member> members;
  ResultDigests digests;
  for (const Ballot& ballot : ballots) {
    const NodeId node{static_cast<uint32_t>(members.size())};
    members.push_back({.node = node, .domain = {.machine = ballot.machine}});
    digests[node] = {.hash = std::bit_cast<uint64_t>(ballot.result),
                     .sketch = {ballot.result},
                     .rounding = ballot.rounds_differently,
                     .is_newcomer = ballot.is_newcomer};
  }
  const auto verdict = Jury(members, false).vote(digests, [&](NodeId a, NodeId b) {
    if (ballots[a.value].is_noisy && ballots[b.value].is_noisy) return false;
    return are_far_apart(digests[a], digests[b]) && digests[a].rounding == digests[b].rounding;
  });
  if (!verdict) return "none";
  std::string text = std::array{"conviction of", "refusal of", "tie with"}[int(verdict->kind)];
  for (const NodeId loser : verdict->losers) text += " " + std::to_string(loser.value);
  return text;
}

TEST(Jury, A_machine_has_one_vote_unless_the_dispute_is_within_it) {
  EXPECT_EQ(verdict_on({{0, 1}, {1, 1}}), "none");
  EXPECT_EQ(verdict_on({{0, 2}, {0, 2}, {0, 2}, {1, 1}, {2, 1}}), "conviction of 0 1 2");
  EXPECT_EQ(verdict_on({{0, 2}, {0, 2}, {1, 1}}), "tie with 2");
  EXPECT_EQ(verdict_on({{0, 2}, {0, 1}, {1, 1}}), "conviction of 0");
  EXPECT_EQ(verdict_on({{0, 2}, {0, 1}, {0, 1}}), "conviction of 0");
}

TEST(Jury, Equal_votes_go_to_the_finite_result_and_then_to_the_member) {
  EXPECT_EQ(verdict_on({{0, NAN}, {1, 1, true}}), "conviction of 0");
  EXPECT_EQ(verdict_on({{0, 2, true}, {1, 1}}), "refusal of 0");
  EXPECT_EQ(verdict_on({{0, NAN}, {1, 1}, {2, 2}}), "tie with 2");
}

TEST(Jury, A_machine_votes_for_the_nearest_result_unless_all_are_far) {
  EXPECT_EQ(verdict_on({{0, 1.4}, {1, 1}, {2, 1.1}}), "conviction of 0");
  EXPECT_EQ(verdict_on({{0, 2}, {1, 1}, {2, 1.1, false, true}}), "conviction of 0");
  EXPECT_EQ(verdict_on({{0, 2}, {1, 1}, {2, 5, false, true}}), "tie with 1");
}

TEST(Jury, Two_machines_that_only_noise_has_put_far_apart_vote_together) {
  EXPECT_EQ(verdict_on({{0, 1e12, true}, {1, 1, false, false, true}, {2, 2, false, false, true}}),
            "conviction of 0");
}

}  // namespace
}  // namespace hemiola::steps
