// One simulated run of matrix factorisation by SGD, with the ratings in random order and without
// barriers. Each worker keeps the vectors of its users, and those of the items are a table.
//
//   sgd_mf RATINGS NODES MBIT NS_PER_RATING BATCH RATE SEED TARGET PASSES [SETTING...]
//
// RATINGS has lines "user item rating". With a BATCH of 0 a pass has ten clocks, as in
// staleness.py; otherwise a worker also announces its next batch. It stops at the RMSE TARGET or
// after PASSES, and prints a JSON list of points [seconds, passes, RMSE on a tenth of the training
// data].
//
// As in ssp_lda.cc, the items' true values are also kept outside the table, for the evaluation.
#include <algorithm>
#include <cmath>
#include <cstdio>
#include <fstream>
#include <numeric>
#include <string>
#include <vector>

#include "hemiola/hemiola.h"

namespace hemiola::bench {
namespace {

constexpr size_t kDim = 64, kClocksPerPass = 10;
constexpr float kPenalty = 0.05F, kDiverged = 100;

struct Rating {
  uint32_t user = 0, item = 0;
  float value = 0;
};

// Centred and shuffled.
std::vector<Rating> read_ratings(const std::string& path, Random& random) {
  std::ifstream file(path);
  std::vector<Rating> ratings;
  double sum = 0;
  std::string rest;
  for (Rating r; file >> r.user >> r.item >> r.value && std::getline(file, rest); sum += r.value)
    ratings.push_back(r);
  if (ratings.empty()) throw Error("cannot read " + path);
  for (Rating& r : ratings)
    r.value -= static_cast<float>(sum / static_cast<double>(ratings.size()));
  for (size_t n = ratings.size(); n > 1; --n) std::swap(ratings[n - 1], ratings[random.below(n)]);
  return ratings;
}

// Gives each user, from the most active down, to the worker that has the fewest ratings so far.
std::vector<std::vector<Rating>> divide(const std::vector<Rating>& ratings, size_t users,
                                        size_t workers) {
  std::vector<size_t> counts(users), order(users), worker_of(users), loads(workers);
  for (const Rating& r : ratings) ++counts[r.user];
  std::iota(order.begin(), order.end(), 0);
  std::ranges::stable_sort(order, std::greater{}, [&](size_t user) { return counts[user]; });
  for (const size_t user : order) {
    worker_of[user] = static_cast<size_t>(std::ranges::min_element(loads) - loads.begin());
    loads[worker_of[user]] += counts[user];
  }
  std::vector<std::vector<Rating>> shares(workers);
  for (const Rating& r : ratings) shares[worker_of[r.user]].push_back(r);
  return shares;
}

std::vector<float> random_vectors(uint32_t last_id, Random& random) {
  std::vector<float> values((last_id + size_t{1}) * kDim);
  for (float& value : values) value = static_cast<float>(0.1 * random.normal());
  return values;
}

class Factorisation {
 public:
  struct Options {
    size_t workers = 1, batch = 0;
    float rate = 0;
    double target = 0;
    size_t passes = 0;
  };

  Factorisation(const std::string& path, Options options, Random& random)
      : options_(options),
        ratings_(read_ratings(path, random)),
        users_(random_vectors(std::ranges::max(ratings_, {}, &Rating::user).user, random)),
        items_(random_vectors(std::ranges::max(ratings_, {}, &Rating::item).item, random)),
        shares_(divide(ratings_, users_.size() / kDim, options.workers)) {}

  void train(Run& run) {
    const Table table =
        run.table("items", {.rows = items_.size() / kDim, .dim = kDim, .init = values(items_)});
    const std::span<const Rating> share = shares_[run.id()];
    const size_t size = options_.batch > 0 ? options_.batch : share.size() / kClocksPerPass + 1;
    const auto batch = [&](size_t clock) {
      const auto rest = share.subspan(clock % ((share.size() + size - 1) / size) * size);
      return rest.first(std::min(size, rest.size()));
    };
    run.barrier();
    const double begin = run.now();
    for (size_t clock = 0; !is_done_; ++clock) {
      const auto rows = table.edit(items_of(batch(clock)));
      if (options_.batch > 0) table.prefetch(items_of(batch(clock + 1)));
      for (size_t i = 0; const Rating& rating : batch(clock)) update(rating, rows[i++].data());
      run.step(batch(clock).size());
      count(batch(clock).size(), run.now() - begin);
    }
  }

 private:
  static std::vector<uint32_t> items_of(std::span<const Rating> batch) {
    std::vector<uint32_t> ids;
    for (const Rating& rating : batch) ids.push_back(rating.item);
    return ids;
  }

  float error_of(const Rating& rating, const float* item) const {
    return rating.value - std::inner_product(item, item + kDim, &users_[rating.user * kDim], 0.0F);
  }

  // A run that diverges ends before the engine would refuse its values.
  void update(const Rating& rating, float* item) {
    const float error = error_of(rating, item);
    if (!is_done_ && !(std::abs(error) < kDiverged)) print(1e9, kDiverged, true);
    if (is_done_) return;
    float *const user = &users_[rating.user * kDim], *const truth = &items_[rating.item * kDim];
    for (size_t k = 0; k < kDim; ++k) {
      const float change = options_.rate * (error * user[k] - kPenalty * item[k]);
      user[k] += options_.rate * (error * item[k] - kPenalty * user[k]);
      item[k] += change;
      truth[k] += change;
    }
  }

  void count(size_t ratings, double seconds) {
    seen_ += ratings;
    if (is_done_ || seen_ < (passes_ + 1) * ratings_.size()) return;
    const auto sample = std::span(ratings_).first(ratings_.size() / 10);
    double squares = 0;
    for (const Rating& r : sample) squares += std::pow(error_of(r, &items_[r.item * kDim]), 2);
    const double rmse = std::sqrt(squares / static_cast<double>(sample.size()));
    print(seconds, rmse, rmse <= options_.target || passes_ + 1 == options_.passes);
  }

  void print(double seconds, double rmse, bool is_last) {
    is_done_ = is_last;
    ++passes_;
    std::printf("%s[%f, %zu, %.17g]%s\n", passes_ == 1 ? "[" : "", seconds, passes_, rmse,
                is_last ? "]" : ",");
  }

  const Options options_;
  const std::vector<Rating> ratings_;
  std::vector<float> users_, items_;
  const std::vector<std::vector<Rating>> shares_;
  size_t seen_ = 0, passes_ = 0;
  bool is_done_ = false;
};

}  // namespace
}  // namespace hemiola::bench

int main(int argc, char** argv) try {
  using namespace hemiola;
  if (argc < 10) {
    throw Error(
        "the arguments are RATINGS NODES MBIT NS_PER_RATING BATCH RATE SEED TARGET PASSES "
        "[SETTING...]");
  }
  const uint64_t seed = std::stoul(argv[7]);
  Random random(seed);
  bench::Factorisation job(argv[1],
                           {.workers = std::stoul(argv[2]),
                            .batch = std::stoul(argv[5]),
                            .rate = std::stof(argv[6]),
                            .target = std::stod(argv[8]),
                            .passes = std::stoul(argv[9])},
                           random);
  Config config{.nodes = std::stoi(argv[2]),
                .seed = seed,
                .settings = {argv + 10, argv + argc},
                .writes_files = false,
                .output = {.quiet = true},
                .simulation = {.ns_per_example = std::stod(argv[4]),
                               .latency = 200e-6,
                               .bytes_per_second = std::stod(argv[3]) * 1e6 / 8,
                               .spread = 0.2,
                               .tolerates_silence = true}};
  config.settings.emplace_back("sync.copies=1");
  simulate(config, [&](Run& run) { job.train(run); });
} catch (const std::exception& error) {
  std::fprintf(stderr, "sgd_mf: %s\n", error.what());
  return 1;
}
