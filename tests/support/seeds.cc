#include "tests/support/seeds.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <map>
#include <span>

#include "hemiola/core/environment_for_test.h"

namespace hemiola {
namespace {

std::span<char*> program_arguments;

struct ReplayCommand {
  const testing::TestInfo* test = nullptr;
  char command[400] = "";
} last_replay;

// By signal: the default handler, or that of a sanitizer.
std::map<int, struct sigaction> previous_handlers;

// Handles a crash. It restores the previous handler and returns to the code that has crashed, which
// then raises the signal again, so the process ends as it would have without this handler.
void print_replay_command(int signal) {
  if (last_replay.test &&
      last_replay.test == testing::UnitTest::GetInstance()->current_test_info()) {
    const auto written =
        ::write(STDERR_FILENO, last_replay.command, std::strlen(last_replay.command));
    static_cast<void>(written);
  }
  ::sigaction(signal, &previous_handlers[signal], nullptr);
}

std::optional<uint64_t> numeric_flag(std::string_view name) {
  const auto text = flag(name);
  if (!text) return std::nullopt;
  return std::strtoull(text->data(), nullptr, 10);
}

}  // namespace

Seeds seeds(uint64_t some, uint64_t all) {
  const uint64_t first = numeric_flag("--first=").value_or(test::first_seed());
  const uint64_t count = numeric_flag("--seeds=").value_or(test::all_seeds() ? all : some);
  return Seeds(first, first + count);
}

std::string replay(uint64_t seed) {
  last_replay.test = testing::UnitTest::GetInstance()->current_test_info();
  std::snprintf(last_replay.command, sizeof last_replay.command,
                "replay: %s --gtest_filter=%s.%s --seeds=1 --first=%llu\n", program_arguments[0],
                last_replay.test->test_suite_name(), last_replay.test->name(),
                static_cast<unsigned long long>(seed));
  return last_replay.command;
}

std::optional<std::string_view> flag(std::string_view name) {
  for (const std::string_view argument : program_arguments.subspan(1)) {
    if (argument.starts_with(name)) return argument.substr(name.size());
  }
  return std::nullopt;
}

}  // namespace hemiola

int main(int argc, char** argv) {
  testing::InitGoogleTest(&argc, argv);
  hemiola::program_arguments = {argv, static_cast<size_t>(argc)};
  struct sigaction action{};
  action.sa_handler = hemiola::print_replay_command;
  for (const int signal : {SIGABRT, SIGSEGV})
    ::sigaction(signal, &action, &hemiola::previous_handlers[signal]);
  return RUN_ALL_TESTS();
}
