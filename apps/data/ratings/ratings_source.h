// Loads a job's ratings from files or from a generator.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "data/cache/data_cache.h"
#include "data/generated/synthetic.h"
#include "data/options.h"
#include "data/ratings/ratings.h"

namespace hemiola {

// A rating is rejected as a mistake if its magnitude exceeds this factor times the 99th percentile
// of the magnitudes in a sample of the nonzero ratings.
inline constexpr float kMaxTimesTypicalRating = 1000;

struct RatingsSource {
  RatingsOptions file;
  SyntheticRatings synthetic{.users = 6'000, .items = 4'000};
};

// Declares only the settings that apply to data.kind.
void declare(Settings& s, RatingsSource& o, const DataOptions& data);

// Throws Error for settings that do not fit together.
void check(const RatingsSource& o, const DataOptions& data);

struct LoadedRatings {
  RatingsSplit split;
  std::string description;   // "900 k ratings to train on, 100 k to test; 6000 users, 4000 items"
  std::string evaluated_on;  // "100 k held-out ratings"
  bool held_out = false;     // the test set was split off the training data
  uint64_t digest = 0;       // a hash of the data; 0 for generated ratings
  // These are saved with the model. "kept_users" and "kept_items" come from keep_names().
  std::map<std::string, double> facts;
};

// `before` holds an earlier model's row_names(). Users and items that occur only there get the
// highest numbers. `seed` is used only to generate ratings. Throws Error.
LoadedRatings load_ratings(const RatingsSource& from, const DataOptions& data, uint64_t seed,
                           const CacheOptions& cache_options, const Dictionary& before,
                           const Runner& run);

// Names all users and then all items, as in "user ann". The function is null for generated ratings.
// `ratings` must outlive it, and each result is valid until the next call.
std::function<std::string_view(uint32_t row)> row_names(const RatingsSplit& ratings);

}  // namespace hemiola
