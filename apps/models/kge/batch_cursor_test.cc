#include "models/kge/batch_cursor.h"

#include <gtest/gtest.h>

#include <map>
#include <set>

#include "hemiola/unstable/core/local_parameters.h"

namespace hemiola {
namespace {

// Records prefetches and sample requests under the step that they are for.
class RecordingParameters : public LocalParameters {
 public:
  RecordingParameters(LocalTables& tables, std::span<const SamplerSpec> samplers)
      : LocalParameters(tables, samplers, 1, true) {}

  void prefetch(TableId table, std::span<const Key> keys, uint32_t first, uint32_t last) override {
    EXPECT_EQ(last, first + 1);
    for (const Key key : keys) prefetched_keys[current_step + first][table.value].insert(key.value);
  }
  Samples prepare_sample(uint32_t sampler, uint32_t n, uint32_t first, uint32_t last) override {
    requested_samples[current_step + first] += n;
    undrawn_samples += n;
    return LocalParameters::prepare_sample(sampler, n, first, last);
  }
  void sample(Samples samples, std::span<Key> keys) override {
    undrawn_samples -= keys.size();
    LocalParameters::sample(samples, keys);
  }
  void step(size_t) override { ++current_step; }

  size_t current_step = 0, undrawn_samples = 0;
  std::map<size_t, std::map<uint32_t, std::set<uint32_t>>> prefetched_keys;  // by step and table
  std::map<size_t, uint32_t> requested_samples;
};

struct CursorFixture {
  std::vector<uint32_t> heads, relations, tails;
  KgeOptions options;
  KgeBlockLayout layout{1'030, 50, 4};
  KgeShape shape{options, 200, 5};
  std::vector<TableSpec> specs{{"entities", 200, 2, 0, {}}, {"relations", 5, 2, 0, {}}};
  std::vector<SamplerSpec> samplers{{"negatives", kKgeEntities, Key{0}, 200, nullptr}};
  LocalTables tables{specs, false};
  RecordingParameters params{tables, samplers};

  CursorFixture() {
    for (uint32_t i = 0; i < 1'030; ++i) {
      heads.push_back(i % 200), relations.push_back(i % 5), tails.push_back(i * 7 % 200);
    }
    options.lookahead = 3;
    options.negatives = 20;
  }
  // Iterates over a block and returns its triples. With `check`, the rows of each batch must have
  // been prefetched for the step that uses them.
  std::vector<KgeTriple> run_block(const Work& work, bool check = true) {
    std::vector<KgeTriple> all;
    KgeBatchCursor cursor(layout, {heads, relations, tails}, shape, options, work, params);
    for (uint32_t b = 0; b < cursor.batches(); ++b) {
      EXPECT_EQ(cursor.begin(b).size(), options.sharing == KgeSharing::shared
                                            ? options.negatives
                                            : 2 * options.negatives * cursor.batch(b).size());
      for (const KgeTriple& t : cursor.batch(b)) {
        all.push_back(t);
        if (!check) continue;
        EXPECT_TRUE(params.prefetched_keys[params.current_step][0].contains(t.head));
        EXPECT_TRUE(params.prefetched_keys[params.current_step][0].contains(t.tail));
        EXPECT_TRUE(params.prefetched_keys[params.current_step][1].contains(t.relation));
      }
      params.step(cursor.batch(b).size());
    }
    return all;
  }
};

TEST(KgeBatchCursor, The_blocks_of_an_epoch_hold_each_triple_once) {
  CursorFixture fixture;
  std::multiset<std::pair<uint32_t, uint32_t>> seen, all;
  EXPECT_EQ(fixture.layout.blocks(), 6);
  for (uint32_t b = 0; b < fixture.layout.blocks(); ++b) {
    const auto triples = fixture.run_block({b, 2, {}});
    EXPECT_EQ(triples.size(), fixture.layout.triples_of(b));
    for (const KgeTriple& t : triples) seen.insert({t.head, t.tail});
  }
  for (size_t i = 0; i < 1'030; ++i) all.insert({fixture.heads[i], fixture.tails[i]});
  EXPECT_EQ(seen, all);
}

TEST(KgeBatchCursor, Rows_and_negatives_are_requested_ahead_even_across_the_end_of_a_block) {
  for (const KgeSharing sharing : {KgeSharing::shared, KgeSharing::own}) {
    CursorFixture fixture;
    fixture.options.sharing = sharing;
    // The last block is short; here it comes second.
    const uint32_t order[] = {2, 5, 0, 3};
    for (size_t i = 0; i < 4; ++i) {
      Work work{order[i], 0, {}};
      if (i + 1 < 4) work.next = order[i + 1];
      fixture.run_block(work);
      if (work.next && *work.next != 5) {
        EXPECT_EQ(fixture.params.prefetched_keys.rbegin()->first, fixture.params.current_step + 2)
            << "three steps ahead of the last step of the block";
      }
    }
    EXPECT_EQ(fixture.params.undrawn_samples, 0) << "every requested sample must have been drawn";
    for (const auto& [step, draws] : fixture.params.requested_samples) {
      EXPECT_GT(draws, 0) << step;
      if (sharing == KgeSharing::shared) {
        EXPECT_EQ(draws, 20) << "negatives must be requested once for step " << step;
      }
    }
  }
}

TEST(KgeBatchCursor, No_sample_request_is_left_open_if_the_next_block_is_not_the_expected_one) {
  CursorFixture fixture;
  Work work{0, 0, 1};
  fixture.run_block(work);
  EXPECT_GT(fixture.params.undrawn_samples, 0);
  fixture.run_block({3, 0, {}}, false);
  EXPECT_EQ(fixture.params.undrawn_samples, 0);
  EXPECT_FALSE(fixture.params.next_block_samples.has_value());
}

TEST(KgeBatchCursor, All_entities_are_the_negatives_when_none_are_drawn) {
  CursorFixture fixture;
  fixture.options.negatives = 0;
  KgeBatchCursor cursor(fixture.layout, {fixture.heads, fixture.relations, fixture.tails},
                        fixture.shape, fixture.options, {0, 0, {}}, fixture.params);
  EXPECT_EQ(cursor.begin(0).size(), 200);
  EXPECT_EQ(fixture.params.prefetched_keys[3][0].size(), 200);
  EXPECT_TRUE(fixture.params.requested_samples.empty());
}

}  // namespace
}  // namespace hemiola
