// Loads the (user, item, rating) triples that the section [data] of a job's configuration
// describes, either from files or from a generator of synthetic data.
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

// The settings for reading a file, and those for generating ratings.
struct RatingsSource {
  RatingsOptions file;
  SyntheticRatings synthetic{.users = 6'000, .items = 4'000};
};

// Registers the fields of `o` as settings in `s`, so that the configuration can set them. It
// declares only the settings that apply to the chosen kind of data (the setting data.kind). Here
// and below, `data` holds the general settings of the section [data], such as that kind and the
// paths of the files.
void declare(Settings& s, RatingsSource& o, const DataOptions& data);

// Throws Error for settings that do not fit together.
void check(const RatingsSource& o, const DataOptions& data);

struct LoadedRatings {
  RatingsSplit split;  // the training set and the test set
  // The next two are texts for the user.
  std::string description;   // "900 k ratings to train on, 100 k to test; 6000 users, 4000 items"
  std::string evaluated_on;  // "100 k held-out ratings"
  bool held_out = false;     // the test set was split off the training data
  uint64_t digest = 0;       // a hash of the data; 0 for generated ratings
  // Numbers to be saved with the model. When training continues from an earlier model, "kept_users"
  // and "kept_items" count the users and items that the earlier model has but the new data lack.
  // Their rows (embeddings) stay in the new model; see keep_names.h.
  std::map<std::string, double> facts;
};

// Loads the ratings, and numbers the users and the items. `before` holds the names of an earlier
// model's users and items, in the format of row_names(). Users and items that occur only in
// `before` get the highest numbers. `cache_options` configures the disk cache of parsed data. `run`
// executes parts of the loading, possibly on several threads. `seed` is used only to generate
// ratings. Throws Error, naming the file and the line.
LoadedRatings load_ratings(const RatingsSource& from, const DataOptions& data, uint64_t seed,
                           const CacheOptions& cache_options, const Dictionary& before,
                           const Runner& run);

// Returns a function that gives the name of each row of an embedding table that holds all users and
// then all items, as in "user ann" and "item 17". For generated ratings, which have no names, it
// returns a null function. `ratings` must outlive the function, and each result is valid until the
// next call.
std::function<std::string_view(uint32_t row)> row_names(const RatingsSplit& ratings);

}  // namespace hemiola
