#include "data/ratings/ratings_source.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <utility>
#include <vector>

#include "data/detection/column_detection.h"
#include "data/hold_out.h"
#include "data/memory_data.h"
#include "data/ratings/keep_names.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/human.h"
#include "hemiola/unstable/core/text/number_text.h"

namespace hemiola {
namespace {

RatingsSplit take_memory_ratings(MemoryData& memory) {
  RatingsSplit& all = memory.ratings;
  all.train.users = all.test.users = memory.users.finish();
  all.train.items = all.test.items = memory.items.finish();
  return std::move(all);
}

// Rejects values that cannot be meant as ratings, although training on them would run: timestamps,
// and an outlier so large that its squared error would dominate the loss.
void require_plausible(const Ratings& ratings) {
  constexpr size_t kSampleSize = 10'000;
  std::vector<float> magnitudes;  // of a sample of the ratings that are not 0
  for (size_t i = 0; i < ratings.size(); i += 1 + ratings.size() / kSampleSize) {
    if (ratings.value[i] != 0) magnitudes.push_back(std::abs(ratings.value[i]));
  }
  if (magnitudes.empty()) return;
  std::ranges::sort(magnitudes);
  if (std::ranges::all_of(ratings.value, is_unix_time)) {
    throw Error("the ratings look like timestamps, such as " + number_text(magnitudes[0]) +
                "; leave that column out to learn from clicks, or rescale it");
  }
  const float typical = magnitudes[(magnitudes.size() - 1) * 99 / 100];
  for (size_t i = 0; i < ratings.size(); ++i) {
    if (std::abs(ratings.value[i]) / kMaxTimesTypicalRating <= typical) continue;
    throw Error(fmt::format(
        "rating number {} is {}, but nearly all others are at most {} in magnitude; correct "
        "or remove it, or take the logarithm of counts",
        i + 1, number_text(ratings.value[i]), number_text(typical)));
  }
}

}  // namespace

void declare(Settings& s, RatingsSource& o, const DataOptions& data) {
  if (data.kind != DataOptions::Kind::synthetic) {
    s.add("data.fold_column", o.file.fold_column,
          "column (from 1) with the fold of each line; 0: no folds")
        .from(0, 1000)
        .only("data.kind=ratings");
    s.add("data.test_fold", o.file.test_fold, "fold that is held out to evaluate on")
        .from(0, 1e6)
        .only("data.kind=ratings");
    return;
  }
  declare(s, o.synthetic);
}

void check(const RatingsSource& o, const DataOptions& data) {
  if (data.kind != DataOptions::Kind::ratings) return;
  if (o.file.fold_column == 0) {
    if (o.file.test_fold == 0) return;
    throw Error(
        "`data.test_fold` is set, so `data.fold_column` must say which column has the folds");
  }
  if (!data.test.empty()) {
    throw Error("`data.test` and `data.fold_column` are both set; remove one of them");
  }
}

LoadedRatings load_ratings(const RatingsSource& from, const DataOptions& data, uint64_t seed,
                           const CacheOptions& cache_options, const Dictionary& before,
                           const Runner& run) {
  LoadedRatings loaded;
  std::string extra_text;
  if (data.kind == DataOptions::Kind::ratings) {
    RatingsOptions options = from.file;
    options.columns = data.columns;
    options.skip_bad = data.skip_bad;
    loaded.digest = read_cached(cache_options, cache_source_of_job(data), run, loaded.split,
                                [&](RatingsSplit& into, const Runner& r) {
                                  if (data.memory) {
                                    into = take_memory_ratings(*data.memory);
                                  } else {
                                    read_ratings(data.train, data.test, options, r, into);
                                  }
                                  if (!options.clicks) require_plausible(into.train);
                                  if (into.test.size() == 0) hold_out(into, data.hold_out);
                                });
    RatingsSplit& all = loaded.split;
    const uint32_t users = keep_names(before, "user ", all.user_names, loaded.digest),
                   items = keep_names(before, "item ", all.item_names, loaded.digest);
    all.train.users = all.test.users = all.user_names.size();
    all.train.items = all.test.items = all.item_names.size();
    if (users + items > 0) loaded.facts = {{"kept_users", users}, {"kept_items", items}};
    extra_text = kept_text(users, "users", "rating") + kept_text(items, "items", "rating");
  } else {
    SyntheticRatings settings = from.synthetic;
    settings.seed = seed;
    GeneratedRatings generated = make_ratings(settings, run);
    loaded.split = std::move(generated.split);
    extra_text = floor_text("rmse", generated.floor);
  }
  const Ratings& train = loaded.split.train;
  loaded.description = human_count(train.size()) + " ratings to train on, " +
                       human_count(loaded.split.test.size()) + " to test; " +
                       human_count(train.users) + " users, " + human_count(train.items) + " items" +
                       extra_text + loaded.split.skipped.text();
  loaded.held_out = data.test.empty() && from.file.fold_column == 0 && loaded.split.test.size() > 0;
  loaded.evaluated_on = evaluated_on_text(loaded.split.test.size(), "ratings");
  return loaded;
}

std::function<std::string_view(uint32_t row)> row_names(const RatingsSplit& ratings) {
  if (ratings.user_names.size() == 0) return {};
  const uint32_t users = ratings.train.users;
  return [&ratings, users, text = std::string()](uint32_t row) mutable -> std::string_view {
    const bool user = row < users;
    text = user ? "user " : "item ";
    return text += user ? ratings.user_names.name(row) : ratings.item_names.name(row - users);
  };
}

}  // namespace hemiola
