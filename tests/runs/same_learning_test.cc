// Changing the number of nodes must not change the quality of the model. Each model is trained with
// the same settings on one node, and under each scheme on 4 and 16 simulated nodes.
// On data of awkward shapes, 16 nodes use the default scheme. docs/reference/steps.md explains how
// the steps are scaled.
#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <map>
#include <string>
#include <tuple>
#include <vector>

#include "hemiola/config/sync.h"
#include "hemiola/core/random.h"
#include "hemiola/unstable/io/temp_folder.h"
#include "job/job_text.h"
#include "tests/runs/awkward_data.h"
#include "tests/runs/small_jobs.h"
#include "tests/support/seeds.h"

namespace hemiola {
namespace {

struct Learner {
  std::string name, metric;
  bool higher_is_better;
  std::vector<std::string> settings;
};

// Returns the learner's metric with these further settings, averaged over the seeds.
double mean_metric(const Learner& learner, const std::vector<std::string>& settings) {
  double sum = 0, runs = 0;
  for (const uint64_t seed : seeds(3, 3)) {
    JobText text(learner.settings);
    text.set("model.kind=" + learner.name);
    text.set("train.save=false");
    text.set("job.seed=" + std::to_string(seed));
    for (const std::string& setting : settings) text.set(setting);
    const std::vector<Metric> metrics = test::simulate_job(make_job(text), 5000).metrics;
    const auto metric = std::ranges::find(metrics, learner.metric, &Metric::name);
    if (metric == metrics.end()) throw Error(learner.name + " has no " + learner.metric);
    sum += metric->value;
    ++runs;
  }
  return sum / runs;
}

enum class Sharing { tables, averages, merges };

// Combinations that cannot meet the default tolerance with so few examples. `worse` is how much
// worse than on one node their metric may be.
struct WiderTolerance {
  std::string model;
  Sharing sharing_mode;
  uint32_t nodes;
  double worse;
  const char* reason;
};
const WiderTolerance kWiderTolerances[] = {
    {"mf", Sharing::averages, 16, 0.1, "each replica sees a sixteenth of an item's ratings"},
    {"linear", Sharing::averages, 16, 0.03,
     "each replica sees a sixteenth of a feature's examples"},
    {"word2vec", Sharing::averages, 16, 0.04,
     "each replica sees a sixteenth of a word's occurrences"},
    {"word2vec", Sharing::tables, 16, 0.03,
     "what 16 workers do in a few steps is 5 % of an epoch here"},
    {"kge", Sharing::averages, 4, 0.02, "each replica sees a fourth of an entity's few facts"},
    {"kge", Sharing::averages, 16, 0.05, "each replica sees a sixteenth of an entity's facts"},
    {"kge", Sharing::merges, 4, 0.03, "each node sees a fourth of an entity's few facts"},
    {"kge", Sharing::merges, 16, 0.03, "each node sees a sixteenth of an entity's few facts"},
    {"kge", Sharing::tables, 4, 0.02, "what 4 workers do in a few steps is 5 % of an epoch here"},
    {"kge", Sharing::tables, 16, 0.03,
     "what 16 workers do in a few steps is 20 % of an epoch here"},
};

class SameLearning : public testing::TestWithParam<std::string> {
 protected:
  std::vector<Learner> learners() {
    const auto [train_images, labels] = test::make_images(6000, 1);
    const auto [test_images, test_labels] = test::make_images(1500, 2);
    const auto [facts, questions] = test::make_graph(400, 10, 4);
    const std::string train = folder_.write("train-images-idx3-ubyte", train_images);
    const std::string test = folder_.write("t10k-images-idx3-ubyte", test_images);
    folder_.write("train-labels-idx1-ubyte", labels);
    folder_.write("t10k-labels-idx1-ubyte", test_labels);
    return {
        {"mf",
         "rmse",
         false,
         {"data.examples=40000", "data.users=400", "data.items=300", "model.dim=8",
          "train.epochs=10"}},
        {"linear",
         "log_loss",
         false,
         {"data.generator=sparse", "data.examples=20000", "data.features=1000", "data.nonzeros=10",
          "train.epochs=8"}},
        {"kge",
         "mrr",
         true,
         {"data.kind=triples", "data.train=" + folder_.write("facts", facts),
          "data.test=" + folder_.write("questions", questions), "model.dim=32",
          "model.negatives=32", "model.n3=0", "model.dropout=0", "train.learning_rate=0.1",
          "train.batch_size=64", "train.epochs=15"}},
        {"word2vec",
         "held_out_loss",
         false,
         {"data.kind=text", "data.train=" + folder_.write("text", test::make_text(6000, 100)),
          "data.min_count=1", "model.dim=16", "model.subsample=0", "train.epochs=6"}},
        {"dense",
         "accuracy",
         true,
         {"data.kind=images", "data.train=" + train, "data.test=" + test, "model.hidden=32",
          "train.momentum=" + std::string(averages() ? "0.9" : "0"), "train.epochs=8"}},
    };
  }

  static Sharing sharing_mode() {
    const auto average = parse_scheme(GetParam()).average;
    if (!average) return Sharing::tables;
    return average->merges() ? Sharing::merges : Sharing::averages;
  }
  static bool averages() { return parse_scheme(GetParam()).average.has_value(); }

  double single_node_quality(const Learner& learner) {
    static std::map<std::string, double> cache;  // dense models have momentum under some schemes
    double& found = cache[learner.name + (averages() ? "*" : "")];
    if (found == 0) found = quality(learner, 1);
    return found;
  }

  static double quality(const Learner& learner, uint32_t nodes) {
    if (nodes == 1) return mean_metric(learner, {"sync.copies=1", "cluster.nodes=1"});
    return mean_metric(learner, {"sync.copies=1", "cluster.nodes=" + std::to_string(nodes),
                                 "sync.scheme=" + GetParam()});
  }

  test::TempFolder folder_;
};

TEST_P(SameLearning, More_nodes_do_not_make_the_model_worse) {
  for (const Learner& learner : learners()) {
    for (const uint32_t nodes : {4, 16}) {
      double allowed = 0.01;
      for (const WiderTolerance& e : kWiderTolerances) {
        const bool applies =
            e.model == learner.name && e.sharing_mode == sharing_mode() && e.nodes == nodes;
        if (applies) allowed = e.worse;
      }
      const double on_one_node = single_node_quality(learner),
                   on_many_nodes = quality(learner, nodes);
      const double change =
          (on_many_nodes - on_one_node) / (learner.name == "dense" ? 1 : on_one_node);
      const double worse = learner.higher_is_better ? -change : change;
      EXPECT_LT(worse, allowed) << learner.name << " on " << nodes << " nodes";
      std::printf("%-9s %-9s %2u nodes  %.4f, one %.4f  %+.1f %%\n", GetParam().c_str(),
                  learner.name.c_str(), nodes, on_many_nodes, on_one_node, 100 * change);
    }
  }
}

class SameStart : public SameLearning {};

// Each node fits the biases of the popular items at once, while the factors still have tiny
// gradients. One node's error is hardly below that of predicting the mean.
TEST_P(SameStart, Merging_does_not_overshoot_in_the_first_epoch_of_a_factorisation) {
  const Learner learner{
      "mf",
      "rmse",
      false,
      {"data.examples=40000", "data.users=400", "data.items=300", "model.dim=8", "train.epochs=1"}};
  EXPECT_LT(quality(learner, 16), 1.1 * quality(learner, 1));
}

class SameRegression : public SameLearning {};

// The ten features of an example carry the same information, as a city and its zip code do, and the
// noise is small.
TEST_P(SameRegression, Merging_is_stable_with_redundant_features_at_any_scale_of_labels) {
  for (const double unit : {1e-3, 1e5}) {
    Random random(1);
    std::string lines;
    for (int i = 0; i < 40000; ++i) {
      const uint64_t k = random.below(2000);
      lines += std::to_string(unit * (std::sin(k) + 0.3 * random.uniform()));
      for (uint64_t j = 1; j <= 10; ++j) lines += " " + std::to_string(10 * k + j) + ":1";
      lines += "\n";
    }
    const std::string file = folder_.write("copies" + std::to_string(unit), lines);
    const Learner learner{"linear",
                          "rmse",
                          false,
                          {"data.kind=libsvm", "data.train=" + file, "data.hold_out=0.1",
                           "model.loss=squared", "train.epochs=8"}};
    const double on_one_node = quality(learner, 1);
    for (const uint32_t nodes : {4, 16})
      EXPECT_LT(quality(learner, nodes), 1.03 * on_one_node) << nodes;
  }
}

struct AwkwardModel {
  std::string name;
  test::DataSize size;
  test::RowFormat format;
  Learner learner;
};
using enum test::RowFormat;
// A model has a fixed number of epochs if its metric is so flat or so noisy at first that early
// stopping would end its runs by chance.
const AwkwardModel kAwkwardModels[] = {
    {"logistic", {20000, 15}, two_classes, {"linear", "log_loss", false, {}}},
    {"squared", {20000, 15}, regression, {"linear", "rmse", false, {"model.loss=squared"}}},
    {"softmax", {20000, 15}, all_classes, {"linear", "log_loss", false, {"model.loss=softmax"}}},
    {"lasso", {5000, 15}, regression, {"lasso", "rmse", false, {}}},
    {"dense", {10000, 15}, all_classes, {"dense", "log_loss", false, {"model.hidden=16"}}},
    {"mf", {4000, 100}, ratings, {"mf", "rmse", false, {"model.dim=16", "train.epochs=10"}}},
    {"als", {3000, 30}, ratings, {"ranking", "ndcg10", true, {"model.dim=8"}}},
    {"bpr",
     {3000, 30},
     ratings,
     {"ranking", "ndcg10", true, {"model.dim=8", "model.loss=bpr", "train.epochs=30"}}},
    {"kge",
     {1000, 15},
     triples,
     {"kge", "mrr", true, {"model.dim=16", "model.negatives=16", "train.epochs=20"}}},
    {"word2vec", {5000, 15}, text, {"word2vec", "held_out_loss", false, {"model.dim=16"}}},
    {"lda",
     {3000, 15},
     documents,
     {"lda", "perplexity", false, {"model.topics=8", "train.epochs=40"}}},
};

struct AwkwardShape {
  std::string name;
  test::DataShape shape;
};
const AwkwardShape kAwkwardShapes[] = {
    {"rare_classes", {.rare_classes = true}},
    {"unequal_lengths", {.unequal_lengths = true}},
    {"a_popular_key", {.popular_key = true}},
    {"rare_classes_and_unequal_lengths", {.rare_classes = true, .unequal_lengths = true}},
    {"all_three", {.rare_classes = true, .unequal_lengths = true, .popular_key = true}},
    {"all_three_and_one_hot_fields",
     {.rare_classes = true, .unequal_lengths = true, .popular_key = true, .one_hot_fields = true}},
};

class AwkwardData : public testing::TestWithParam<std::tuple<AwkwardModel, AwkwardShape>> {};

// The scheme and the steps have their defaults.
TEST_P(AwkwardData, Sixteen_nodes_learn_what_one_learns) {
  const auto& [model, shape] = GetParam();
  test::TempFolder folder;
  Learner learner = model.learner;
  learner.settings.push_back("data.kind=" + test::data_kind_of(model.format));
  learner.settings.push_back(
      "data.train=" +
      folder.write("rows", test::make_awkward_data(shape.shape, model.size, model.format)));
  const double on_one_node = mean_metric(learner, {"cluster.nodes=1"}),
               on_many_nodes = mean_metric(learner, {"cluster.nodes=16"});
  const double change = on_many_nodes / on_one_node - 1;
  EXPECT_LT(learner.higher_is_better ? -change : change, 0.1);
  std::printf("%-9s %-32s %.4f, one %.4f  %+.1f %%\n", model.name.c_str(), shape.name.c_str(),
              on_many_nodes, on_one_node, 100 * change);
}

INSTANTIATE_TEST_SUITE_P(Models, AwkwardData,
                         testing::Combine(testing::ValuesIn(kAwkwardModels),
                                          testing::ValuesIn(kAwkwardShapes)),
                         [](const auto& test) {
                           return std::get<0>(test.param).name + "_with_" +
                                  std::get<1>(test.param).name;
                         });
INSTANTIATE_TEST_SUITE_P(Merges, SameStart, testing::Values("merge"));
INSTANTIATE_TEST_SUITE_P(Merges, SameRegression, testing::Values("merge"));
INSTANTIATE_TEST_SUITE_P(Schemes, SameLearning,
                         testing::Values("bsp", "ssp(3)", "essp(3)", "async", "allreduce", "merge",
                                         "local(8)", "gossip"),
                         [](const auto& scheme) {
                           std::string name = scheme.param;
                           std::erase_if(name, [](char c) { return !std::isalnum(c); });
                           return name;
                         });

}  // namespace
}  // namespace hemiola
