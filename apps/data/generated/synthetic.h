// Synthetic data sets, which are pure functions of their settings. Each is drawn from a known
// ("planted") model, so the best achievable quality is known. The loss of that model on the test
// set is called the *floor*.
//
// Rows (examples) are drawn independently; the last ones, a fraction `test_share` of all, are the
// test set. The argument `run`, a Runner (files/lines.h) that supplies threads, affects only the
// speed. The default one, run_sequentially, uses only the calling thread. Logarithms and
// exponentials come from the C library, so the last bits of the generated numbers may differ with
// another library.
#pragma once

#include <cstdint>
#include <vector>

#include "data/files/lines.h"
#include "data/ratings/ratings.h"
#include "data/tabular/libsvm.h"
#include "hemiola/core/text/settings.h"

namespace hemiola {

// rating = 3.5 + user's bias + item's bias + dot(user's factors, item's factors) + noise. The
// biases, factors and noise are normally distributed. The standard deviation of the dot product is
// `signal`, and that of each bias is `bias`. No learner can have a lower expected RMSE than
// `noise`.
struct SyntheticRatings {
  uint32_t users = 20'000;
  uint32_t items = 5'000;
  uint64_t ratings = 1'000'000;
  uint32_t rank = 8;    // the number of factors of a user or an item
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
  RatingsSplit split;  // the training set and the test set
  double floor = 0;    // RMSE of the planted model on the test set; close to `noise`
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

// A log of clicks on advertisements, like Criteo's data set. A *field* is a one-hot encoded
// categorical attribute, and a row has `fields` of them. Their sizes (numbers of possible values)
// shrink geometrically from about a quarter of all features, but are at least 2. Values within a
// field follow a power law. Otherwise like SyntheticLogistic. With the defaults the floor is a
// log-loss of 0.3655, but most features are too rare to learn: logistic regression with the library
// LIBLINEAR (options -s 0 -c 0.1) reaches log-loss 0.4344, AUC 0.831.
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

// A regression problem for the Lasso (L1-regularised least squares). A row has `nonzeros` uniformly
// drawn features with normally distributed values, and label = dot(row, weights) + noise. Only
// `true_weights` of the weights are not 0: these have absolute values from 0.5 to 1.5.
struct SyntheticRegression {
  uint64_t rows = 100'000;
  uint32_t features = 100'000;
  uint32_t nonzeros = 25;
  uint32_t true_weights = 1'000;
  double noise = 0.1;
  double test_share = 0.1;
  uint64_t seed = 1;
};

// A training set and a test set of sparse rows, which have the same number of features.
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

// These register some members of `o` as settings in the [data] section of a training job's
// configuration file. `seed` is not among them, because it comes from the job.
void declare(Settings& s, SyntheticRatings& o);
void declare(Settings& s, SyntheticLogistic& o);
void declare(Settings& s, SyntheticClicks& o);
void declare(Settings& s, SyntheticRegression& o);

// Describes the best achievable result, as in "; the planted model's rmse is 0.75".
std::string floor_text(const char* metric, double floor);

// The sizes of the fields of make_clicks; they add up to `features`.
std::vector<uint32_t> field_sizes(uint32_t fields, uint32_t features);

}  // namespace hemiola
