#include "models/lasso/lasso.h"

#include <gtest/gtest.h>

#include "hemiola/unstable/core/local_parameters.h"
#include "models/lasso/examples_for_test.h"

namespace hemiola {
namespace {

// The eight corners of a cube: three uncorrelated features that are 9 or 11, and a constant fourth
// one. For such data the solution has a closed form.
NamedExamples corners() {
  NamedExamples data;
  int corner = 0;
  data.train = test::shaped_examples(8, 4, [&](auto& x, Random&) {
    for (int j = 0; j < 3; ++j) x[j] = corner >> j & 1 ? 11 : 9;
    x[3] = 7, ++corner;
    return 3 * x[0] - 2 * x[1] + 0.25 * x[2];
  });
  return data;
}

TEST(Lasso, The_closed_form_solution_is_found_again_after_any_row_is_overwritten) {
  const NamedExamples data = corners();
  const LassoTask task(data, test::columns_of(data.train), {.l1 = 0.5, .l2 = 1, .epochs = 1});
  LocalTables tables(task.tables(), false);
  LocalParameters params(tables);
  const auto row = [&](uint32_t j) -> float& { return tables.row(TableId{0}, Key{j})[0]; };
  const auto to_gain = [&] {
    std::vector<double> sums(task.metric_sums());
    task.evaluate(0, params, sums);
    return task.metrics(sums).back().value;
  };
  for (uint32_t damaged = 0; damaged < 5; ++damaged) {
    row(damaged) = 4;
    EXPECT_GT(to_gain(), 0.1);
    task.train({}, params);
    EXPECT_EQ((std::vector{row(0), row(1), row(2), row(3), row(4)}),
              (std::vector<float>{1.25, -0.75, 0, 0, 7.5}));
    EXPECT_EQ(to_gain(), 0);
  }
}

TEST(Lasso, The_L1_penalty_falls_to_its_final_value_within_the_first_half_of_the_run) {
  const NamedExamples data = corners();
  const LassoTask task(data, test::columns_of(data.train), {.epochs = 4});
  EXPECT_DOUBLE_EQ(task.l1_max(), 3);
  EXPECT_DOUBLE_EQ(task.l1_in(0), 0.3);
  EXPECT_DOUBLE_EQ(task.l1_in(1), 0.03);
  EXPECT_DOUBLE_EQ(task.l1_in(3), 0.03);
}

}  // namespace
}  // namespace hemiola
