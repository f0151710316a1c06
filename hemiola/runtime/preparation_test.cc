#include <gtest/gtest.h>
#include <unistd.h>

#include <cstdlib>
#include <future>
#include <stdexcept>

#include "hemiola/train/loading.h"

namespace hemiola {
namespace {

// What the thread said in the end.
std::string outcome(const std::function<void()>& load, const std::function<void()>& done) {
  std::promise<std::string> said;
  Loading loading([] {}, load,
                  [&] {
                    done();
                    said.set_value("done");
                  },
                  [&](const std::string& error) { said.set_value(error); });
  return said.get_future().get();
}

TEST(Loading, Says_how_it_ended) {
  const auto nothing = [] {};
  const auto fail = [] { throw std::runtime_error("a broken line"); };
  EXPECT_EQ(outcome(nothing, nothing), "done");
  EXPECT_EQ(outcome(fail, nothing), "a broken line");
  EXPECT_EQ(outcome(nothing, fail), "a broken line");
}

TEST(Loading, The_process_may_end_while_it_loads) {
  const auto leave = [] {
    {
      Loading loading([] {}, [] { ::pause(); }, [] {}, [](const std::string&) {});
      ::usleep(10'000);  // so that it has begun
    }
    std::exit(7);
  };
  EXPECT_EXIT(leave(), testing::ExitedWithCode(7), "");
}

}  // namespace
}  // namespace hemiola
