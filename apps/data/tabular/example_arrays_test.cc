#include "data/tabular/example_arrays.h"

#include <gtest/gtest.h>

#include "hemiola/unstable/io/safetensors.h"
#include "hemiola/unstable/io/temp_folder.h"

namespace hemiola {
namespace {

WeightedExamples two_from_arrays(const std::vector<uint32_t>& index, float weight,
                                 double test_fraction) {
  const test::TempFolder folder;
  SafetensorsWriter file(folder.path("x"), {{"length", DType::u32, {2}},
                                            {"index", DType::u32, {index.size()}},
                                            {"label", DType::f32, {2}},
                                            {"weight", DType::f32, {2}}});
  file.write(std::vector<uint32_t>{2, 1}), file.write(index);
  file.write(std::vector<float>{7, 8, 1, weight}), file.commit();
  WeightedExamples read;
  read_example_arrays(folder.path("x"), test_fraction, read);
  return read;
}

TEST(ExampleArrays, Arrays_become_training_or_test_examples) {
  const SparseExamples expected{{0, 2, 3}, {1, 4, 0}, {}, {7, 8}, 5};
  EXPECT_TRUE(two_from_arrays({1, 4, 0}, 3, 0).train == expected);
  EXPECT_TRUE(two_from_arrays({1, 4, 0}, 3, 1).test == expected);
  EXPECT_EQ(two_from_arrays({1, 4, 0}, 3, 0).weight[1], 3);
}

TEST(ExampleArrays, A_dense_matrix_keeps_zeros_only_in_columns_with_few_zeros) {
  const std::vector<float> label{7, 8, 9};
  const std::vector<double> matrix{1, 0, 2, 0, 0, 3};
  const ExampleRows rows({.label = label, .wide_value = matrix}, "X");
  WeightedExamples copy;
  rows.add_to(copy, 0);
  EXPECT_TRUE(copy.train == (SparseExamples{{0, 1, 2, 4}, {0, 0, 0, 1}, {1, 2, 0, 3}, label, 2}));
  EXPECT_EQ(rows.entries(), 4U);
  EXPECT_THROW(ExampleRows({.label = label, .wide_value = {matrix.data(), 5}}, "X"), Error);
}

TEST(ExampleArrays, Wrong_lengths_orders_and_weights_are_refused) {
  EXPECT_THROW(two_from_arrays({1, 4}, 1, 0), Error);
  EXPECT_THROW(two_from_arrays({4, 4, 0}, 1, 0), Error);
  EXPECT_THROW(two_from_arrays({1, 4, 0}, -1, 0), Error);
}

}  // namespace
}  // namespace hemiola
