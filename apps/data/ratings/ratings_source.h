// Ratings to learn from, as [data] of a job says: read from files, or made.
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

struct RatingsSource {
  RatingsOptions file;
  SyntheticRatings made{.users = 6'000, .items = 4'000};
};

// Only what data.kind needs, as the other groups of settings about data do.
void declare(Settings& s, RatingsSource& o, const DataOptions& data);

// Throws Error for settings that do not fit together.
void check(const RatingsSource& o, const DataOptions& data);

struct SourcedRatings {
  RatingsSplit split;
  std::string description;   // "900 k ratings to train on, 100 k to test; 6000 users, 4000 items"
  std::string evaluated_on;  // "100 k held-out ratings"
  bool held_out = false;     // these are of the same data, so that users know their items
  uint64_t digest = 0;
  // How many of the last users and items are only kept: "kept_users", "kept_items".
  std::map<std::string, double> facts;
};

// `before`: as row_names() names rows; users and items that only it has get the last numbers.
// Throws Error that names the file and the line.
SourcedRatings load_ratings(const RatingsSource& from, const DataOptions& data, uint64_t seed,
                            const CacheOptions& packed, const Dictionary& before,
                            const Runner& run);

// Of a table with a row for each user and behind them one for each item: "user ann", "item 17".
// Empty when the ratings are made, and have no names. Borrows the names; a view holds until the
// next call.
std::function<std::string_view(uint32_t row)> row_names(const RatingsSplit& ratings);

}  // namespace hemiola
