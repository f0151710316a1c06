#include "hemiola/table/sampling/sampler_pool.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <unordered_map>

#include "hemiola/table/sampling/sampler_for_test.h"

namespace hemiola {
namespace {

// By default there are so many keys that two draws hardly ever give the same one, so a repeated key
// means that a draw was reused.
struct PoolSamplerSetup {
  explicit PoolSamplerSetup(const char* rule, uint32_t keys = 1U << 31)
      : distribution(uniform_keys(keys)),
        rows(0),
        sampler(parse_sampling(rule), kTable, distribution, 5, rows) {}

  Distribution distribution;
  RowsForTest rows;
  PoolSampler sampler;
};

// Whether each key occurs at most `reuse` times, all within `reuse * group` positions, and at most
// once in each permutation of its group.
bool respects_reuse_limits(std::span<const Key> keys, size_t reuse, size_t group) {
  std::unordered_map<Key, std::vector<size_t>> uses;
  for (size_t i = 0; i < keys.size(); ++i) uses[keys[i]].push_back(i);
  return std::all_of(uses.begin(), uses.end(), [&](const auto& entry) {
    const std::vector<size_t>& at = entry.second;
    if (at.size() > reuse || at.back() - at.front() >= reuse * group) return false;
    for (size_t i = 1; i < at.size(); ++i) {
      if (at[i] / group == at[i - 1] / group) return false;
    }
    return true;
  });
}

TEST(PoolSamplerTest, A_key_is_used_as_often_as_configured_and_once_in_each_permutation) {
  PoolSamplerSetup pool("pool(16, 250)");
  const auto keys = draw_many(pool.sampler, 16 * 250 * 20, 77);
  EXPECT_TRUE(respects_reuse_limits(keys, 16, 250));
  std::vector<Key> distinct(keys);
  std::sort(distinct.begin(), distinct.end());
  distinct.erase(std::unique(distinct.begin(), distinct.end()), distinct.end());
  EXPECT_EQ(distinct.size(), 250U * 20);  // so each key was used exactly 16 times
}

TEST(PoolSamplerTest, The_reuse_check_detects_too_much_reuse_and_a_wrong_group_size) {
  PoolSamplerSetup doubled("pool(32, 250)");
  EXPECT_FALSE(respects_reuse_limits(draw_many(doubled.sampler, 16 * 250 * 20, 77), 16, 250));
  PoolSamplerSetup smaller("pool(16, 125)");
  EXPECT_FALSE(respects_reuse_limits(draw_many(smaller.sampler, 16 * 250 * 20, 77), 16, 250));
}

TEST(PoolSamplerTest, With_a_reuse_of_one_no_key_is_repeated) {
  PoolSamplerSetup pool("pool(1, 10)");
  EXPECT_TRUE(respects_reuse_limits(draw_many(pool.sampler, 5000), 1, 10));
}

TEST(PoolSamplerTest, With_a_reuse_and_a_group_size_of_one_draws_are_independent) {
  PoolSamplerSetup pool("pool(1, 1)", 20);
  const auto keys = draw_many(pool.sampler, 1'000'000);
  EXPECT_LT(std::abs(successor_misfit(keys, pool.distribution)), kMaxMisfit);
}

// The test counts how often a key at position i of a group's first permutation is at position j of
// its last. For n groups of G keys, every row and column of this matrix sums to n, so Pearson's
// statistic is G / (G - 1) times a chi-square variable with (G - 1)^2 degrees of freedom.
TEST(PoolSamplerTest, The_permutations_of_a_group_are_independent) {
  constexpr size_t kGroup = 10, kGroups = 20'000;
  for (const size_t reuse : {2U, 3U}) {
    PoolSamplerSetup pool(reuse == 2 ? "pool(2, 10)" : "pool(3, 10)");
    std::vector<double> position_counts(kGroup * kGroup);
    const auto keys = draw_many(pool.sampler, kGroups * kGroup * reuse, 1000);
    for (size_t g = 0; g < kGroups; ++g) {
      const auto group = std::span(keys).subspan(g * kGroup * reuse, kGroup * reuse);
      const auto first = group.first(kGroup), last = group.last(kGroup);
      for (size_t i = 0; i < kGroup; ++i) {
        const auto at = std::find(last.begin(), last.end(), first[i]) - last.begin();
        ASSERT_LT(at, static_cast<long>(kGroup));
        ++position_counts[i * kGroup + static_cast<size_t>(at)];
      }
    }
    double sum = 0;
    const double expected = static_cast<double>(kGroups) / kGroup;
    for (const double n : position_counts) sum += (n - expected) * (n - expected) / expected;
    const double scale = static_cast<double>(kGroup - 1) / kGroup;
    EXPECT_LT(std::abs(deviation(sum * scale, (kGroup - 1) * (kGroup - 1))), kMaxMisfit);
  }
}

TEST(PoolSamplerTest, Each_announcement_takes_and_prefetches_its_own_part_of_the_sequence) {
  PoolSamplerSetup pool("pool(4, 30)");
  Announcement a, b;
  a.left = 50;
  b.left = 500;
  pool.sampler.prepare(a, Clock{2}, Clock{4});
  pool.sampler.prepare(b, Clock{3}, Clock{5});
  std::vector<Key> first(50), second(500);
  pool.sampler.draw(b, second);
  pool.sampler.draw(a, std::span(first).first(20));
  a.left -= 20;
  pool.sampler.draw(a, std::span(first).last(30));
  ASSERT_EQ(pool.rows.intents.size(), 2U);
  EXPECT_EQ(pool.rows.intents[0].keys, first);
  EXPECT_EQ(pool.rows.intents[1].keys, second);
  EXPECT_EQ(pool.rows.intents[1].first, Clock{3});
  EXPECT_EQ(pool.rows.intents[1].last, Clock{5});
  first.insert(first.end(), second.begin(), second.end());
  EXPECT_TRUE(respects_reuse_limits(first, 4, 30));
}

TEST(PoolSamplerTest, When_all_rows_are_local_keys_are_still_reused_but_not_prefetched) {
  const Distribution distribution(uniform_keys(1U << 31));
  RowsForTest rows(0);
  rows.all = true;
  PoolSampler pool(parse_sampling("pool(4, 30)"), kTable, distribution, 5, rows);
  const auto keys = draw_many(pool, 4 * 30 * 50);
  EXPECT_TRUE(respects_reuse_limits(keys, 4, 30));
  EXPECT_FALSE(respects_reuse_limits(keys, 3, 30));
  EXPECT_TRUE(rows.intents.empty());
}

}  // namespace
}  // namespace hemiola
