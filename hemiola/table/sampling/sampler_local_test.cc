#include "hemiola/table/sampling/sampler_local.h"

#include <gtest/gtest.h>

#include "hemiola/table/sampling/sampler_for_test.h"

namespace hemiola {
namespace {

constexpr uint32_t kKeys = 1000;
using DrawMethod = LocalSampler::DrawMethod;

struct LocalSamplerSetup {
  explicit LocalSamplerSetup(const SamplerSpec& spec)
      : distribution(spec), rows(kKeys), sampler(kTable, distribution, 5, rows) {}

  std::vector<double> shares() const {
    std::vector<double> all = shares_of(distribution);
    for (uint32_t k = 0; k < all.size(); ++k) {
      if (!rows.has(Key{k})) all[k] = 0;
    }
    return all;
  }
  // How far the draws are from the distribution restricted to the local rows.
  double misfit_of(Sampler& tested_sampler, size_t draws, uint32_t at_once = 7) const {
    const auto keys = draw_many(tested_sampler, draws, 1000, at_once);
    const auto expected = shares();
    return std::abs(misfit(counts_of(keys, expected.size()), expected));
  }
  // Draws enough keys for the sampler to adapt its method and its index to the local rows.
  void warm_up() { draw_many(sampler, 5 * kKeys); }

  Distribution distribution;
  RowsForTest rows;
  LocalSampler sampler;
};

// A negative control: if the row of a drawn key is not local, it takes the next key whose row is.
class WalkingSampler final : public Sampler {
 public:
  WalkingSampler(const Distribution& distribution, SampledRows& rows)
      : distribution_(distribution), rows_(rows) {}

  void prepare(Announcement&, Clock, Clock) override {}
  void draw(Announcement&, std::span<Key> keys) override {
    for (Key& key : keys) {
      key = distribution_.draw(random_);
      for (uint8_t available = 0;; key = Key{(key.value + 1) % kKeys}) {
        rows_.is_available(kTable, {&key, 1}, {&available, 1});
        if (available != 0) break;
      }
    }
  }

 private:
  const Distribution& distribution_;
  SampledRows& rows_;
  Random random_{5};
};

const std::vector<SamplerSpec>& local_specs() {
  static const std::vector<SamplerSpec> all = {uniform_keys(kKeys), uniform_keys(600, 400),
                                               zipf_keys(kKeys, 1.1), unigram_keys(kKeys)};
  return all;
}

TEST(LocalSamplerTest, Both_methods_follow_the_distribution_restricted_to_local_rows) {
  Random random(1);
  for (const SamplerSpec& spec : local_specs()) {
    for (const double chance : {1.0, 0.5, 0.2, 0.05, 0.02}) {
      LocalSamplerSetup local(spec);
      local.rows.scatter(chance, random);
      local.rows.set(0, false);  // the most frequent key of the Zipf distributions
      local.warm_up();
      EXPECT_EQ(local.sampler.method(), chance > 0.15 ? DrawMethod::rejection : DrawMethod::index)
          << chance;
      for (const uint32_t at_once : {1U, 7U, 1000U}) {
        EXPECT_LT(local.misfit_of(local.sampler, 400'000, at_once), kMaxMisfit)
            << spec.name << " " << chance << " " << at_once;
      }
    }
  }
}

TEST(LocalSamplerTest, The_frequency_check_detects_a_sampler_that_takes_the_next_local_row) {
  Random random(1);
  for (const SamplerSpec& spec : local_specs()) {
    LocalSamplerSetup local(spec);
    local.rows.scatter(0.5, random);
    WalkingSampler walking(local.distribution, local.rows);
    EXPECT_GT(local.misfit_of(walking, 400'000), 10 * kMaxMisfit) << spec.name;
  }
}

TEST(LocalSamplerTest, Successive_draws_are_independent_with_both_methods) {
  for (const double chance : {0.6, 0.1}) {
    LocalSamplerSetup local(uniform_keys(kKeys));
    Random random(4);
    local.rows.scatter(0, random);
    for (uint32_t k = 0; k < kKeys * chance; ++k) local.rows.set(k, true);
    local.warm_up();
    std::vector<double> cells(100);
    const auto keys = draw_many(local.sampler, 1'000'000);
    const auto decile = [&](Key key) {
      return static_cast<size_t>(key.value * 10 / (kKeys * chance));
    };
    for (size_t i = 0; i < keys.size(); i += 2) ++cells[decile(keys[i]) * 10 + decile(keys[i + 1])];
    EXPECT_LT(std::abs(misfit(cells, std::vector<double>(100, 1.0))), kMaxMisfit);
  }
}

TEST(LocalSamplerTest, Rows_that_leave_are_not_drawn_and_the_others_keep_their_proportions) {
  for (const double chance : {0.5, 0.1}) {
    LocalSamplerSetup local(unigram_keys(kKeys));
    Random random(2);
    local.rows.scatter(chance, random);
    local.warm_up();
    for (int round = 0; round < 5; ++round) {
      for (int i = 0; i < 300; ++i)
        local.rows.set(static_cast<uint32_t>(random.below(kKeys)), false);
      EXPECT_LT(local.misfit_of(local.sampler, 200'000), kMaxMisfit) << round;
    }
  }
}

TEST(LocalSamplerTest, Rejection_sampling_draws_newly_arrived_rows_immediately) {
  LocalSamplerSetup local(unigram_keys(kKeys));
  Random random(2);
  for (int round = 0; round < 5; ++round) {
    local.rows.scatter(0.5 + 0.1 * round, random);
    EXPECT_LT(local.misfit_of(local.sampler, 200'000), kMaxMisfit) << round;
    EXPECT_EQ(local.sampler.method(), DrawMethod::rejection);
  }
}

TEST(LocalSamplerTest, Newly_arrived_rows_are_drawn_after_the_index_is_rebuilt) {
  LocalSamplerSetup local(unigram_keys(kKeys));
  Random random(2);
  local.rows.scatter(0.05, random);
  local.warm_up();
  for (int round = 0; round < 5; ++round) {
    local.rows.scatter(0.08, random);
    const uint64_t builds = local.sampler.builds();
    local.warm_up();
    EXPECT_GT(local.sampler.builds(), builds);
    EXPECT_LT(local.misfit_of(local.sampler, 200'000), kMaxMisfit) << round;
    EXPECT_EQ(local.sampler.method(), DrawMethod::index);
  }
}

TEST(LocalSamplerTest, Rejection_sampling_resumes_when_most_rows_are_local_again) {
  LocalSamplerSetup local(unigram_keys(kKeys));
  Random random(2);
  local.rows.scatter(0.05, random);
  local.warm_up();
  EXPECT_EQ(local.sampler.method(), DrawMethod::index);
  local.rows.scatter(0.9, random);
  local.warm_up();
  EXPECT_EQ(local.sampler.method(), DrawMethod::rejection);
  EXPECT_LT(local.misfit_of(local.sampler, 200'000), kMaxMisfit);
}

TEST(LocalSamplerTest, The_whole_distribution_is_used_until_a_drawable_row_is_local) {
  LocalSamplerSetup local(unigram_keys(kKeys));
  Random random(2);
  local.rows.scatter(0, random);
  local.rows.set(3, true);  // this key has the weight 0
  const auto keys = draw_many(local.sampler, 200'000);
  EXPECT_LT(std::abs(marginal_misfit(keys, local.distribution)), kMaxMisfit);
  EXPECT_EQ(local.sampler.method(), DrawMethod::unrestricted);
  local.rows.set(700, true);
  local.warm_up();
  for (const Key key : draw_many(local.sampler, 1000)) EXPECT_EQ(key, Key{700});
}

TEST(LocalSamplerTest, Drawing_does_not_hang_when_all_indexed_rows_have_left) {
  LocalSamplerSetup local(unigram_keys(kKeys));
  Random random(2);
  local.rows.scatter(0.05, random);
  local.warm_up();
  local.rows.scatter(0, random);
  draw_many(local.sampler, 100);
  EXPECT_EQ(local.sampler.method(), DrawMethod::unrestricted);
}

// This holds however few rows are local, and even if the set of local rows keeps changing.
TEST(LocalSamplerTest, A_draw_checks_only_a_few_rows_on_average) {
  Random random(2);
  for (const double chance : {1.0, 0.5, 0.2, 0.1, 0.05, 0.01, 0.001}) {
    for (const bool changing : {false, true}) {
      LocalSamplerSetup local(unigram_keys(kKeys));
      local.rows.scatter(chance, random);
      local.warm_up();
      local.rows.keys_checked = 0;
      for (int i = 0; i < 100; ++i) {
        if (changing) local.rows.scatter(chance, random);
        draw_many(local.sampler, 1000, 1000, 5);
      }
      EXPECT_LT(local.rows.keys_checked, 100'000 * (chance < 0.3 ? 14 : 3)) << chance << changing;
    }
  }
}

}  // namespace
}  // namespace hemiola
