#include "models/dense/dense.h"

#include <gtest/gtest.h>

#include <cmath>
#include <thread>

#include "hemiola/core/random.h"
#include "hemiola/io/files_for_test.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/local_parameters.h"

namespace hemiola {
namespace {

struct LabelledImages {
  DenseImageShape shape;
  uint32_t classes = 0;
  std::vector<uint8_t> pixels, labels;

  DenseImages images() const { return {pixels, labels}; }
};

uint8_t byte_of(double x) { return static_cast<uint8_t>(std::clamp(x, 0.0, 255.0)); }

// Two pixels, dark or bright, with noise; the label is whether they differ.
LabelledImages xor_images(size_t n, uint64_t seed) {
  LabelledImages data{{1, 2, 1}, 2, {}, {}};
  Random random(seed);
  for (size_t i = 0; i < n; ++i) {
    const bool a = random.chance(0.5), b = random.chance(0.5);
    data.pixels.push_back(byte_of((a ? 200 : 50) + 15 * random.normal()));
    data.pixels.push_back(byte_of((b ? 200 : 50) + 15 * random.normal()));
    data.labels.push_back(a != b);
  }
  return data;
}

// Each image has a bright bar at a random position, and the label is whether it is vertical,
// horizontal or diagonal. Single pixels do not reveal the class.
LabelledImages bar_images(size_t n, uint64_t seed) {
  LabelledImages data{{10, 10, 1}, 3, std::vector<uint8_t>(n * 100), {}};
  Random random(seed);
  for (size_t i = 0; i < n; ++i) {
    uint8_t* image = data.pixels.data() + i * 100;
    for (size_t p = 0; p < 100; ++p) image[p] = byte_of(60 + 20 * random.normal());
    const auto label = static_cast<uint8_t>(random.below(3));
    const size_t y = random.below(6), x = random.below(6);
    for (size_t s = 0; s < 5; ++s) {
      const size_t py = label == 1 ? y : y + s, px = label == 0 ? x : x + s;
      image[py * 10 + px] = byte_of(200 + 20 * random.normal());
    }
    data.labels.push_back(label);
  }
  return data;
}

DenseData data_of(const LabelledImages& train, const LabelledImages& test) {
  return {train.images(), test.images(), train.shape, train.classes};
}

LossSum train_epoch(const DenseTask& task, uint32_t epoch, Parameters& params) {
  LossSum sum;
  for (uint32_t b = 0; b < task.plan(1).blocks.size(); ++b) {
    const LossSum part = task.train({b, epoch, {}}, params);
    sum.sum += part.sum, sum.examples += part.examples;
  }
  return sum;
}

double accuracy(const DenseTask& task, Parameters& params) {
  std::vector<double> sums(task.metric_sums());
  for (uint32_t part = 0; part < task.evaluation_parts(); ++part) task.evaluate(part, params, sums);
  const auto metrics = task.metrics(sums);
  EXPECT_EQ(metrics.at(0).name, "accuracy");
  EXPECT_EQ(metrics.at(1).name, "log_loss");
  return metrics.at(0).value;
}

double accuracy_after(const LabelledImages& train, const LabelledImages& test,
                      const DenseOptions& options, uint32_t epochs) {
  const DenseTask task(data_of(train, test), options);
  LocalTables tables(task.tables(), false);
  LocalParameters params(tables);
  for (uint32_t e = 0; e < epochs; ++e) train_epoch(task, e, params);
  return accuracy(task, params);
}

TEST(Dense, A_hidden_layer_learns_xor_and_a_net_without_one_does_not) {
  const LabelledImages train = xor_images(4'000, 1), test = xor_images(1'000, 2);
  EXPECT_LT(accuracy_after(train, test, {}, 10), 0.8);
  const DenseOptions variants[] = {
      {},
      {.momentum = 0.9f},
      {.momentum = 0.9f, .nesterov = true},
      {.optimizer = Optimizer::adagrad, .rate = 0.1f},
      {.optimizer = Optimizer::adam, .rate = 0.01f},
      {.momentum = 0.9f, .clip = 0.5f},
      {.momentum = 0.9f, .dropout = 0.1f},
  };
  for (size_t variant = 0; variant < std::size(variants); ++variant) {
    DenseOptions options = variants[variant];
    options.hidden = {options.dropout > 0 ? 32U : 8U};
    EXPECT_GT(accuracy_after(train, test, options, 10), 0.99) << "variant " << variant;
  }
}

TEST(Dense, Clipping_limits_the_norm_of_a_step) {
  const LabelledImages train = bar_images(60, 2);
  for (const bool latched : {false, true}) {
    const DenseTask task(data_of(train, train), {.hidden = {9}, .rate = 0.5f, .clip = 0.01f});
    const LocalTables before(task.tables(), latched);
    LocalTables after(task.tables(), latched);
    LocalParameters params(after);
    train_epoch(task, 0, params);
    ASSERT_EQ(params.steps(), 1U);
    double squares = 0;
    for (uint32_t t = 0; t < after.size(); ++t) {
      for (uint32_t k = 0; k < after.row_count(TableId{t}); ++k) {
        const auto a = before.row(TableId{t}, Key{k}), b = after.row(TableId{t}, Key{k});
        for (size_t c = 0; c < a.size(); ++c) squares += std::pow(double{a[c]} - b[c], 2);
      }
    }
    EXPECT_NEAR(std::sqrt(squares), 0.005, 1e-5);
  }
}

TEST(Dense, A_convolution_learns_bars_at_any_position_and_softmax_regression_does_not) {
  const LabelledImages train = bar_images(3'000, 3), test = bar_images(500, 4);
  DenseOptions options;
  EXPECT_LT(accuracy_after(train, test, options, 4), 0.7);
  options.filters = {8};
  options.momentum = 0.9f;
  options.augmentation.flip = true;  // mirroring does not change the class of a bar
  EXPECT_GT(accuracy_after(train, test, options, 4), 0.97);
}

TEST(Dense, Access_by_pointer_or_under_latches_gives_the_same_weights_as_direct_access) {
  const LabelledImages train = bar_images(300, 5);
  struct AccessMode {
    bool latched, by_pointer;
  };
  for (const float momentum : {0.f, 0.8f}) {
    DenseOptions options;
    options.filters = {5};
    options.hidden = {7};
    options.momentum = momentum;
    options.batch = 32;
    const DenseTask task(data_of(train, train), options);
    LocalTables want(task.tables(), false);
    LocalParameters direct(want);
    const double loss = train_epoch(task, 0, direct).sum;
    for (const AccessMode& mode :
         {AccessMode{false, true}, AccessMode{true, false}, AccessMode{true, true}}) {
      LocalTables got(task.tables(), mode.latched);
      LocalParameters params(got, mode.by_pointer);
      EXPECT_NEAR(train_epoch(task, 0, params).sum, loss, 1e-4 * loss);
      for (uint32_t t = 0; t < want.size(); ++t) {
        for (uint32_t k = 0; k < want.row_count(TableId{t}); ++k) {
          const auto a = want.row(TableId{t}, Key{k}), b = got.row(TableId{t}, Key{k});
          for (size_t c = 0; c < a.size(); ++c) ASSERT_NEAR(a[c], b[c], 1e-4) << t << " " << k;
        }
      }
      EXPECT_EQ(direct.steps(), params.steps());
      EXPECT_EQ(mode.by_pointer, params.prefetched() > 0);
    }
  }
}

TEST(Dense, The_initial_loss_is_about_the_logarithm_of_the_number_of_classes) {
  const LabelledImages train = bar_images(2'000, 6);
  DenseOptions options;
  options.rate = 1e-9f;
  const DenseTask task(data_of(train, train), options);
  LocalTables tables(task.tables(), false);
  LocalParameters params(tables);
  const LossSum loss = train_epoch(task, 0, params);
  EXPECT_EQ(loss.examples, 2'000);
  EXPECT_NEAR(loss.sum / loss.examples, std::log(3), 0.4);
}

TEST(Dense, Threads_on_the_same_rows_still_learn_with_and_without_latches) {
  const LabelledImages train = xor_images(8'000, 7), test = xor_images(1'000, 8);
  DenseOptions options;
  options.hidden = {16};
  options.workers = 2;
  for (const bool latched : {false, true}) {
    options.optimizer = latched ? Optimizer::adam : Optimizer::sgd;
    const DenseTask task(data_of(train, test), options);
    LocalTables tables(task.tables(), latched);
    const auto work = [&](uint32_t first) {
      LocalParameters params(tables);
      for (uint32_t e = 0; e < 8; ++e) {
        for (uint32_t b = first; b < task.plan(2).blocks.size(); b += 2) {
          task.train({b, e, {}}, params);
        }
      }
    };
    std::thread other(work, 1);
    work(0);
    other.join();
    LocalParameters params(tables);
    EXPECT_GT(accuracy(task, params), 0.99);
  }
}

TEST(Dense, Blocks_consist_of_whole_batches_and_cover_all_examples) {
  const LabelledImages train = xor_images(1'000, 9);
  for (const uint32_t workers : {1U, 3U, 50U}) {
    DenseOptions options;
    options.batch = 10;
    options.workers = workers;
    const DenseTask task(data_of(train, train), options);
    uint32_t examples = 0;
    const BlockPlan plan = task.plan(workers);
    for (const BlockSpec& block : plan.blocks) examples += block.examples;
    EXPECT_EQ(examples, 1'000u);
    EXPECT_EQ(plan.blocks[0].examples % 10, 0u);
    EXPECT_GE(plan.blocks.size(), std::min(100U, 16 * workers));
  }
}

TEST(Dense, Tables_have_a_row_for_each_input_and_state_only_when_it_is_needed) {
  const LabelledImages train = bar_images(10, 1);
  DenseOptions options;
  options.filters = {4};
  options.hidden = {6};
  const auto plain = DenseTask(data_of(train, train), options).tables();
  ASSERT_EQ(plain.size(), 3u);
  EXPECT_EQ(plain[0].name + " " + plain[1].name + " " + plain[2].name, "conv1 full1 output");
  EXPECT_EQ(plain[0].rows, 26u);
  EXPECT_EQ(plain[1].rows, 101u);
  EXPECT_EQ(plain[1].row_length, 6u);
  EXPECT_NE(plain[0].init.seed, plain[1].init.seed);
  options.momentum = 0.5f;
  const auto with_momentum = DenseTask(data_of(train, train), options).tables();
  EXPECT_EQ(with_momentum[1].row_length, 12u);
  EXPECT_EQ(with_momentum[1].values(), 6u);
  options.optimizer = Optimizer::adam;
  EXPECT_EQ(DenseTask(data_of(train, train), options).tables()[1].row_length, 20u);
}

TEST(Dense, The_facts_contain_the_image_shape_the_classes_and_the_normalisation) {
  LabelledImages train = bar_images(10, 1);
  std::fill(train.pixels.begin(), train.pixels.end(), 7);
  train.pixels[0] = 9;
  const auto facts = DenseTask(data_of(train, train), {}).facts();
  EXPECT_EQ(facts.at("height"), 10);
  EXPECT_EQ(facts.at("classes"), 3);
  EXPECT_EQ(facts.at("convolutions"), 0);
  EXPECT_NEAR(facts.at("mean_0"), 7.002, 1e-4);
  EXPECT_NEAR(facts.at("deviation_0"), 0.0632, 1e-4);
}

TEST(Dense, Divergence_is_reported_with_the_learning_rate) {
  const LabelledImages train = bar_images(500, 1);
  DenseOptions options;
  options.hidden = {20};
  options.rate = 1e6f;
  const DenseTask task(data_of(train, train), options);
  LocalTables tables(task.tables(), false);
  LocalParameters params(tables);
  const std::string message = test::error_of([&] {
    for (uint32_t e = 0; e < 20; ++e) train_epoch(task, e, params);
  });
  EXPECT_NE(message.find("lower train.learning_rate (it is 1000000"), std::string::npos) << message;
}

TEST(Dense, The_merge_scheme_does_not_scale_up_a_learning_rate_that_is_already_high) {
  const LabelledImages train = bar_images(10, 1);
  const auto scaling_text = [&](float momentum) {
    DenseOptions options{.momentum = momentum, .rate = 0.1F};
    options.parallelism = {.workers = 16, .averages = true, .merges = true};
    return DenseTask(data_of(train, train), options).step_scaling_note();
  };
  EXPECT_EQ(scaling_text(0),
            "each of 16 workers takes steps of 16 examples at 2 times the learning rate");
  EXPECT_EQ(scaling_text(0.9F), "");
}

TEST(Dense, Invalid_data_and_settings_are_rejected_with_the_cause) {
  LabelledImages train = bar_images(10, 1);
  const auto make = [&](const DenseOptions& options) {
    return test::error_of([&] { DenseTask(data_of(train, train), options); });
  };
  EXPECT_NE(make({.momentum = 1}).find("train.momentum"), std::string::npos);
  EXPECT_NE(make({.rate = -1}).find("train.learning_rate"), std::string::npos);
  EXPECT_NE(make({.nesterov = true}).find("needs train.momentum"), std::string::npos);
  EXPECT_NE(make({.dropout = 0.5f}).find("model.hidden is empty"), std::string::npos);
  EXPECT_NE(make({.batch = 0}).find("train.batch_size"), std::string::npos);
  EXPECT_NE(make({.filters = {1, 1, 1, 1}}).find("model.filters"), std::string::npos);
  train.labels[4] = 3;
  EXPECT_NE(make({}).find("label 3 of training image 4 is out of range"), std::string::npos);
  train.labels.clear(), train.pixels.clear();
  EXPECT_NE(make({}).find("no images"), std::string::npos);
}

}  // namespace
}  // namespace hemiola
