#include "hemiola/cluster/work/progress_log.h"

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
  EXPECT_EQ(progress_log.last_totals().reduced, std::vector<double>{7});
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
  EXPECT_EQ(copy.last_totals().blocks, (std::vector<double>{1.5, -2}));
  EXPECT_EQ(copy.last_totals().ended, 4.25);
  EXPECT_EQ(copy.done(), progress_log.done());
}

TEST(ProgressLog, A_truncated_log_fails_to_decode) {
  ProgressLog progress_log;
  progress_log.add(0, {2, {1.5, -2}});
  progress_log.close({3}, 4.25);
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

TEST(ProgressLog, Forgetting_blocks_keeps_the_passes_and_starting_over_keeps_only_the_history) {
  ProgressLog log;
  log.close({}, 1);
  log.add(1, {4, {1}});
  log.history().resume_with({.initial = 3});
  log.history().resumed_at = seconds(9);
  ProgressLog restarted = log;

  log.forget_done_blocks();
  EXPECT_TRUE(log.done().empty());
  EXPECT_EQ(log.pass(), 1u);
  EXPECT_EQ(log.elapsed(), seconds(1));

  restarted.start_over();
  EXPECT_EQ(restarted.pass(), 0u);
  EXPECT_TRUE(restarted.done().empty());
  EXPECT_EQ(restarted.elapsed(), Duration{});
  EXPECT_EQ(restarted.history().counts().rows.initial, 3u);
}

}  // namespace
}  // namespace hemiola
