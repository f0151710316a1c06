#include "hemiola/sim/fiber.h"

#include <gtest/gtest.h>

#include <memory>
#include <stdexcept>
#include <string>
#include <vector>

namespace hemiola::sim {
namespace {

constexpr size_t kStack = 64 << 10;

TEST(Fiber, Runs_until_it_yields_and_continues_where_it_left) {
  std::string output;
  Fiber* inside = nullptr;
  Fiber fiber(kStack, [&] {
    output += "a";
    inside->yield();
    output += "b";
  });
  inside = &fiber;
  fiber.resume();
  output += "-";
  EXPECT_FALSE(fiber.finished());
  fiber.resume();
  EXPECT_TRUE(fiber.finished());
  EXPECT_EQ(output, "a-b");
}

TEST(Fiber, Stores_the_exception_that_its_body_threw) {
  Fiber fiber(kStack, [] { throw std::runtime_error("inside"); });
  fiber.resume();
  ASSERT_TRUE(fiber.finished());
  EXPECT_THROW(std::rethrow_exception(fiber.error()), std::runtime_error);
}

TEST(Fiber, An_exception_unwinds_the_stack_of_the_body) {
  int destroyed = 0;
  struct Counter {
    int& count;
    ~Counter() { ++count; }
  };
  Fiber* inside = nullptr;
  Fiber fiber(kStack, [&] {
    const Counter outer{destroyed};
    try {
      const Counter inner{destroyed};
      inside->yield();
      throw std::runtime_error("late");
    } catch (const std::runtime_error&) {
      EXPECT_EQ(destroyed, 1);
    }
  });
  inside = &fiber;
  fiber.resume();
  EXPECT_EQ(destroyed, 0);
  fiber.resume();
  EXPECT_EQ(destroyed, 2);
  EXPECT_EQ(fiber.error(), nullptr);
}

// The C++ runtime keeps one stack of caught exceptions per thread, but each fiber needs its own.
TEST(Fiber, Fibers_may_yield_inside_their_catch_blocks) {
  std::vector<std::unique_ptr<Fiber>> fibers(3);
  std::vector<std::string> seen;
  for (int i = 0; i < 3; ++i) {
    fibers[i] = std::make_unique<Fiber>(kStack, [&, i] {
      try {
        throw std::runtime_error(std::to_string(i));
      } catch (const std::runtime_error&) {
        fibers[i]->yield();
        try {
          throw;
        } catch (const std::runtime_error& again) {
          seen.emplace_back(again.what());
        }
      }
      EXPECT_EQ(std::uncaught_exceptions(), 0);
    });
  }
  for (auto& fiber : fibers) fiber->resume();
  for (const int i : {1, 0, 2}) fibers[i]->resume();
  EXPECT_EQ(seen, (std::vector<std::string>{"1", "0", "2"}));
}

// The inner fiber outlives the first outer one. Exceptions are thrown on both stacks, because that
// is when the address sanitizer needs to know which stack is running.
TEST(Fiber, An_outer_fiber_may_yield_on_the_stack_of_an_inner_one) {
  std::string output;
  Fiber* outer = nullptr;
  Fiber* inside = nullptr;
  const auto add_by_exception = [&](const char* text) {
    try {
      throw std::runtime_error(text);
    } catch (const std::runtime_error& error) {
      outer->yield();
      output += error.what();
    }
  };
  Fiber inner(kStack, [&] {
    add_by_exception("a");
    add_by_exception("b");
    inside->yield();
    add_by_exception("c");
    add_by_exception("d");
  });
  inside = &inner;
  for (int round = 0; round < 2; ++round) {
    Fiber fiber(kStack, [&] {
      inner.resume();
      add_by_exception("|");
    });
    outer = &fiber;
    for (fiber.resume(); !fiber.finished(); fiber.resume()) {
      EXPECT_EQ(std::current_exception(), nullptr);
      output += "-";
    }
    EXPECT_EQ(fiber.error(), nullptr);
  }
  EXPECT_TRUE(inner.finished());
  EXPECT_EQ(output, "-a-b-|-c-d-|");
}

TEST(Fiber, Destroying_a_fiber_that_never_ran_releases_its_body) {
  auto held = std::make_shared<int>(1);
  {
    Fiber fiber(kStack, [held] {});
  }
  EXPECT_EQ(held.use_count(), 1);
}

TEST(Fiber, Thousands_of_fibers_can_exist_at_once) {
  std::vector<std::unique_ptr<Fiber>> fibers(2000);
  int64_t sum = 0;
  for (auto& fiber : fibers) {
    fiber = std::make_unique<Fiber>(kStack, [&sum, &fiber] {
      for (int i = 0; i < 3; ++i) {
        ++sum;
        fiber->yield();
      }
    });
  }
  for (int round = 0; round < 4; ++round) {
    for (auto& fiber : fibers) fiber->resume();
  }
  EXPECT_EQ(sum, 6000);
}

TEST(FiberDeathTest, An_overflow_of_the_stack_stops_at_the_guard_page) {
#ifdef HEMIOLA_SANITIZE_THREAD
  GTEST_SKIP() << "the thread sanitizer's own handler needs the stack that has overflowed";
#endif
  GTEST_FLAG_SET(death_test_style, "threadsafe");
#ifdef HEMIOLA_SANITIZE_ADDRESS
  const char* const report = "stack-overflow";
#else
  const char* const report = "";
#endif
  EXPECT_DEATH(
      {
        std::function<int(int)> recurse = [&](int n) {
          volatile char frame[4096] = {};
          return n == 0 ? frame[0] : recurse(n - 1) + frame[n % 4096];
        };
        Fiber fiber(kStack, [&] { recurse(1000); });
        fiber.resume();
      },
      report);
}

}  // namespace
}  // namespace hemiola::sim
