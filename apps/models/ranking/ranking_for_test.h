// For tests: synthetic clicks, and a single worker that trains a ranking model on them.
#pragma once

#include <gtest/gtest.h>

#include <cmath>
#include <numeric>

#include "hemiola/unstable/core/local_parameters.h"
#include "models/ranking/als.h"

namespace hemiola {
namespace {

constexpr TableId kTable{0};

inline void add(Ratings& to, uint32_t user, uint32_t item) {
  to.user.push_back(user), to.item.push_back(item), to.value.push_back(1);
}

// Users and items belong to five communities. Nine of ten clicks are drawn from the
// user's own community, and the others from all items. Each user has `clicks` clicks, a fifth of
// which go into the test set.
inline RatingsSplit community_clicks(uint32_t users, uint32_t items, uint32_t clicks) {
  RatingsSplit split;
  Random random(7);
  for (uint32_t i = 0; i < users * clicks; ++i) {
    const uint32_t user = i % users, any = static_cast<uint32_t>(random.below(items / 5)) * 5;
    const auto community = random.chance(0.9) ? user % 5 : static_cast<uint32_t>(random.below(5));
    add(i < users * clicks / 5 ? split.test : split.train, user, any + community);
  }
  for (Ratings* r : {&split.train, &split.test}) r->users = users, r->items = items;
  return split;
}

template <class Kind = AlsTask>
Kind ranking_of(const RatingsSplit& split, const RankingOptions& options) {
  const Clicks clicks(split.train, options.min_rating);
  return {clicks, Clicks(split.test, options.min_rating, clicks), options};
}

// With `by_pointer` it fetches and locks rows as if they were on other nodes.
struct Learner {
  explicit Learner(const RankingTask& of, bool by_pointer = false)
      : task(of),
        tables(task.tables(), by_pointer),
        params(tables, task.samplers(), /*seed=*/3, by_pointer) {}

  LossSum epoch(uint32_t number) {
    LossSum sum;
    for (uint32_t b = 0; b < task.plan(/*workers=*/1).blocks.size(); ++b) {
      const LossSum part = task.train({.block = b, .epoch = number}, params);
      sum.sum += part.sum, sum.examples += part.examples;
    }
    return sum;
  }
  std::map<std::string, double> evaluate() {
    std::vector<double> sums(task.metric_sums());
    for (uint32_t p = 0; p < task.evaluation_parts(); ++p) task.evaluate(p, params, sums);
    std::map<std::string, double> all;
    for (const Metric& m : task.metrics(sums)) all[m.name] = m.value;
    return all;
  }
  // Leaves out the optimiser's state.
  std::vector<double> row(uint32_t key) {
    const auto row = tables.row(kTable, Key{key});
    return {row.begin(), row.end() - (task.tables()[0].value_columns > 0)};
  }

  const RankingTask& task;
  LocalTables tables;
  LocalParameters params;
};

inline double score(const std::vector<double>& user, const std::vector<double>& item) {
  return std::inner_product(user.begin(), user.end(), item.begin(), 0.0);
}

}  // namespace
}  // namespace hemiola
