// The sampling oracle: the negatives of a whole job follow their distribution, although all nodes
// cache a few hubs, other rows move, and one node is slow.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "hemiola/run.h"
#include "hemiola/table/sampling/sampler_for_test.h"
#include "tests/support/seeds.h"

namespace hemiola {
namespace {

constexpr uint32_t kSampledRows = 400, kHubs = 8;

// Trains on the hubs and on negatives, and adds the latter to `counts`.
void train_with_negatives(Run& run, const SamplerSpec& spec, std::vector<double>& counts) {
  constexpr uint32_t kSteps = 10;
  const uint32_t draws = 32 * spec.draws_per_example;
  const Table table = run.table("entities", {.rows = kSampledRows, .dim = 1});
  const KeySampler sampler = run.sampler(spec);
  std::vector<Key> keys(kHubs + draws);
  for (uint32_t hub = 0; hub < kHubs; ++hub) keys[hub] = Key{hub};
  const std::span<Key> negatives = std::span(keys).last(draws);
  std::vector<float*> rows(keys.size());
  const BlockPlan plan{std::vector<BlockSpec>(40, {.examples = kSteps})};
  run.for_each_block(plan, [&](Block& block) {
    Parameters& parameters = block.parameters();
    std::vector<Parameters::Samples> tickets(kSteps);
    for (uint32_t step = 0; step < kSteps; ++step) {
      parameters.prefetch(table.id(), std::span(keys).first(kHubs), step, step + 1);
      tickets[step] = parameters.prepare_sample(sampler.id(), draws, step, step + 1);
    }
    for (const Parameters::Samples ticket : tickets) {
      parameters.sample(ticket, negatives);
      for (const Key key : negatives) ++counts.at(key.value);
      parameters.rows(table.id(), keys, Access::write, rows);
      parameters.step(1);
    }
  });
}

// In standard deviations. The reuse of a draw does not count as another observation.
double misfit_of_job(const SamplerSpec& spec, std::vector<std::string> settings, uint64_t seed,
                     std::vector<double> speeds) {
  std::vector<double> counts(kSampledRows);
  simulate({.nodes = 4,
            .workers = 1,
            .scheme = seed % 2 == 0 ? "ssp(2)" : "async",
            .seed = seed,
            .settings = std::move(settings),
            .writes_files = false,
            .output = {.quiet = true},
            .simulation = {.ns_per_example = 1e6, .speeds = std::move(speeds)}},
           [&](Run& run) { train_with_negatives(run, spec, counts); });
  return misfit(counts, shares_of(Distribution(spec)), spec.draws_per_example);
}

// Samplers cannot draw from a rotated table.
TEST(SamplingOracle, The_default_is_unbiased_under_every_placement) {
  for (const uint64_t seed : seeds(1, 4)) {
    for (const std::string placement :
         {"static", "relocate", "replicate", "replicate(8)", "nups", "nups(8)", "intent"}) {
      for (SamplerSpec spec : {uniform_keys(kSampledRows), unigram_keys(kSampledRows)}) {
        for (const uint32_t draws : {1, 16}) {
          spec.draws_per_example = draws;
          EXPECT_LT(misfit_of_job(spec, {"sync.placement=" + placement}, seed, {1, 1, 0.3, 1}),
                    kMaxMisfit)
              << fmt::format("{}, {}, {} draws\n{}", placement, spec.name, draws, replay(seed));
        }
      }
    }
  }
}

// The negative control. The nodes are equally fast, so the bias comes from where the rows are.
TEST(SamplingOracle, The_bias_of_local_sampling_is_caught) {
  for (const std::string placement : {"static", "replicate(8)", "nups", "intent"}) {
    for (SamplerSpec spec : {uniform_keys(kSampledRows), unigram_keys(kSampledRows)}) {
      for (const uint32_t draws : {1, 16}) {
        spec.draws_per_example = draws;
        EXPECT_GT(
            misfit_of_job(spec, {"sync.placement=" + placement, "sync.sampling=local"}, 1, {}),
            kMaxMisfit)
            << fmt::format("{}, {}, {} draws", placement, spec.name, draws);
      }
    }
  }
}

}  // namespace
}  // namespace hemiola
