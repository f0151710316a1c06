#include "hemiola/launcher/exit_table.h"

#include <gtest/gtest.h>

namespace hemiola {
namespace {

TEST(ExitTable, The_table_has_one_line_per_process_ordered_by_node_and_time) {
  EXPECT_EQ(exit_table({{2, 41, "here", "done", 12.34, 1},
                        {10, 7, "b.example", "left", 3, 0},
                        {2, 40, "here", "signal 9 (Killed)", 4.06, 0}}),
            "  node  process  host       after   restarts  how it ended\n"
            "  2     40       here       4.1 s   0         signal 9 (Killed)\n"
            "  2     41       here       12.3 s  1         done\n"
            "  10    7        b.example  3.0 s   0         left\n");
}

TEST(ExitTable, The_first_and_the_latest_ends_of_a_node_are_kept) {
  std::vector<NodeEnd> ends;
  for (int process = 0; process < 100; ++process) add_end(ends, {.node = 1, .process = process});
  EXPECT_EQ(std::ssize(ends), kMaxEndsPerNode);
  EXPECT_EQ(ends.front().process, 0);
  EXPECT_EQ(ends.back().process, 99);
}

}  // namespace
}  // namespace hemiola
