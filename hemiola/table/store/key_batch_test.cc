#include "hemiola/table/store/key_batch.h"

#include <gtest/gtest.h>

#include <set>

#include "hemiola/core/random.h"

namespace hemiola::table {
namespace {

TEST(KeyBatcher, Lists_each_key_once_and_in_a_part_for_its_owner) {
  const Partitioning partitioning(TableSpec{.name = "t", .rows = 0, .row_length = 1});
  KeyBatcher::Grouping grouping{
      &partitioning, {}, {std::nullopt, NodeId{2}, NodeId{2}, NodeId{0}}, 7};
  for (uint32_t p = 0; p < partitioning.count(); ++p) grouping.group_of.push_back(p % 4);
  const auto owner_of = [&](Key key) {
    return grouping.owners[partitioning.partition_of(key) % 4];
  };
  KeyBatcher batcher(grouping);
  Random choice(1);
  for (int round = 0; round < 200; ++round) {
    // A few lists, several of equal length, so that recent results are reused and replaced.
    const uint64_t list = choice.below(9);
    Random random(list);
    std::vector<Key> all(list / 3 * 50);
    for (Key& key : all) key = Key{random.below(40) << 58};
    const KeyBatch& batch = batcher.batch_of(all);
    ASSERT_EQ(batch.keys.size(), std::set(all.begin(), all.end()).size());
    ASSERT_EQ(batch.places.size(), all.size());
    for (size_t i = 0; i < all.size(); ++i) ASSERT_EQ(batch.keys[batch.places[i]], all[i]);
    for (const Key key : batch.own_keys()) ASSERT_FALSE(owner_of(key));
    size_t next = batch.own_keys().size();
    for (const KeyBatch::Part& part : batch.remote) {
      ASSERT_TRUE(part.first == next && part.keys.size() <= 7);
      for (const Key key : part.keys)
        ASSERT_TRUE(owner_of(key) == part.owner && key == batch.keys[next++]);
    }
    ASSERT_EQ(next, batch.keys.size());
  }
}

}  // namespace
}  // namespace hemiola::table
