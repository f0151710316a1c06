// How much faster than consensus can backup workers be in the job of bench/pytorch/papers.py?
//
// This simulates only that job's timing: eight nodes, micro-batches of 40 ms of which one in ten
// takes six times as long, and epochs of 39 steps.
// "On demand" replaces the planned shares of local steps by an ideal queue of micro-batches, which
// leaves only the waiting that the scheme itself causes.
#include <cstdio>
#include <string>
#include <vector>

#include "bench/support/report.h"
#include "hemiola/hemiola.h"

namespace hemiola::bench {
namespace {

constexpr int kNodes = 8, kEpochs = 6, kSteps = kEpochs * 39, kSeeds = 20;
constexpr double kMicroBatchSeconds = 0.04, kStallChance = 0.1, kStallFactor = 6;
constexpr double kSpread = 0.02;  // real processes never end their steps at the same instant

struct Measured {
  double seconds = 0;
  double updates = 0;  // of the optimizers, as a fraction of the micro-batches
};

void compute_micro_batch(Run& run, Random& random) {
  run.spend(kMicroBatchSeconds * (random.chance(kStallChance) ? kStallFactor : 1));
}

// Returns the number of steps in which this node had a share.
int take_local_steps(Run& run, Random& random) {
  std::vector<float> weights(16);
  ExactSteps exact =
      run.exact_steps({.save = [&] { return std::vector{std::as_bytes(std::span(weights))}; },
                       .load = [](std::span<const std::byte>) {},
                       .averaged = {weights}});
  int updates = 0;
  for ([[maybe_unused]] const int epoch : run.epochs(kEpochs)) {
    for ([[maybe_unused]] const uint64_t step : exact.steps(kSteps / kEpochs)) {
      for ([[maybe_unused]] const uint32_t index : exact.micro_batches(kNodes)) {
        compute_micro_batch(run, random);
        exact.contribute({.examples = 1});
      }
      updates += exact.totals().examples > 0;
    }
  }
  run.finish();
  return updates;
}

// All nodes share `updates`, which is safe because only one simulated worker runs at a time.
void take_steps_on_demand(Run& run, Random& random, int& updates) {
  std::vector<float> weights(16);
  run.replica("weights", weights);
  for (const int epoch : run.epochs(kEpochs)) {
    while (updates < (epoch + 1) * kNodes * kSteps / kEpochs) {
      weights[0] = static_cast<float>(++updates);
      compute_micro_batch(run, random);
      run.step(1);
    }
  }
  run.finish();
}

Measured mean_over_seeds(const std::string& scheme, bool is_on_demand) {
  Measured mean;
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
    const Config config{.nodes = kNodes,
                        .scheme = scheme,
                        .seed = seed,
                        .writes_files = false,
                        .output = {.quiet = true},
                        .simulation = {.ns_per_example = 0, .spread = kSpread}};
    int updates = 0;
    const Result outcome = simulate(config, [&](Run& run) {
      Random random(mix(seed, static_cast<uint64_t>(run.id())));
      if (is_on_demand) return take_steps_on_demand(run, random, updates);
      updates += take_local_steps(run, random);
    });
    mean.seconds += outcome.seconds / kSeeds;
    mean.updates += static_cast<double>(updates) / (kNodes * kSteps * kSeeds);
  }
  return mean;
}

}  // namespace
}  // namespace hemiola::bench

int main() {
  using namespace hemiola::bench;
  std::printf("Without any waiting, the job would take %.1f s.\n",
              kSteps * kMicroBatchSeconds * (1 + kStallChance * (kStallFactor - 1)));
  for (const bool is_on_demand : {false, true}) {
    const char* const name = is_on_demand ? "on_demand" : "local_steps";
    std::vector<double> seconds;
    for (const char* scheme : {"consensus", "backup_workers", "gossip"}) {
      const Measured measured = mean_over_seeds(scheme, is_on_demand);
      std::printf("%-12s %-15s %5.1f s, %.3f updates per micro-batch\n", name, scheme,
                  measured.seconds, measured.updates);
      seconds.push_back(measured.seconds);
    }
    result(std::string("backup_workers_speedup_") + name, seconds[0] / seconds[1], "x", "-");
  }
}
