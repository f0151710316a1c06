#include "hemiola/cluster/progress_log.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>

#include "hemiola/core/wire.h"

namespace hemiola {
namespace {

ProgressLog encode_and_decode_log(const ProgressLog& progress_log) {
  Writer out;
  progress_log.encode(out);
  const Bytes bytes = std::move(out).take();
  Reader in(bytes);
  ProgressLog copy = ProgressLog::decode(in);
  EXPECT_TRUE(in.finished());
  return copy;
}

TEST(ProgressLog, Blocks_are_added_up_in_order_of_block_whatever_order_they_came_in) {
  // 1e16 + 1 rounds to 1e16, so the sum is 0 in the order of the blocks, but 1 if block 1 is last.
  const BlockDone blocks[] = {{0, {1e16}}, {1, {1}}, {2, {-1e16}}};
  std::array arrivals{0, 1, 2};
  do {
    ProgressLog progress_log;
    for (const int block : arrivals) progress_log.add(0, blocks[block]);
    EXPECT_EQ(progress_log.close({}, 1).blocks, std::vector<double>{0})
        << testing::PrintToString(arrivals);
  } while (std::ranges::next_permutation(arrivals).found);
}

TEST(ProgressLog, Only_the_first_report_of_a_block_counts) {
  ProgressLog progress_log;
  progress_log.add(0, {4, {1, 2}});
  progress_log.add(0, {4, {5, 6}});
  EXPECT_EQ(progress_log.close({7}, 3).blocks, (std::vector<double>{1, 2}));
  EXPECT_EQ(progress_log.totals(0)->reduced, std::vector<double>{7});
  EXPECT_EQ(progress_log.pass(), 1u);
}

TEST(ProgressLog, A_block_of_another_pass_changes_nothing) {
  ProgressLog progress_log;
  progress_log.add(1, {0, {1}});
  EXPECT_TRUE(progress_log.done().empty());
  progress_log.close({}, 1);
  progress_log.add(0, {0, {1}});
  EXPECT_TRUE(progress_log.done().empty());
  progress_log.close(0, PassTotals{{9}, {}, 2});
  progress_log.close(2, PassTotals{{9}, {}, 2});
  EXPECT_EQ(progress_log.pass(), 1u);
}

TEST(ProgressLog, Merging_logs_of_the_same_pass_combines_their_finished_blocks) {
  ProgressLog one;
  ProgressLog two;
  one.add(0, {0, {1}});
  two.add(0, {1, {2}});
  one.merge(two);
  EXPECT_TRUE(one.has(0) && one.has(1));
}

TEST(ProgressLog, Merging_logs_of_different_passes_keeps_the_later_pass) {
  ProgressLog late;
  late.add(0, {0, {1}});
  late.close({5}, 2);
  late.add(1, {3, {8}});
  ProgressLog early;
  early.add(0, {1, {2}});

  ProgressLog merged_log = early;
  merged_log.merge(late);
  EXPECT_EQ(merged_log.pass(), 1u);
  EXPECT_TRUE(merged_log.has(3));
  EXPECT_FALSE(merged_log.has(1));
  late.merge(early);
  EXPECT_EQ(late.pass(), 1u);
  EXPECT_FALSE(late.has(1));
}

TEST(ProgressLog, A_log_survives_encoding_and_decoding) {
  ProgressLog progress_log;
  progress_log.add(0, {2, {1.5, -2}});
  progress_log.close({3}, 4.25);
  progress_log.add(1, {7, {6}});
  const ProgressLog copy = encode_and_decode_log(progress_log);
  EXPECT_EQ(copy.pass(), 1u);
  EXPECT_EQ(copy.totals(0)->blocks, (std::vector<double>{1.5, -2}));
  EXPECT_EQ(copy.totals(0)->ended, 4.25);
  EXPECT_EQ(copy.done(), progress_log.done());
}

TEST(ProgressLog, A_truncated_log_fails_to_decode) {
  ProgressLog progress_log;
  progress_log.add(0, {2, {1.5, -2}});
  progress_log.close({3}, 4.25, {{1, 0, "state", "records"}});
  Writer out;
  progress_log.encode(out);
  const Bytes bytes = std::move(out).take();
  for (size_t n = 0; n < bytes.size(); ++n) {
    const Bytes part = bytes.slice(0, n);
    Reader in(part);
    ProgressLog::decode(in);
    EXPECT_FALSE(in.finished()) << n << " bytes";
  }
}

// Closes the current pass. Pass p ends at p + 1 seconds.
PassTotals close_next(ProgressLog& log, std::vector<RestartPoint> points = {}) {
  return log.close({}, log.pass() + 1, std::move(points));
}

std::vector<uint32_t> known_passes(const ProgressLog& log) {
  std::vector<uint32_t> passes;
  for (const auto& [pass, totals] : log.totals()) passes.push_back(pass);
  return passes;
}

TEST(ProgressLog, A_restart_point_forgets_the_passes_since_the_previous_point_of_its_loop) {
  ProgressLog log;
  close_next(log);
  close_next(log, {{7, 1, "first", "a"}});
  close_next(log, {{8, 2, "other", "x"}});
  EXPECT_EQ(known_passes(log), (std::vector<uint32_t>{0, 1, 2}));
  close_next(log, {{7, 3, "second", "b"}});
  EXPECT_EQ(known_passes(log), (std::vector<uint32_t>{0, 3}));
  EXPECT_EQ(log.pass(), 4u);
  EXPECT_EQ(log.totals(1), nullptr);
  EXPECT_EQ(log.totals(4), nullptr);
  EXPECT_TRUE(log.totals(3)->restart_points.empty());
  EXPECT_EQ(log.restart_points().at(7), (RestartPoint{7, 3, "second", "ab"}));
  EXPECT_EQ(log.restart_points().at(8), (RestartPoint{8, 2, "other", "x"}));
}

TEST(ProgressLog, A_log_stays_the_same_size_while_a_loop_makes_restart_points) {
  ProgressLog log;
  const auto size_after = [&](uint32_t passes) {
    while (log.pass() < passes) close_next(log, {{0, log.pass(), "state", ""}});
    Writer out;
    log.encode(out);
    return out.size();
  };
  const size_t early = size_after(2);
  EXPECT_EQ(size_after(10'000), early);
}

TEST(ProgressLog, The_end_of_the_last_pass_is_known_after_its_totals_are_forgotten) {
  ProgressLog log;
  close_next(log, {{0, 0, "", ""}});
  log.add(RestartPoint{0, 1, "", ""});
  EXPECT_TRUE(log.totals().empty());
  EXPECT_EQ(encode_and_decode_log(log).last_pass_ended(), 1);
  EXPECT_EQ(log.elapsed(), seconds(1));
}

TEST(ProgressLog, Restart_points_reach_other_logs_once_by_totals_merge_or_encoding) {
  ProgressLog leader;
  ProgressLog follower;
  for (uint32_t pass = 0; pass < 3; ++pass) {
    Writer out;
    encode(out, close_next(leader, {{5, pass, std::string("\0\xff", 2), "r"}}));
    const Bytes bytes = std::move(out).take();
    Reader in(bytes);
    const PassTotals totals = decode_totals(in);
    follower.close(pass, totals);
    follower.close(pass, totals);
  }
  follower.merge(leader);
  ProgressLog joiner;
  joiner.merge(leader);
  EXPECT_EQ(leader.restart_points().at(5).records, "rrr");
  for (const ProgressLog& log : {follower, joiner, encode_and_decode_log(leader)}) {
    EXPECT_EQ(log.pass(), 3u);
    EXPECT_EQ(log.last_pass_ended(), 3);
    EXPECT_EQ(known_passes(log), std::vector<uint32_t>{2});
    EXPECT_EQ(log.restart_points(), leader.restart_points());
  }
}

TEST(ProgressLog, Forgetting_blocks_keeps_the_passes_and_starting_over_keeps_only_the_history) {
  ProgressLog log;
  close_next(log, {{0, 0, "state", "record"}});
  log.add(1, {4, {1}});
  log.history().resume_with({.initial = 3});
  log.history().resumed_at = seconds(9);
  ProgressLog restarted = log;

  log.forget_done_blocks();
  EXPECT_TRUE(log.done().empty());
  EXPECT_EQ(log.pass(), 1u);
  EXPECT_EQ(log.restart_points().size(), 1u);
  EXPECT_EQ(log.elapsed(), seconds(1));

  restarted.start_over();
  EXPECT_EQ(restarted.pass(), 0u);
  EXPECT_TRUE(restarted.totals().empty() && restarted.restart_points().empty());
  EXPECT_TRUE(restarted.done().empty());
  EXPECT_EQ(restarted.elapsed(), Duration{});
  EXPECT_EQ(restarted.history().counts().rows.initial, 3u);
}

}  // namespace
}  // namespace hemiola
