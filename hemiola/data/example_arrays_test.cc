#include "hemiola/data/example_arrays.h"

#include <gtest/gtest.h>

#include "hemiola/data/files/safetensors.h"
#include "hemiola/data/temp_folder.h"

namespace hemiola {
namespace {

WeightedExamples two_from_arrays(const std::vector<uint32_t>& index, float weight, double tested) {
  const test::TempFolder folder;
  SafetensorsWriter file(folder.path("x"), {{"length", DType::u32, {2}},
                                            {"index", DType::u32, {index.size()}},
                                            {"label", DType::f32, {2}},
                                            {"weight", DType::f32, {2}}});
  file.write(std::vector<uint32_t>{2, 1}), file.write(index);
  file.write(std::vector<float>{7, 8, 1, weight}), file.commit();
  WeightedExamples read;
  read_example_arrays(folder.path("x"), tested, read);
  return read;
}

TEST(ExampleArrays, They_become_examples_to_train_or_to_test_on) {
  const SparseExamples wanted{{0, 2, 3}, {1, 4, 0}, {}, {7, 8}, 5};
  EXPECT_TRUE(two_from_arrays({1, 4, 0}, 3, 0).train == wanted);
  EXPECT_TRUE(two_from_arrays({1, 4, 0}, 3, 1).test == wanted);
  EXPECT_EQ(two_from_arrays({1, 4, 0}, 3, 0).weight[1], 3);
}

TEST(ExampleArrays, Wrong_lengths_orders_and_weights_are_refused) {
  EXPECT_THROW(two_from_arrays({1, 4}, 1, 0), UserError);
  EXPECT_THROW(two_from_arrays({4, 4, 0}, 1, 0), UserError);
  EXPECT_THROW(two_from_arrays({1, 4, 0}, -1, 0), UserError);
}

}  // namespace
}  // namespace hemiola
