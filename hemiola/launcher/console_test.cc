#include "hemiola/launcher/console.h"

#include <gtest/gtest.h>

namespace hemiola::fleet {
namespace {

TEST(LinePrefixer, A_line_has_one_prefix_however_it_is_split) {
  const std::string text = "one\n\ntwo\r\n\r\x1b[K10 %\r20 %\n";
  for (size_t split = 0; split <= text.size(); ++split) {
    if (split == 12 || split == 13) continue;  // safe_for_terminal() passes only whole sequences
    LinePrefixer lines;
    std::string merged = lines.add("[a] ", text.substr(0, split));
    merged += lines.add("[a] ", text.substr(split));
    EXPECT_EQ(merged, "[a] one\n\n[a] two\r\n\r\x1b[K[a] 10 %\r[a] 20 %\n") << split;
  }
}

TEST(LinePrefixer, Machines_share_a_line_only_for_their_progress_bars) {
  LinePrefixer lines;
  EXPECT_EQ(lines.add("[a] ", "\r10 %"), "\r[a] 10 %");
  EXPECT_EQ(lines.add("[b] ", "\r20 %"), "\r[b] 20 %");
  EXPECT_EQ(lines.add("", "own"), "\nown");
  EXPECT_EQ(lines.add("[a] ", "text\n"), "\n[a] text\n");
  EXPECT_EQ(lines.add("", "\nnext\n"), "next\n");
}

}  // namespace
}  // namespace hemiola::fleet
