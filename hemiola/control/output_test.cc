#include "hemiola/control/output.h"

#include <gtest/gtest.h>

#include "hemiola/core/random.h"
#include "hemiola/unstable/io/temp_folder.h"
#include "hemiola/unstable/io/untrusted.h"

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

TEST(Logs, Only_the_last_state_of_a_progress_bar_is_kept_however_it_is_split) {
  const test::TempFolder folder;
  const std::string text = "one\r\n\r10 %\r20 %\r\r30 %\r\ntwo\n\rlong bar\rshort";
  for (size_t split = 0; split <= text.size(); ++split) {
    const std::string log = std::to_string(split);
    append_to_log(folder.path("logs"), log, text.substr(0, split));
    append_to_log(folder.path("logs"), log, text.substr(split));
    EXPECT_EQ(folder.read("logs/" + log), "one\r\n30 %\r\ntwo\nshort") << split;
  }
}

TEST(Logs, A_full_log_keeps_its_start_and_its_newest_lines) {
  const test::TempFolder folder;
  const std::string log = folder.path("log");
  std::string all;
  for (int n = 0; n < 3000; ++n) {
    const std::string line = std::to_string(n) + "\n";
    append_to_log(folder.path(""), "log", line, 2000);
    all += line;
    const std::string kept = read_regular_file(log);
    if (all.size() <= 2000) {
      ASSERT_EQ(kept, all);
      continue;
    }
    ASSERT_LE(kept.size(), 2000u);
    ASSERT_TRUE(kept.starts_with(all.substr(0, 200)) &&
                kept.ends_with(all.substr(all.size() - 900)));
    ASSERT_EQ(std::ranges::count(kept, ':'), 1);  // the line about the gap
  }
}

TEST(UnsentPrints, Only_the_oldest_are_dropped_if_they_do_not_fit_and_that_is_said_once) {
  UnsentPrints unsent(6);
  for (const char* text : {"aa", "bb", "cc"}) unsent.push({text});
  EXPECT_EQ(unsent.pop().output, "aa");
  for (const char* text : {"dd", "ee"}) unsent.push({text});
  for (const std::string text : {"cc", "dd", "ee"}) {
    const Printed printed = unsent.pop();
    EXPECT_EQ(printed.output, text);
    EXPECT_EQ(printed.notice.empty(), text != "cc");
  }
  EXPECT_TRUE(unsent.empty());
}

}  // namespace
}  // namespace hemiola::fleet
