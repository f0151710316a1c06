#include "hemiola/cluster/progress_log.h"

#include <gtest/gtest.h>

#include "hemiola/core/wire.h"

namespace hemiola {
namespace {

ProgressLog again(const ProgressLog& progress_log) {
  Writer out;
  progress_log.encode(out);
  const Bytes bytes = std::move(out).take();
  Reader in(bytes);
  ProgressLog copy = ProgressLog::decode(in);
  EXPECT_TRUE(in.finished());
  return copy;
}

TEST(ProgressLog, Blocks_are_added_up_in_order_of_block_whatever_order_they_came_in) {
  ProgressLog forth;
  ProgressLog back;
  const BlockDone blocks[] = {{0, {1e16}}, {1, {1}}, {2, {-1e16}}};
  for (int i = 0; i < 3; ++i) {
    forth.add(0, blocks[i]);
    back.add(0, blocks[2 - i]);
  }
  EXPECT_EQ(forth.close({}, 1).blocks, back.close({}, 1).blocks);
}

TEST(ProgressLog, The_first_word_about_a_block_counts) {
  ProgressLog progress_log;
  progress_log.add(0, {4, {1, 2}});
  progress_log.add(0, {4, {5, 6}});
  EXPECT_EQ(progress_log.close({7}, 3).blocks, (std::vector<double>{1, 2}));
  EXPECT_EQ(progress_log.totals()[0].reduced, std::vector<double>{7});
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

TEST(ProgressLog, Two_that_know_different_blocks_of_a_pass_know_both_after_a_merge) {
  ProgressLog one;
  ProgressLog two;
  one.add(0, {0, {1}});
  two.add(0, {1, {2}});
  one.merge(two);
  EXPECT_TRUE(one.has(0) && one.has(1));
}

TEST(ProgressLog, Of_two_that_are_at_different_passes_the_later_counts) {
  ProgressLog late;
  late.add(0, {0, {1}});
  late.close({5}, 2);
  late.add(1, {3, {8}});
  ProgressLog early;
  early.add(0, {1, {2}});

  ProgressLog told = early;
  told.merge(late);
  EXPECT_EQ(told.pass(), 1u);
  EXPECT_TRUE(told.has(3));
  EXPECT_FALSE(told.has(1));
  late.merge(early);
  EXPECT_EQ(late.pass(), 1u);
  EXPECT_FALSE(late.has(1));
}

TEST(ProgressLog, Is_the_same_after_a_journey) {
  ProgressLog progress_log;
  progress_log.add(0, {2, {1.5, -2}});
  progress_log.close({3}, 4.25);
  progress_log.add(1, {7, {6}});
  const ProgressLog copy = again(progress_log);
  EXPECT_EQ(copy.pass(), 1u);
  EXPECT_EQ(copy.totals()[0].blocks, (std::vector<double>{1.5, -2}));
  EXPECT_EQ(copy.totals()[0].ended, 4.25);
  EXPECT_EQ(copy.done(), progress_log.done());
}

TEST(ProgressLog, What_is_cut_short_is_not_read_as_an_agenda) {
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

}  // namespace
}  // namespace hemiola
