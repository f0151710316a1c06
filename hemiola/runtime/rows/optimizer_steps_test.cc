#include <gtest/gtest.h>

#include <stop_token>

#include "hemiola/runtime/programs_for_test.h"

namespace hemiola::runtime {
namespace {

// With a constant gradient and the right bias correction, each step has the learning rate's size.
TEST(OptimizerSteps, Adam_continues_with_its_step_count_after_a_resume_in_the_middle_of_an_epoch) {
  const test::TempFolder folder;
  std::stop_source stop;
  int pushes = 0;
  const auto work = [&](hemiola::Run& run) {
    const Table table = run.table("t", {.rows = 1, .optimizer = adam(1)});
    const auto push = [&] {
      table.push({0}, {-1});
      if (++pushes == 70) stop.request_stop();
    };
    for ([[maybe_unused]] const int epoch : run.epochs(2)) {
      run.once(push);
      for ([[maybe_unused]] const Examples block : run.blocks(49, 1)) push();
    }
  };
  const Config job =
      in_folder(folder, {.stop = stop.get_token(), .simulation = {.ns_per_example = 1e8}});
  expect_error(ErrorCode::interrupted, [&] { simulate(job, work); });
  ASSERT_LT(pushes, 90);
  simulate(resuming(in_folder(folder)), work);
  EXPECT_NEAR(saved_values(folder, "t").at(0), 100, 0.01);
}

}  // namespace
}  // namespace hemiola::runtime
