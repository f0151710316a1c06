#include "data/generated/synthetic.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

#include "data/generated/zipf.h"
#include "hemiola/core/random.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/kernels/fill.h"

namespace hemiola {
namespace {

constexpr uint64_t kRowsPerTask = 8192;

// Independent streams of random numbers.
enum Stream : uint64_t { kRows, kWeights, kUsers, kItems, kScatter };

void require(bool condition, const std::string& message) {
  if (!condition) throw Error(message);
}

uint64_t test_rows(uint64_t rows, double share) {
  require(rows >= 2 && share > 0 && share < 1, "test_share must lie between 0 and 1");
  const auto test = static_cast<uint64_t>(std::llround(static_cast<double>(rows) * share));
  return std::clamp<uint64_t>(test, 1, rows - 1);
}

void for_blocks(uint64_t rows, const Runner& run,
                const std::function<void(uint64_t first, uint64_t last)>& task) {
  const uint64_t blocks = (rows + kRowsPerTask - 1) / kRowsPerTask;
  run(blocks, [&](size_t b) { task(b * kRowsPerTask, std::min(rows, (b + 1) * kRowsPerTask)); });
}

std::vector<float> normals(size_t count, double deviation, uint64_t seed) {
  Random random(seed);
  std::vector<float> out(count);
  for (float& x : out) x = static_cast<float>(deviation * random.normal());
  return out;
}

// Like normals(), but fast enough for hundreds of millions of values. It draws different values.
std::vector<float> many_normals(size_t count, double deviation, uint64_t seed, const Runner& run) {
  std::vector<float> out(count);
  for_blocks(count, run, [&](uint64_t first, uint64_t last) {
    fill().normal(&out[first], last - first, mix(seed, first), 0, static_cast<float>(deviation));
  });
  return out;
}

// Where one row of fixed length is written.
struct RowSlot {
  uint32_t* index;
  float* value;  // nullptr: all values are 1
};
struct RowResult {
  float label;
  double loss;  // of the planted model
};
// Fills a row. The result depends only on the row's number.
using RowMaker = std::function<RowResult(uint64_t row, RowSlot slot)>;

void resize(SparseExamples& examples, uint64_t rows, uint32_t length, uint32_t features,
            bool values) {
  examples.offset.resize(rows + 1);
  for (uint64_t r = 0; r <= rows; ++r) examples.offset[r] = r * length;
  examples.index.resize(rows * length);
  if (values) examples.value.resize(rows * length);
  examples.label.resize(rows);
  examples.features = features;
}

void make_rows(GeneratedExamples& generated, uint64_t rows, double test_share, uint32_t length,
               uint32_t features, bool values, const Runner& run, const RowMaker& make) {
  const uint64_t test = test_rows(rows, test_share);
  const uint64_t train = rows - test;
  resize(generated.train, train, length, features, values);
  resize(generated.test, test, length, features, values);
  std::vector<double> losses((rows + kRowsPerTask - 1) / kRowsPerTask);
  for_blocks(rows, run, [&](uint64_t first, uint64_t last) {
    double loss = 0;
    for (uint64_t row = first; row < last; ++row) {
      SparseExamples& to = row < train ? generated.train : generated.test;
      const uint64_t r = row < train ? row : row - train;
      const RowResult result = make(
          row, {to.index.data() + r * length, values ? to.value.data() + r * length : nullptr});
      to.label[r] = result.label;
      if (row >= train) loss += result.loss;
    }
    losses[first / kRowsPerTask] = loss;
  });
  for (const double loss : losses) generated.floor += loss;
  generated.floor /= static_cast<double>(test);
}

// Draws the label for a logit, and inverts it with probability `noise`.
RowResult logistic_label(double logit, double noise, Random& random) {
  const double clean = 1 / (1 + std::exp(-logit));
  const double p = noise + (1 - 2 * noise) * clean;
  const bool positive = random.chance(p);
  return {positive ? 1.0F : -1.0F, -std::log(positive ? p : 1 - p)};
}

// Draws `count` distinct features and sorts them. If the power law is too steep to draw enough
// distinct ones, the row is completed with the most frequent features that it lacks.
void draw_features(const Zipf& zipf, const Scatter& scatter, Random& random, uint32_t count,
                   uint32_t* out) {
  constexpr int kTries = 32;
  uint32_t drawn = 0;
  for (int attempt = 0; drawn < count && attempt < kTries; ++attempt) {
    while (drawn < count) out[drawn++] = static_cast<uint32_t>(scatter(zipf(random) - 1));
    std::sort(out, out + drawn);
    drawn = static_cast<uint32_t>(std::unique(out, out + drawn) - out);
  }
  for (uint64_t rank = 0; drawn < count; ++rank) {
    const auto feature = static_cast<uint32_t>(scatter(rank));
    if (std::find(out, out + drawn, feature) == out + drawn) out[drawn++] = feature;
  }
  std::sort(out, out + count);
}

void require_rows(uint64_t rows, uint32_t features, uint32_t nonzeros) {
  require(rows >= 2, "rows must be at least 2");
  require(features > 0 && features < UINT32_MAX, "features must lie between 1 and 4294967294");
  require(nonzeros > 0 && nonzeros <= features,
          fmt::format("nonzeros must lie between 1 and features ({})", features));
}

void require_skew(double skew) { require(skew >= 0, "skew must be 0 or more"); }

}  // namespace

GeneratedRatings make_ratings(const SyntheticRatings& s, const Runner& run) {
  require(s.users > 0 && s.items > 0, "users and items must be at least 1");
  require(s.rank > 0, "rank must be at least 1");
  require(s.noise >= 0, "noise must be 0 or more");
  require_skew(std::min(s.user_skew, s.item_skew));
  const size_t rank = s.rank;
  const double factor = s.signal / std::sqrt(static_cast<double>(rank));
  const auto p = many_normals(s.users * rank, 1, mix(s.seed, kUsers), run);
  const auto q = many_normals(s.items * rank, factor, mix(s.seed, kItems), run);
  const auto user_bias = many_normals(s.users, s.bias, mix(s.seed, kWeights, kUsers), run);
  const auto item_bias = many_normals(s.items, s.bias, mix(s.seed, kWeights, kItems), run);
  const Zipf user_zipf(s.users, s.user_skew), item_zipf(s.items, s.item_skew);
  const Scatter user_ids(s.users, mix(s.seed, kScatter, kUsers));
  const Scatter item_ids(s.items, mix(s.seed, kScatter, kItems));

  GeneratedRatings generated;
  const uint64_t test = test_rows(s.ratings, s.test_share);
  const uint64_t train = s.ratings - test;
  for (auto [part, size] :
       {std::pair(&generated.split.train, train), {&generated.split.test, test}}) {
    part->user.resize(size), part->item.resize(size), part->value.resize(size);
    part->users = s.users, part->items = s.items;
  }
  std::vector<double> errors((s.ratings + kRowsPerTask - 1) / kRowsPerTask);
  for_blocks(s.ratings, run, [&](uint64_t first, uint64_t last) {
    Random random(mix(s.seed, kRows, s.first + first));
    double error = 0;
    for (uint64_t row = first; row < last; ++row) {
      const auto user = static_cast<uint32_t>(user_ids(user_zipf(random) - 1));
      const auto item = static_cast<uint32_t>(item_ids(item_zipf(random) - 1));
      const float* pu = &p[user * rank];
      const float* qi = &q[item * rank];
      float value = 3.5F + user_bias[user] + item_bias[item];
      for (size_t f = 0; f < rank; ++f) value += pu[f] * qi[f];
      const auto noise = static_cast<float>(s.noise * random.normal());
      Ratings& to = row < train ? generated.split.train : generated.split.test;
      const uint64_t r = row < train ? row : row - train;
      to.user[r] = user, to.item[r] = item, to.value[r] = value + noise;
      if (row >= train) error += double{noise} * noise;
    }
    errors[first / kRowsPerTask] = error;
  });
  double sum = 0;
  for (const double error : errors) sum += error;
  generated.floor = std::sqrt(sum / static_cast<double>(test));
  return generated;
}

GeneratedExamples make_logistic(const SyntheticLogistic& s, const Runner& run) {
  require_rows(s.rows, s.features, s.nonzeros);
  require_skew(s.skew);
  require(s.noise >= 0 && s.noise <= 0.5, "noise must lie between 0 and 0.5");
  GeneratedExamples generated;
  generated.weights = normals(s.features, s.signal, mix(s.seed, kWeights));
  const Zipf zipf(s.features, s.skew);
  const Scatter scatter(s.features, mix(s.seed, kScatter));
  make_rows(generated, s.rows, s.test_share, s.nonzeros, s.features, false, run,
            [&](uint64_t row, RowSlot slot) {
              Random random(mix(s.seed, kRows, row));
              draw_features(zipf, scatter, random, s.nonzeros, slot.index);
              double logit = s.bias;
              for (uint32_t i = 0; i < s.nonzeros; ++i) logit += generated.weights[slot.index[i]];
              return logistic_label(logit, s.noise, random);
            });
  return generated;
}

std::vector<uint32_t> field_sizes(uint32_t fields, uint32_t features) {
  require(fields > 0 && features / 2 >= fields, "features must be at least twice the fields");
  std::vector<uint32_t> sizes(fields);
  // The largest field has a quarter of all features; each next one is 3/4 as large, down to 2.
  double size = features / 4.0;
  uint64_t sum = 0;
  for (uint32_t f = fields; f-- > 0; size *= 0.75) {
    sizes[f] = static_cast<uint32_t>(std::max(2.0, size));
    sum += sizes[f];
  }
  // Adjust the largest fields so that the sizes add up to `features`.
  for (uint32_t f = fields; sum > features;) {
    f = f == 0 ? fields - 1 : f - 1;
    const auto reduction = static_cast<uint32_t>(std::min<uint64_t>(sum - features, sizes[f] - 2));
    sizes[f] -= reduction, sum -= reduction;
  }
  sizes.back() += static_cast<uint32_t>(features - sum);
  return sizes;
}

GeneratedExamples make_clicks(const SyntheticClicks& s, const Runner& run) {
  require_rows(s.rows, s.features, s.fields);
  require_skew(s.skew);
  const auto sizes = field_sizes(s.fields, s.features);
  std::vector<Zipf> zipfs;
  std::vector<Scatter> scatters;
  for (uint32_t f = 0; f < s.fields; ++f) {
    zipfs.emplace_back(sizes[f], s.skew);
    scatters.emplace_back(sizes[f], mix(s.seed, kScatter, f));
  }
  GeneratedExamples generated;
  generated.weights = normals(s.features, s.signal, mix(s.seed, kWeights));
  make_rows(generated, s.rows, s.test_share, s.fields, s.features, false, run,
            [&](uint64_t row, RowSlot slot) {
              Random random(mix(s.seed, kRows, s.first + row));
              double logit = s.bias;
              uint32_t base = 0;
              for (uint32_t f = 0; f < s.fields; base += sizes[f++]) {
                const uint64_t in_field = scatters[f](zipfs[f](random) - 1);
                slot.index[f] = base + static_cast<uint32_t>(in_field);
                logit += generated.weights[slot.index[f]];
              }
              return logistic_label(logit, 0, random);
            });
  return generated;
}

GeneratedExamples make_regression(const SyntheticRegression& s, const Runner& run) {
  require_rows(s.rows, s.features, s.nonzeros);
  require(s.true_weights <= s.features, "true_weights must not exceed features");
  require(s.noise >= 0, "noise must be 0 or more");
  GeneratedExamples generated;
  generated.weights.resize(s.features);
  const Scatter chosen(s.features, mix(s.seed, kScatter));
  Random weights(mix(s.seed, kWeights));
  for (uint32_t i = 0; i < s.true_weights; ++i) {
    const double size = weights.uniform(0.5, 1.5);
    generated.weights[chosen(i)] = static_cast<float>(weights.chance(0.5) ? size : -size);
  }
  const Zipf uniform_zipf(s.features, 0);
  make_rows(generated, s.rows, s.test_share, s.nonzeros, s.features, true, run,
            [&](uint64_t row, RowSlot slot) {
              Random random(mix(s.seed, kRows, row));
              draw_features(uniform_zipf, chosen, random, s.nonzeros, slot.index);
              double sum = 0;
              for (uint32_t i = 0; i < s.nonzeros; ++i) {
                slot.value[i] = static_cast<float>(random.normal());
                sum += double{slot.value[i]} * generated.weights[slot.index[i]];
              }
              const double noise = s.noise * random.normal();
              return RowResult{static_cast<float>(sum + noise), noise * noise};
            });
  return generated;
}

}  // namespace hemiola
