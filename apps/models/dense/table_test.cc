#include "models/dense/table.h"

#include <gtest/gtest.h>

#include <cmath>

#include "hemiola/core/random.h"
#include "hemiola/unstable/core/local_parameters.h"
#include "hemiola/unstable/io/temp_folder.h"

namespace hemiola {
namespace {

class DenseTableTest : public testing::Test {
 protected:
  DenseTable read(const std::string& text, DataOptions::Kind kind = DataOptions::Kind::table) {
    DataOptions data;
    data.kind = kind;
    data.train = folder_.write("train", text);
    data.hold_out = 0;
    DenseTable table;
    read_dense_table(data, {}, run_sequentially, table);
    return table;
  }
  static std::vector<float> inputs(const DenseTable& table) {
    const DenseInput input = input_of(table);
    const DensePlanes planes(input.shape, 0, input.train->size());
    std::vector<uint8_t> labels(input.train->size());
    input.train->fill(0, labels, planes);
    return {planes.begin(0), planes.begin(0) + labels.size() * planes.image()};
  }

  const test::TempFolder folder_;
};

TEST_F(DenseTableTest, Numbers_get_mean_0_and_deviation_1_and_missing_ones_are_the_mean) {
  const DenseTable table = read("a,b,y\n1.5,7,no\n3.5,7,yes\nNA,7,no\n");
  EXPECT_EQ(inputs(table), (std::vector<float>{-1, 0, 1, 0, 0, 0}));
}

TEST_F(DenseTableTest, Sparse_examples_have_zeros_between_their_values) {
  const DenseTable table = read("3 1:4\n5 2:2\n3 1:4 2:2\n7 1:0\n", DataOptions::Kind::libsvm);
  EXPECT_EQ(table.classes.size(), 3U);
  EXPECT_EQ(table.classes.name(1), "5");
  EXPECT_EQ(table.train_class, (BigArray<uint8_t>{0, 1, 0, 2}));
  EXPECT_EQ(inputs(table), (std::vector<float>{1, -1, -1, 1, 1, 1, -1, -1}));
}

TEST_F(DenseTableTest, The_normalised_value_of_a_very_rare_feature_is_bounded) {
  std::string text = "1 1:1 2:5\n";
  for (int i = 0; i < 5000; ++i) text += std::string(i % 2 ? "1" : "2") + " 2:1\n";
  const DenseTable table = read(text, DataOptions::Kind::libsvm);
  EXPECT_NEAR(inputs(table)[0], 10, 0.1);
}

TEST_F(DenseTableTest, Column_descriptions_are_the_same_after_serialising_and_parsing) {
  const DenseTable table = read("a,town,y\n1.5,Bath,no idea\n3.5,York,yes\n2.25,Bath,yes\n");
  const DenseColumns columns(table), again(columns.text());
  EXPECT_EQ(again.classes, (std::vector<std::string>{"no idea", "yes"}));
  EXPECT_EQ(again.mean, columns.mean);
  EXPECT_EQ(again.deviation, columns.deviation);
  EXPECT_EQ(again.form, table.form);
}

TEST_F(DenseTableTest, A_net_learns_to_separate_three_concentric_rings) {
  Random random(1);
  std::string text = "width,height,kind\n";
  for (int i = 0; i < 3000; ++i) {
    const size_t kind = random.below(3);
    const double angle = random.uniform(0, 6.28), r = static_cast<double>(kind) + 1;
    text += std::to_string(1000 + 50 * r * std::cos(angle)) + "," +
            std::to_string(0.01 * r * std::sin(angle)) + "," + "abc"[kind] + "\n";
  }
  const DenseTable table = read(text);
  const DenseTask task(input_of(table),
                       {.hidden = {32}, .optimizer = Optimizer::adam, .rate = 0.01f});
  LocalTables tables(task.tables(), false);
  LocalParameters params(tables);
  for (uint32_t epoch = 0; epoch < 20; ++epoch) {
    for (uint32_t b = 0; b < task.plan(1).blocks.size(); ++b) task.train({b, epoch, {}}, params);
  }
  std::vector<double> sums(3);
  for (uint32_t p = 0; p < task.evaluation_parts(); ++p) task.evaluate(p, params, sums);
  EXPECT_GT(task.metrics(sums)[0].value, 0.98);
  EXPECT_EQ(task.row_kinds()[0][0].rows, 2U);
}

TEST_F(DenseTableTest, A_class_name_with_a_line_break_is_refused) {
  std::string text = "a,y\n";
  for (int row = 0; row < 50; ++row) text += "1.5,no\n2.5,yes\n";
  EXPECT_THROW(read(text + "3.5,\"yes\nplease\"\n"), Error);
}

TEST_F(DenseTableTest, Labels_that_a_float_cannot_tell_apart_are_refused) {
  EXPECT_THROW(read("1 1:1\n16777216 1:2\n16777217 1:3\n", DataOptions::Kind::libsvm), Error);
}

}  // namespace
}  // namespace hemiola
