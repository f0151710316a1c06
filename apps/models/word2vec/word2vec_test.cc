#include "models/word2vec/word2vec.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <map>
#include <set>
#include <string>
#include <thread>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/local_parameters.h"
#include "hemiola/unstable/kernels/vec.h"
#include "models/word2vec/step_rows.h"

namespace hemiola {
namespace {

using TwoWords = std::array<uint32_t, 2>;
using Sharing = Word2VecOptions::Sharing;

// Sentences of two topics: one has even words, the other odd ones. Words 0 and 1 are most frequent.
struct Topics {
  static constexpr uint32_t kWords = 60;
  std::vector<uint32_t> tokens;
  std::vector<uint64_t> ends, counts;
  std::vector<TwoWords> pairs;
  std::vector<float> scores;

  explicit Topics(size_t sentences) : counts(kWords) {
    Random random(9);
    for (size_t s = 0; s < sentences; ++s) {
      const auto topic = static_cast<uint32_t>(random.below(2));
      for (size_t i = 0; i < 12; ++i) {
        const auto w = static_cast<uint32_t>(random.below(kWords / 2) * random.below(2));
        tokens.push_back(2 * w + topic);
        ++counts[tokens.back()];
      }
      ends.push_back(tokens.size());
    }
    for (uint32_t a = 0; a < kWords; ++a) {
      for (uint32_t b = a + 1; b < kWords; ++b) {
        pairs.push_back({a, b});
        scores.push_back((a ^ b) & 1 ? 0.0f : 1.0f);
      }
    }
  }

  Word2VecData data() const { return {tokens, ends, counts, {{}, {}, {{"topic", pairs, scores}}}}; }
};

Word2VecOptions small_options() {
  Word2VecOptions options;
  options.dim = 20;
  options.subsample = 0;
  options.rate = 0.05f;
  options.epochs = 3;
  options.batch = 64;
  options.lookahead = 4;
  options.block = 1000;
  return options;
}

double train_pass(const Word2VecTask& task, Parameters& params, uint32_t epoch) {
  const size_t blocks = task.plan(1).blocks.size();
  LossSum all;
  for (uint32_t b = 0; b < blocks; ++b) {
    Work work{b, epoch, {}};
    if (b + 1 < blocks) work.next = b + 1;
    const LossSum loss = task.train(work, params);
    all.sum += loss.sum, all.examples += loss.examples;
  }
  return all.sum / all.examples;
}

double metric(const Word2VecTask& task, Parameters& params, const std::string& name) {
  std::vector<double> sums(task.metric_sums());
  for (uint32_t p = 0; p < task.evaluation_parts(); ++p) task.evaluate(p, params, sums);
  for (const Metric& m : task.metrics(sums)) {
    if (m.name == name) return m.value;
  }
  return NAN;
}

std::vector<float> rows_of(const LocalTables& tables, TableId table) {
  std::vector<float> out;
  for (uint32_t k = 0; k < tables.row_count(table); ++k) {
    const auto row = tables.row(table, Key{k});
    out.insert(out.end(), row.begin(), row.end());
  }
  return out;
}

TEST(Word2Vec, Two_topics_are_separated_with_every_kind_of_row_access_and_negative_sharing) {
  const Topics topics(2500);
  for (const Sharing sharing : {Sharing::own, Sharing::window}) {
    auto options = small_options();
    options.sharing = sharing;
    const Word2VecTask task(topics.data(), options);
    for (const bool by_pointer : {false, true}) {
      std::map<std::string, std::vector<float>> results;
      for (const bool latched : {false, true}) {
        LocalTables tables(task.tables(), latched);
        LocalParameters params(tables, task.samplers(), 3, by_pointer);
        const double before = metric(task, params, "topic");
        double loss = 0;
        for (uint32_t epoch = 0; epoch < 3; ++epoch) loss = train_pass(task, params, epoch);
        EXPECT_LT(std::abs(before), 0.2);
        // Untrained vectors have a loss of ln 2 for each of the 6 dot products of a pair, and there
        // are about 5 pairs for each word.
        EXPECT_LT(loss, 0.5 * 30 * std::log(2));
        // Half of the pairs share a topic, so the best possible rank correlation is 0.866.
        EXPECT_GT(metric(task, params, "topic"), 0.8);
        results[latched ? "latched" : "free"] = rows_of(tables, Word2VecTask::kInput);
        EXPECT_EQ(params.examples(), 3 * topics.tokens.size());
        EXPECT_EQ(params.prefetched() > 0, by_pointer);
      }
      // With or without latches the steps are the same, up to rounding.
      for (size_t i = 0; i < results["free"].size(); ++i) {
        ASSERT_NEAR(results["free"][i], results["latched"][i], 1e-2) << "by_pointer " << by_pointer;
      }
    }
  }
}

TEST(Word2Vec, Access_to_rows_by_pointer_gives_the_same_bits_as_direct_access) {
  const Topics topics(300);
  auto options = small_options();
  options.subsample = 1e-2f;
  const Word2VecTask task(topics.data(), options);
  std::vector<float> first;
  for (const bool by_pointer : {false, true}) {
    LocalTables tables(task.tables(), false);
    LocalParameters params(tables, task.samplers(), 3, by_pointer);
    train_pass(task, params, 0);
    const auto rows = rows_of(tables, Word2VecTask::kOutput);
    if (first.empty()) first = rows;
    EXPECT_EQ(rows, first);
  }
}

TEST(Word2Vec, Two_threads_with_latches_still_separate_the_topics) {
  const Topics topics(2500);
  const Word2VecTask task(topics.data(), small_options());
  LocalTables tables(task.tables(), true);
  const auto blocks = static_cast<uint32_t>(task.plan(2).blocks.size());
  for (uint32_t epoch = 0; epoch < 3; ++epoch) {
    std::vector<std::jthread> threads;
    for (uint32_t t = 0; t < 2; ++t) {
      threads.emplace_back([&, t] {
        LocalParameters params(tables, task.samplers(), mix(epoch, t));
        for (uint32_t b = t; b < blocks; b += 2) task.train({b, epoch, {}}, params);
      });
    }
  }
  LocalParameters params(tables);
  EXPECT_GT(metric(task, params, "topic"), 0.8);
}

TEST(Word2Vec, Overlapping_steps_with_latches_lose_no_change) {
  const Topics topics(10);
  const Word2VecTask task(topics.data(), small_options());
  LocalTables tables(task.tables(), true);
  LocalParameters params(tables);
  Word2VecStepRows first(Word2VecTask::kOutput, Topics::kWords, small_options().dim);
  Word2VecStepRows second(Word2VecTask::kOutput, Topics::kWords, small_options().dim);
  for (Word2VecStepRows* step : {&first, &second}) {
    std::array<uint32_t, 3> words{7, 3, 7};
    const RowPlaces rows = step->fetch(params, words);
    for (const uint32_t index : words) rows[index][0] += 1;
  }
  first.write_back(params);
  second.write_back(params);
  EXPECT_EQ(tables.row(Word2VecTask::kOutput, Key{7})[0], 4);
  EXPECT_EQ(tables.row(Word2VecTask::kOutput, Key{3})[0], 2);
}

TEST(Word2Vec, A_small_text_is_learnt_though_each_word_is_a_large_share_of_it) {
  const Topics topics(60);
  Word2VecOptions options;
  options.epochs = 20;
  const Word2VecTask task(topics.data(), options);
  LocalTables tables(task.tables(), false);
  LocalParameters params(tables, task.samplers(), 3);
  const double first = train_pass(task, params, 0);
  double last = first;
  for (uint32_t epoch = 1; epoch < options.epochs; ++epoch) last = train_pass(task, params, epoch);
  EXPECT_GT(first, 5);  // near 0 if most words are left out
  EXPECT_LT(last, 0.9 * first);
}

// Records, for each step, the rows and samples that were announced and those that were requested.
class Recorder : public LocalParameters {
 public:
  Recorder(LocalTables& tables, std::span<const SamplerSpec> samplers)
      : LocalParameters(tables, samplers, 1, true) {}

  void rows(TableId table, std::span<const Key> keys, Access access,
            std::span<float*> out) override {
    for (const Key key : keys) requested[steps()][table.value].push_back(key.value);
    LocalParameters::rows(table, keys, access, out);
  }
  void prefetch(TableId table, std::span<const Key> keys, uint32_t first, uint32_t last) override {
    EXPECT_EQ(last, first + 1);
    for (const Key key : keys) announced[steps() + first][table.value].push_back(key.value);
  }
  Samples prepare_sample(uint32_t sampler, uint32_t n, uint32_t first, uint32_t last) override {
    EXPECT_EQ(last, first + 1);
    prepared[steps() + first] += n;
    return LocalParameters::prepare_sample(sampler, n, first, last);
  }
  void sample(Samples samples, std::span<Key> keys) override {
    LocalParameters::sample(samples, keys);
    drawn[steps()] += keys.size();
    for (const Key key : keys) draws[steps()].push_back(key.value);
  }

  using ByTable = std::map<uint32_t, std::vector<uint32_t>>;
  std::map<size_t, ByTable> requested, announced;
  std::map<size_t, std::vector<uint32_t>> draws;
  std::map<size_t, size_t> prepared, drawn;
};

TEST(Word2Vec, The_rows_and_samples_that_a_step_uses_were_announced_in_advance) {
  const Topics topics(300);
  for (const Sharing sharing : {Sharing::own, Sharing::window}) {
    auto options = small_options();
    options.sharing = sharing;
    const Word2VecTask task(topics.data(), options);
    LocalTables tables(task.tables(), false);
    Recorder params(tables, task.samplers());
    train_pass(task, params, 0);
    EXPECT_EQ(params.prepared, params.drawn);
    EXPECT_GT(params.steps(), 40u);
    for (auto& [step, requested_by_table] : params.requested) {
      if (step == 0) continue;  // no earlier step could have announced its rows
      for (auto& [table, keys] : requested_by_table) {
        auto announced = params.announced[step][table];
        if (table == 1)
          announced.insert(announced.end(), params.draws[step].begin(), params.draws[step].end());
        const std::set<uint32_t> ahead(announced.begin(), announced.end()),
            now(keys.begin(), keys.end());
        EXPECT_EQ(ahead, now) << "step " << step << ", table " << table;
        EXPECT_EQ(keys.size(), now.size()) << "a word was looked up twice";
      }
    }
  }
}

TEST(Word2Vec, Negatives_follow_a_power_of_the_counts_and_are_drawn_per_pair_or_per_window) {
  const Topics topics(1000);
  auto options = small_options();
  options.power = 0.5f;
  size_t own = 0;
  for (const Sharing sharing : {Sharing::own, Sharing::window}) {
    options.sharing = sharing;
    const Word2VecTask task(topics.data(), options);
    LocalTables tables(task.tables(), false);
    Recorder params(tables, task.samplers());
    train_pass(task, params, 0);
    std::vector<double> times(Topics::kWords), share(Topics::kWords);
    double all = 0, weights = 0;
    for (const auto& [step, keys] : params.draws) {
      for (const uint32_t w : keys) ++times[w], ++all;
    }
    for (uint32_t w = 0; w < Topics::kWords; ++w) {
      weights += share[w] = std::sqrt(static_cast<double>(topics.counts[w]));
    }
    double chi = 0;
    for (uint32_t w = 0; w < Topics::kWords; ++w) {
      const double expected = all * share[w] / weights;
      chi += (times[w] - expected) * (times[w] - expected) / expected;
    }
    EXPECT_LT(chi, 98.3);  // 59 degrees of freedom: exceeded once in a thousand
    if (sharing == Sharing::own) {
      own = static_cast<size_t>(all);
    } else {
      // A window of 5 has 6 words on average.
      EXPECT_LT(all, static_cast<double>(own) / 4);
      EXPECT_LE(all, 5.0 * static_cast<double>(topics.tokens.size()));
    }
  }
}

TEST(Word2Vec, The_learning_rate_falls_linearly_with_the_position_in_the_run) {
  const Topics topics(100);
  auto options = small_options();
  options.epochs = 4;
  const Word2VecTask task(topics.data(), options);
  const uint64_t half = topics.tokens.size() / 2;
  EXPECT_FLOAT_EQ(task.rate_at(0, 0), 0.05f);
  EXPECT_NEAR(task.rate_at(1, half), 0.05 * (1 - 1.5 / 4), 1e-5);
  EXPECT_NEAR(task.rate_at(3, half), 0.05 * (1 - 3.5 / 4), 1e-5);
  EXPECT_NEAR(task.rate_at(3, 2 * half), 0.05 * 1e-4, 1e-9);
  EXPECT_TRUE(task.plan(1).in_order);
}

TEST(Word2Vec, Blocks_cover_the_text_and_there_are_enough_for_all_workers) {
  const Topics topics(1000);
  for (const uint32_t workers : {1, 3, 40}) {
    auto options = small_options();
    options.block = 0;
    options.batch = 16;
    options.workers = workers;
    const BlockPlan plan = Word2VecTask(topics.data(), options).plan(workers);
    uint64_t words = 0;
    for (const BlockSpec& block : plan.blocks) words += block.examples;
    EXPECT_EQ(words, topics.tokens.size());
    EXPECT_GE(plan.blocks.size(), 10 * workers);
  }
}

TEST(Word2Vec, Invalid_settings_and_texts_are_rejected) {
  const Topics topics(10);
  const auto expect_rejected = [&](auto&& change) {
    Word2VecOptions options = small_options();
    Word2VecData data = topics.data();
    change(options, data);
    EXPECT_THROW(Word2VecTask(data, options), Error);
  };
  expect_rejected([](auto& o, auto&) { o.dim = 0; });
  expect_rejected([](auto& o, auto&) { o.window = 0; });
  expect_rejected([](auto& o, auto&) { o.window = 256; });
  expect_rejected([](auto& o, auto&) { o.negatives = 0; });
  expect_rejected([](auto& o, auto&) { o.negatives = 64; });
  expect_rejected([](auto& o, auto&) { o.rate = 0; });
  expect_rejected([](auto& o, auto&) { o.rate_end = 2; });
  expect_rejected([](auto& o, auto&) { o.subsample = -1; });
  expect_rejected([](auto& o, auto&) { o.batch = 0; });
  expect_rejected([](auto& o, auto&) { o.epochs = 0; });
  expect_rejected([](auto&, auto& d) { d.tokens = {}; });
  expect_rejected([](auto&, auto& d) { d.counts = d.counts.first(3); });
}

TEST(Word2Vec, A_far_too_high_learning_rate_causes_an_error_that_names_the_setting) {
  const Topics topics(300);
  auto options = small_options();
  options.rate = 1e30f;
  const Word2VecTask task(topics.data(), options);
  LocalTables tables(task.tables(), false);
  LocalParameters params(tables, task.samplers(), 1);
  try {
    train_pass(task, params, 0);
    FAIL() << "nothing was thrown";
  } catch (const Error& error) {
    EXPECT_NE(std::string(error.what()).find("lower train.learning_rate"), std::string::npos);
  }
}

}  // namespace
}  // namespace hemiola
