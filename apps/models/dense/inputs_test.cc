#include "models/dense/inputs.h"

#include <gtest/gtest.h>

#include "hemiola/storage/model_for_test.h"

namespace hemiola {
namespace {

std::vector<NetInput> inputs_of(const std::string& model, const std::string& known) {
  const test::TempFolder folder;
  Manifest about;
  about.model = model;
  save_model(folder.path("model"), about,
             {{"output", {{1, 0}, {0, 1}, {0, 0}}, {"age", "town=Bath", "#2"}}}, 1, known);
  return net_inputs(ModelReader(folder.path("")));
}

TEST(NetInputs, Each_input_has_the_mean_and_deviation_that_it_is_scaled_by) {
  const auto inputs = inputs_of("dense", "2 2\nno\nyes\n41.5 12\n0.25 0.5\nform");
  ASSERT_EQ(inputs.size(), 2U);
  EXPECT_EQ(inputs[0].name, "age");
  EXPECT_EQ(inputs[0].mean, 41.5F);
  EXPECT_EQ(inputs[1].name, "town=Bath");
  EXPECT_EQ(inputs[1].deviation, 0.5F);
}

TEST(NetInputs, Nets_for_images_and_other_kinds_of_model_list_no_inputs) {
  EXPECT_TRUE(inputs_of("dense", "").empty());
  EXPECT_TRUE(inputs_of("linear", "2 2\nno\nyes\n41.5 12\n0.25 0.5\nform").empty());
}

}  // namespace
}  // namespace hemiola
