#include "hemiola/table/sampling/sampler_set.h"

#include <gtest/gtest.h>

#include "hemiola/table/client.h"
#include "hemiola/table/sampling/sampler_for_test.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

constexpr Clock kFirst{0}, kLast{1};

Sampling two_samplers(const char* rule, uint32_t keys = 20) {
  return {{uniform_keys(keys), unigram_keys(keys)}, parse_sampling(rule), 1};
}

template <class F>
std::string error_thrown_by(F call) {
  try {
    call();
  } catch (const Error& error) {
    return error.what();
  }
  return "";
}

std::vector<Key> drawn_stream(const Sampling& sampling, uint32_t worker, uint32_t sampler,
                              uint32_t n) {
  RowsForTest rows(1000);
  SamplerSet set(sampling, WorkerId{worker}, rows);
  std::vector<Key> keys(n);
  set.draw(set.prepare(sampler, n, kFirst, kLast), keys);
  return keys;
}

TEST(SamplerSetTest, Announcements_can_be_drawn_in_parts_and_in_any_order) {
  const Sampling sampling = two_samplers("independent", 1000);
  RowsForTest rows(1000);
  SamplerSet set(sampling, WorkerId{0}, rows);
  const uint32_t a = set.prepare(0, 10, kFirst, kLast);
  const uint32_t b = set.prepare(1, 6, kFirst, kLast);
  const uint32_t c = set.prepare(0, 10, kFirst, kLast);
  EXPECT_EQ(set.open(), 3U);
  std::vector<Key> keys(26);
  const auto draw = [&](uint32_t ticket, size_t from, size_t n) {
    set.draw(ticket, std::span(keys).subspan(from, n));
  };
  draw(c, 16, 10);
  draw(a, 0, 3);
  draw(b, 10, 6);
  EXPECT_EQ(set.open(), 1U);
  draw(a, 3, 7);
  EXPECT_EQ(set.open(), 0U);
  std::vector<Key> announced;
  for (const auto& intent : rows.intents) {
    announced.insert(announced.end(), intent.keys.begin(), intent.keys.end());
  }
  EXPECT_EQ(keys, announced);
}

TEST(SamplerSetTest, Drawing_more_keys_than_were_announced_is_an_error) {
  RowsForTest rows(20);
  const Sampling sampling = two_samplers("local");
  SamplerSet set(sampling, WorkerId{0}, rows);
  const uint32_t ticket = set.prepare(0, 5, kFirst, kLast);
  std::vector<Key> keys(9);
  set.draw(ticket, std::span(keys).first(4));
  const auto draw_error = [&](uint32_t t, size_t n) {
    return error_thrown_by([&] { set.draw(t, std::span(keys).first(n)); });
  };
  EXPECT_EQ(draw_error(ticket, 2),
            "cannot draw 2 keys, because the ticket has 1 key left: pass the total number of keys "
            "to prepare_sample()");
  EXPECT_EQ(draw_error(ticket, 1), "");
  EXPECT_EQ(draw_error(ticket, 1),
            "cannot draw 1 key, because the ticket has none left: pass the total number of keys to "
            "prepare_sample()");
  EXPECT_NE(draw_error(12345, 1), "");
  EXPECT_NE(draw_error(0, 1), "");
}

TEST(SamplerSetTest, An_old_ticket_is_rejected_after_its_slot_is_reused) {
  RowsForTest rows(20);
  const Sampling sampling = two_samplers("local");
  SamplerSet set(sampling, WorkerId{0}, rows);
  Key key;
  const uint32_t old = set.prepare(0, 1, kFirst, kLast);
  set.draw(old, {&key, 1});
  for (int i = 0; i < 4000; ++i) {
    const uint32_t newer = set.prepare(1, 1, kFirst, kLast);
    EXPECT_NE(error_thrown_by([&] { set.draw(old, {&key, 1}); }), "");
    set.draw(newer, {&key, 1});
  }
}

TEST(SamplerSetTest, An_announcement_of_zero_keys_is_valid_and_does_not_stay_open) {
  RowsForTest rows(20);
  const Sampling sampling = two_samplers("independent");
  SamplerSet set(sampling, WorkerId{0}, rows);
  const uint32_t empty_ticket = set.prepare(0, 0, kFirst, kLast);
  set.draw(empty_ticket, {});
  EXPECT_EQ(set.open(), 0U);
  Key key;
  const uint32_t one = set.prepare(0, 1, kFirst, kLast);
  EXPECT_NE(error_thrown_by([&] { set.draw(empty_ticket, {&key, 1}); }), "");
  set.draw(one, {&key, 1});
}

TEST(SamplerSetTest, The_error_for_an_unknown_sampler_gives_its_number) {
  RowsForTest rows(20);
  const Sampling sampling = two_samplers("independent"), none;
  SamplerSet set(sampling, WorkerId{0}, rows), empty(none, WorkerId{0}, rows);
  EXPECT_EQ(error_thrown_by([&] { set.prepare(2, 1, kFirst, kLast); }),
            "there is no sampler number 2: this job has 2");
  EXPECT_EQ(error_thrown_by([&] { empty.prepare(0, 1, kFirst, kLast); }),
            "there is no sampler number 0: this job has 0");
}

TEST(SamplerSetTest, The_number_of_open_announcements_is_limited) {
  RowsForTest rows(20);
  const Sampling sampling = two_samplers("local");
  SamplerSet set(sampling, WorkerId{0}, rows);
  for (uint32_t i = 0; i < SamplerSet::kMaxOpen; ++i) set.prepare(0, 1, kFirst, kLast);
  EXPECT_EQ(
      error_thrown_by([&] { set.prepare(0, 1, kFirst, kLast); }),
      "more than 1048576 tickets from prepare_sample() are open: draw all the keys of each ticket");
}

TEST(SamplerSetTest, The_same_seed_and_worker_give_the_same_keys) {
  const Sampling sampling = two_samplers("pool(3, 20)");
  EXPECT_EQ(drawn_stream(sampling, 4, 1, 1000), drawn_stream(sampling, 4, 1, 1000));
  Sampling other = sampling;
  other.seed = 2;
  EXPECT_NE(drawn_stream(sampling, 4, 1, 1000), drawn_stream(other, 4, 1, 1000));
}

TEST(SamplerSetTest, A_restarted_pass_draws_the_same_keys_regardless_of_earlier_draws) {
  for (const char* rule : {"independent", "pool(3, 20)"}) {
    const Sampling sampling = two_samplers(rule, 1000);
    const auto drawn = [&](uint32_t before, uint32_t pass) {
      RowsForTest rows(1000);
      SamplerSet set(sampling, WorkerId{1}, rows);
      std::vector<Key> keys(before);
      set.draw(set.prepare(0, before, kFirst, kLast), keys);
      set.begin_pass(pass);
      keys.resize(100);
      set.draw(set.prepare(0, 100, kFirst, kLast), keys);
      return keys;
    };
    EXPECT_EQ(drawn(10, 3), drawn(77, 3)) << rule;
    EXPECT_NE(drawn(10, 3), drawn(10, 4)) << rule;
  }
}

TEST(SamplerSetTest, An_announcement_stays_open_when_a_new_pass_begins) {
  const Sampling sampling = two_samplers("independent", 1000);
  RowsForTest rows(1000);
  SamplerSet set(sampling, WorkerId{0}, rows);
  std::vector<Key> first(5), rest(5);
  const uint32_t ticket = set.prepare(0, 10, kFirst, kLast);
  set.draw(ticket, first);
  set.begin_pass(1);
  set.draw(ticket, rest);
  EXPECT_EQ(set.open(), 0u);
}

TEST(SamplerSetTest, The_streams_of_different_workers_or_samplers_are_independent) {
  Sampling sampling = two_samplers("independent");
  sampling.sources[1] = sampling.sources[0];
  const Distribution& distribution = *sampling.sources[0].distribution;
  constexpr uint32_t kDraws = 200'000;
  const auto all = {drawn_stream(sampling, 0, 0, kDraws), drawn_stream(sampling, 0, 1, kDraws),
                    drawn_stream(sampling, 1, 0, kDraws), drawn_stream(sampling, 1, 1, kDraws),
                    drawn_stream(sampling, 2, 0, kDraws)};
  for (const auto& a : all) {
    for (const auto& b : all) {
      if (&a == &b) continue;
      EXPECT_LT(std::abs(pair_misfit(a, b, distribution)), kMaxMisfit);
      for (const size_t lag : {1U, 2U}) {
        const auto later = std::span<const Key>(b).subspan(lag);
        const auto earlier = std::span<const Key>(a).first(later.size());
        EXPECT_LT(std::abs(pair_misfit(earlier, later, distribution)), kMaxMisfit);
      }
    }
  }
  // As a negative control, the check must detect identical streams, which equal seeds would give.
  const auto& one = *all.begin();
  EXPECT_GT(pair_misfit(one, one, distribution), 10 * kMaxMisfit);
}

class SoleWorkerPort final : public WorkerPort {
 public:
  WorkerId worker() const override { return WorkerId{0}; }
  void post(Call&) override { FAIL() << "the only worker must not post a call"; }
  void wait(Call&) override { FAIL() << "the only worker must not wait for a call"; }
  Instant now() override { return {}; }
  Instant peek_time() override { return {}; }
  void spend(Duration) override {}
  void sleep(Duration) override {}
};

TEST(SamplerSetTest, A_client_draws_from_the_samplers_of_its_tables) {
  TableOptions table;
  table.spec = {"words", 20, 3, 0, {}};
  table.staleness = parse_staleness("bsp");
  for (const char* rule : {"independent", "pool(4, 50)", "local"}) {
    TableSet tables({{table}, two_samplers(rule)}, {NodeId{0}, 1, 1});
    SoleWorkerPort port;
    Client client(tables, port);
    std::vector<Key> keys;
    for (int i = 0; i < 100; ++i) {
      const auto ticket = client.prepare_sample(1, 1000, client.clock(), client.clock() + 1);
      for (int j = 0; j < 10; ++j) {
        keys.resize(keys.size() + 100);
        client.sample(ticket, std::span(keys).last(100));
      }
      client.tick();
    }
    const double reuse = std::string_view(rule).starts_with("pool") ? 4 : 1;
    const Distribution& distribution = *tables.sampling().sources[1].distribution;
    EXPECT_LT(std::abs(marginal_misfit(keys, distribution, reuse)), kMaxMisfit) << rule;
  }
}

}  // namespace
}  // namespace hemiola
