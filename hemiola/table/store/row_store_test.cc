#include "hemiola/table/store/row_store.h"

#include <gtest/gtest.h>

#include <numeric>

namespace hemiola::table {
namespace {

TableSpec spec_with_rows(uint32_t rows) {
  return {"table", rows, 4, 0, {.kind = Initialiser::Kind::normal, .b = 1, .seed = 3}};
}

void own_even_partitions(RowStore& store) {
  for (uint32_t number = 0; number < store.partitioning().count(); number += 2) {
    store.reset(number);
    store.own(number, true);
  }
}

std::vector<Key> keys_up_to(uint64_t count, bool scattered) {
  std::vector<Key> keys;
  for (uint64_t i = 0; i < count; ++i) keys.push_back(Key{scattered ? mix(i) : i});
  return keys;
}

TEST(RowStore, Owned_rows_start_with_their_initial_values_and_never_move) {
  for (const uint32_t rows : {0U, 50'001U}) {
    const TableSpec spec = spec_with_rows(rows);
    RowStore store(spec);
    own_even_partitions(store);
    const std::vector<Key> keys = keys_up_to(50'001, spec.sparse());
    FoundRows early, late;
    const auto first = early.find_or_create(store, std::span(keys).first(100));
    const auto all = late.find_or_create(store, keys);
    std::vector<float> initial(4);
    for (size_t i = 0; i < keys.size(); ++i) {
      ASSERT_EQ(all[i].values != nullptr, store.partitioning().partition_of(keys[i]) % 2 == 0);
      ASSERT_TRUE(i >= first.size() || first[i].values == all[i].values);
      if (all[i].values == nullptr) continue;
      initialise_row(spec, keys[i], initial);
      ASSERT_TRUE(std::equal(initial.begin(), initial.end(), all[i].values));
      ASSERT_EQ(store.key_of(all[i]), keys[i]);
    }
  }
}

TEST(RowStore, A_lookup_creates_no_row_and_a_finder_later_sees_rows_that_another_created) {
  const TableSpec spec = spec_with_rows(0);
  RowStore store(spec);
  own_even_partitions(store);
  const std::vector<Key> keys = keys_up_to(100, true);
  FoundRows reader, other;
  for (const OwnedRow& row : reader.find(store, keys)) EXPECT_EQ(row.values, nullptr);
  const auto created = other.find_or_create(store, keys),
             found = reader.find_or_create(store, keys);
  EXPECT_TRUE(std::ranges::equal(created, found, {}, &OwnedRow::values, &OwnedRow::values));
}

TEST(RowStore, Removed_rows_give_up_their_memory_and_the_others_are_still_found) {
  const TableSpec spec = spec_with_rows(0);
  RowStore store(spec);
  Partition& partition = store.reset(5);
  store.own(5, true);
  const size_t empty_bytes = partition.bytes();
  std::vector<Key> keys = keys_up_to(500'000, true);
  std::erase_if(keys, [&](Key key) { return store.partitioning().partition_of(key) != 5; });
  FoundRows finder;
  for (const uint32_t kept_every : {2U, 100U}) {
    finder.find_or_create(store, keys);
    std::vector<uint32_t> removed;
    for (const OwnedRow& row : finder.find(store, keys))
      row.values[0] = static_cast<float>(row.slot);
    for (uint32_t slot = 0; slot < keys.size(); ++slot) {
      if (slot % kept_every != 1) removed.push_back(slot);
    }
    store.remove_rows(5, removed);
    const auto rows = finder.find_or_create(store, keys);
    for (uint32_t i = 0; i < keys.size(); ++i) {
      ASSERT_EQ(store.key_of(rows[i]), keys[i]);
      ASSERT_EQ(rows[i].values[0] == static_cast<float>(i), i % kept_every == 1);
    }
    removed.resize(keys.size());
    std::iota(removed.begin(), removed.end(), 0U);
    store.remove_rows(5, removed);
    EXPECT_EQ(partition.bytes(), empty_bytes);
  }
}

TEST(RowStore, A_backup_gets_its_index_when_it_becomes_the_owner) {
  const TableSpec spec = spec_with_rows(0);
  RowStore store(spec);
  Partition& backup = store.reset(5);
  std::vector<Key> keys = keys_up_to(2'000'000, true);
  std::erase_if(keys, [&](Key key) { return store.partitioning().partition_of(key) != 5; });
  for (const Key key : keys) backup.append(key);
  const size_t without_index = backup.bytes();
  store.own(5, true);
  EXPECT_LE(backup.bytes() - without_index, 11 * keys.size());
  FoundRows finder;
  const auto rows = finder.find(store, keys);
  for (uint32_t slot = 0; slot < keys.size(); ++slot)
    ASSERT_EQ(rows[slot].values, backup.row(slot));
}

}  // namespace
}  // namespace hemiola::table
