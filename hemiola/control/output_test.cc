#include "hemiola/control/output.h"

#include <gtest/gtest.h>

#include "hemiola/core/random.h"

namespace hemiola::fleet {
namespace {

bool controls_terminal(const std::string& text) {
  for (size_t at = 0; at < text.size(); ++at) {
    if (text[at] == '\x1b' && text.substr(at, 3) != "\x1b[K") return true;
  }
  return text.find_first_of("\a\b") != text.npos || text.find("\xc2\x9b") != text.npos;
}

TEST(RemoteOutput, Text_and_progress_bars_pass_without_their_colours) {
  EXPECT_EQ(safe_for_terminal("\r\x1b[1;32m5 µs ██\x1b[0m\t|\x1b[K\n"), "\r5 µs ██\t|\x1b[K\n");
}

TEST(RemoteOutput, No_other_control_passes_however_it_is_nested_or_split) {
  const char* parts[] = {"\x1b",    "[",  "]",  "K",  "2",    "J",
                         "\x1b[0m", "\r", "\a", "\b", "\xc2", "\x9b"};
  Random random(1);
  std::string sent, shown;
  for (int messages = 0; messages < 100'000; ++messages) {
    std::string text;
    while (random.chance(0.8)) text += parts[random.below(std::size(parts))];
    sent += text;
    shown += safe_for_terminal(text);
  }
  EXPECT_TRUE(controls_terminal(sent));
  EXPECT_FALSE(controls_terminal(shown));
}

}  // namespace
}  // namespace hemiola::fleet
