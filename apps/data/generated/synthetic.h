// Synthetic data sets, each drawn from a planted model whose test loss is called the floor. The
// last rows are the test set. The data depend only on the settings and not on the Runner, but their
// last bits may differ with another C library.
#pragma once

#include <cstdint>
#include <vector>

#include "data/files/lines.h"
#include "data/ratings/ratings.h"
#include "data/tabular/libsvm.h"
#include "hemiola/unstable/core/text/settings.h"

namespace hemiola {

// rating = 3.5 + user's bias + item's bias + dot(user's factors, item's factors) + noise. Biases,
// factors and noise are normal. `signal` is the standard deviation of the dot product, and `bias`
// that of each bias.
struct SyntheticRatings {
  uint32_t users = 20'000;
  uint32_t items = 5'000;
  uint64_t ratings = 1'000'000;
  uint32_t rank = 8;
  float noise = 0.75F;  // standard deviation
  float signal = 0.7F;
  float bias = 0.3F;
  double user_skew = 0.6;  // exponents of the power laws for drawing users and items
  double item_skew = 0.9;
  double test_share = 0.1;
  uint64_t seed = 1;
  uint64_t first = 0;  // skips the first `first` rows that the seed yields; a multiple of 8192
};

struct GeneratedRatings {
  RatingsSplit split;
  double floor = 0;  // RMSE of the planted model on the test set; close to `noise`
};

GeneratedRatings make_ratings(const SyntheticRatings& settings,
                              const Runner& run = run_sequentially);

// Rows of `nonzeros` distinct features with value 1, drawn by a power law. The label is +1 with
// probability sigmoid(bias + the sum of the planted weights of the row's features). The weights are
// normal with standard deviation `signal`. Then a share `noise` of the labels is inverted.
struct SyntheticLogistic {
  uint64_t rows = 1'000'000;  // train and test together
  uint32_t features = 1'000'000;
  uint32_t nonzeros = 20;
  double skew = 1.1;  // the exponent of the power law
  double signal = 0.7;
  double bias = -1;
  double noise = 0;
  double test_share = 0.1;
  uint64_t seed = 1;
};

// Like SyntheticLogistic, but with one-hot fields as in Criteo's click log. Their sizes shrink
// geometrically, and their values follow a power law. With the defaults the floor is a log-loss of
// 0.3655, but most features are too rare to learn: LIBLINEAR (-s 0 -c 0.1) reaches log-loss 0.4344,
// AUC 0.831.
struct SyntheticClicks {
  uint64_t rows = 1'000'000;
  uint32_t features = 880'520;
  uint32_t fields = 39;
  double skew = 0.6;
  double signal = 0.37;
  double bias = -1.83;
  double test_share = 0.1;
  uint64_t seed = 1;
  uint64_t first = 0;  // skips the first `first` rows that the seed yields
};

// label = dot(row, weights) + noise, where a row has `nonzeros` uniformly drawn features with
// normal values. Only `true_weights` of the weights are not 0, with magnitudes from 0.5 to 1.5.
struct SyntheticRegression {
  uint64_t rows = 100'000;
  uint32_t features = 100'000;
  uint32_t nonzeros = 25;
  uint32_t true_weights = 1'000;
  double noise = 0.1;
  double test_share = 0.1;
  uint64_t seed = 1;
};

struct GeneratedExamples : SparseSplit {
  std::vector<float> weights;  // of the planted model
  double floor = 0;  // log-loss, or mean squared error, of the planted model on the test set
};

// If a setting is invalid, these throw an Error that names it.
GeneratedExamples make_logistic(const SyntheticLogistic& settings,
                                const Runner& run = run_sequentially);
GeneratedExamples make_clicks(const SyntheticClicks& settings,
                              const Runner& run = run_sequentially);
GeneratedExamples make_regression(const SyntheticRegression& settings,
                                  const Runner& run = run_sequentially);

// `seed` is not declared, because it comes from the job.
void declare(Settings& s, SyntheticRatings& o);
void declare(Settings& s, SyntheticLogistic& o);
void declare(Settings& s, SyntheticClicks& o);
void declare(Settings& s, SyntheticRegression& o);

// Describes the best achievable result, as in "; the planted model's rmse is 0.75".
std::string floor_text(const char* metric, double floor);

// The sizes of the fields of make_clicks; they add up to `features`.
std::vector<uint32_t> field_sizes(uint32_t fields, uint32_t features);

}  // namespace hemiola
