#include "tests/support/seeds.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <map>
#include <span>

namespace hemiola {
namespace {

std::span<char*> words;

struct Again {
  const testing::TestInfo* test = nullptr;
  char command[400] = "";
} again;

std::map<int, struct sigaction> before;  // by signal: the system's handler, or a sanitizer's

// Returns to what has failed, which then fails as it would have without this.
void say_again(int signal) {
  if (again.test && again.test == testing::UnitTest::GetInstance()->current_test_info()) {
    const auto written = ::write(STDERR_FILENO, again.command, std::strlen(again.command));
    static_cast<void>(written);
  }
  ::sigaction(signal, &before[signal], nullptr);
}

std::optional<uint64_t> number(std::string_view name) {
  const auto text = flag(name);
  if (!text) return std::nullopt;
  return std::strtoull(text->data(), nullptr, 10);
}

}  // namespace

Seeds seeds(uint64_t some, uint64_t all) {
  const uint64_t first = number("--first=").value_or(1);
  const uint64_t count = number("--seeds=").value_or(std::getenv("HEMIOLA_ALL_SEEDS") ? all : some);
  return {first, first + count};
}

std::string replay(uint64_t seed) {
  again.test = testing::UnitTest::GetInstance()->current_test_info();
  std::snprintf(again.command, sizeof again.command,
                "replay: %s --gtest_filter=%s.%s --seeds=1 --first=%llu\n", words[0],
                again.test->test_suite_name(), again.test->name(),
                static_cast<unsigned long long>(seed));
  return again.command;
}

std::optional<std::string_view> flag(std::string_view name) {
  for (const std::string_view word : words.subspan(1)) {
    if (word.starts_with(name)) return word.substr(name.size());
  }
  return std::nullopt;
}

}  // namespace hemiola

int main(int argc, char** argv) {
  testing::InitGoogleTest(&argc, argv);
  hemiola::words = {argv, static_cast<size_t>(argc)};
  struct sigaction say {};
  say.sa_handler = hemiola::say_again;
  for (const int signal : {SIGABRT, SIGSEGV}) ::sigaction(signal, &say, &hemiola::before[signal]);
  return RUN_ALL_TESTS();
}
