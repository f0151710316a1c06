#include "hemiola/table/sampling/sampler_ahead.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "hemiola/table/sampling/sampler_for_test.h"

namespace hemiola {
namespace {

struct AheadSamplerSetup {
  explicit AheadSamplerSetup(const char* rule, uint32_t keys = 1000)
      : distribution(unigram_keys(keys)),
        rows(keys),
        sampler(parse_sampling(rule), kTable, distribution, 5, rows) {}

  Announcement announce(uint32_t n, Clock first = Clock{3}, Clock last = Clock{9}) {
    Announcement a;
    a.left = n;
    sampler.prepare(a, first, last);
    return a;
  }
  std::vector<Key> draw(Announcement& a, uint32_t n) {
    std::vector<Key> keys(n);
    sampler.draw(a, keys);
    a.left -= n;
    return keys;
  }

  Distribution distribution;
  RowsForTest rows;
  AheadSampler sampler;
};

TEST(AheadSamplerTest, Announced_keys_are_prefetched_for_their_clocks_and_drawn_in_order) {
  AheadSamplerSetup ahead("independent");
  Random random(1);
  ahead.rows.scatter(0.5, random);
  Announcement first = ahead.announce(50, Clock{3}, Clock{9});
  Announcement second = ahead.announce(70, Clock{5}, Clock{6});
  ASSERT_EQ(ahead.rows.intents.size(), 2U);
  EXPECT_EQ(ahead.rows.intents[0].first, Clock{3});
  EXPECT_EQ(ahead.rows.intents[0].last, Clock{9});
  EXPECT_EQ(ahead.draw(second, 70), ahead.rows.intents[1].keys);
  std::vector<Key> drawn;
  for (int i = 0; i < 5; ++i) {
    for (const Key key : ahead.draw(first, 10)) drawn.push_back(key);
  }
  EXPECT_EQ(drawn, ahead.rows.intents[0].keys);
}

TEST(AheadSamplerTest, Postponed_keys_come_last_and_keep_their_order) {
  AheadSamplerSetup ahead("postponed");
  Random random(1);
  ahead.rows.scatter(0.4, random);
  Announcement a = ahead.announce(500);
  std::vector<Key> expected = ahead.rows.intents[0].keys;
  std::stable_partition(expected.begin(), expected.end(),
                        [&](Key key) { return ahead.rows.has(key); });
  std::vector<Key> drawn;
  while (a.left > 0) {
    for (const Key key : ahead.draw(a, std::min(a.left, 9U))) drawn.push_back(key);
  }
  EXPECT_EQ(drawn, expected);
}

TEST(AheadSamplerTest, Every_announced_key_is_drawn_while_rows_arrive_and_leave) {
  AheadSamplerSetup ahead("postponed");
  Random random(1);
  for (int round = 0; round < 300; ++round) {
    ahead.rows.intents.clear();
    Announcement a = ahead.announce(1 + static_cast<uint32_t>(random.below(300)));
    std::vector<Key> announced = ahead.rows.intents[0].keys, drawn;
    while (a.left > 0) {
      ahead.rows.scatter(random.uniform(), random);
      const auto n = 1 + static_cast<uint32_t>(random.below(std::min(a.left, 100U)));
      for (const Key key : ahead.draw(a, n)) drawn.push_back(key);
    }
    std::sort(announced.begin(), announced.end());
    std::sort(drawn.begin(), drawn.end());
    ASSERT_EQ(drawn, announced);
  }
}

TEST(AheadSamplerTest, Drawing_does_not_wait_when_no_row_is_local) {
  AheadSamplerSetup ahead("postponed");
  Random random(1);
  ahead.rows.scatter(0, random);
  Announcement a = ahead.announce(300);
  EXPECT_EQ(ahead.draw(a, 300), ahead.rows.intents[0].keys);
  EXPECT_EQ(ahead.rows.keys_checked, 300U);  // each key is checked once
}

// The frequencies are right only over whole announcements. The rows of the rare keys are on other
// nodes in this test, so those keys come last.
TEST(AheadSamplerTest, Postponing_biases_the_first_draws_but_not_whole_announcements) {
  AheadSamplerSetup ahead("postponed");
  for (uint32_t k = 100; k < 1000; ++k) ahead.rows.set(k, false);
  std::vector<Key> first_draws, all;
  for (int i = 0; i < 10'000; ++i) {
    Announcement a = ahead.announce(100);
    for (const Key key : ahead.draw(a, 10)) first_draws.push_back(key);
    all.insert(all.end(), first_draws.end() - 10, first_draws.end());
    for (const Key key : ahead.draw(a, 90)) all.push_back(key);
  }
  EXPECT_GT(marginal_misfit(first_draws, ahead.distribution), 10 * kMaxMisfit);
  EXPECT_LT(std::abs(marginal_misfit(all, ahead.distribution)), kMaxMisfit);
}

}  // namespace
}  // namespace hemiola
