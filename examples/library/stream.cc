// Online logistic regression on a stream of clicks. There are no blocks: each worker reads its own
// stream, and an epoch is a round of a few steps.
//   hemiola run -n 4 ./stream [ROUNDS]
#include <hemiola/hemiola.h>

#include <cstdlib>

constexpr int kFeatures = 10'000, kFeaturesPerClick = 5, kBatch = 64, kStepsPerRound = 20;
constexpr float kRate = 0.2f;

// Trains on the next batch of the stream, and returns the sum of its log losses.
double train_on_batch(const hemiola::Table& weights, hemiola::Random& stream) {
  std::vector<uint64_t> features(kBatch * kFeaturesPerClick);
  for (uint64_t& feature : features) feature = stream.below(kFeatures);
  const hemiola::Pulled rows = weights.pull(features);
  std::vector<float> deltas;
  double loss = 0;
  for (size_t first = 0; first < features.size(); first += kFeaturesPerClick) {
    float score = 0;
    int odd = 0;  // in this made-up stream, people click if most features are odd
    for (size_t i = first; i < first + kFeaturesPerClick; ++i) {
      score += rows[i][0];
      odd += features[i] % 2;
    }
    const bool clicked = 2 * odd > kFeaturesPerClick;
    const float chance = 1 / (1 + std::exp(-score));
    loss -= std::log(clicked ? chance : 1 - chance);
    deltas.insert(deltas.end(), kFeaturesPerClick, kRate * (clicked - chance));
  }
  weights.push(features, deltas);
  return loss;
}

int main(int argc, char** argv) try {
  const int rounds = argc > 1 ? std::atoi(argv[1]) : 100;
  hemiola::Run run = hemiola::join();
  const hemiola::Table weights = run.table("weights", {.rows = kFeatures});

  for (const int round : run.epochs(rounds)) {
    hemiola::Random stream(hemiola::mix(round, run.id()));
    double loss = 0;
    for (int step = 0; step < kStepsPerRound; ++step) {
      loss += train_on_batch(weights, stream);
      run.step(kBatch);
    }
    const std::vector<double> sums = run.sum({loss, kBatch * kStepsPerRound});
    run.log({{"loss", sums[0] / sums[1]}, {"rounds", round + 1.0}});
    if (round % 50 == 49) run.checkpoint();
  }
  run.finish();
} catch (const hemiola::Error& error) {
  std::fprintf(stderr, "%s\n", error.what());
  return hemiola::exit_code(error.code());
}
