#include "hemiola/table/owner/directory.h"

#include <gtest/gtest.h>

namespace hemiola::table {
namespace {

TEST(Directory, A_change_makes_the_copies_of_all_subscribers_but_its_author_stale_once) {
  std::atomic<uint8_t> flags{0};
  Directory directory(100);
  const auto id = directory.find_or_insert(Key{9}, {.flags = &flags});
  for (const uint32_t node : {1, 2, 99}) directory.subscribe(id, NodeId{node});
  directory.mark_stale(id, NodeId{1});
  directory.mark_stale(id, NodeId{1});
  directory.unsubscribe(id, NodeId{2});
  EXPECT_TRUE(directory.take_stale(NodeId{1}).empty());
  EXPECT_TRUE(directory.take_stale(NodeId{2}).empty());
  EXPECT_EQ(directory.take_stale(NodeId{99}).size(), 1u);
  EXPECT_FALSE(directory.has_stale_copies(NodeId{99}));
}

TEST(Directory, An_entry_lasts_while_it_has_a_subscriber_or_a_recall) {
  std::atomic<uint8_t> flags{0};
  const OwnedRow row{.flags = &flags};
  Directory directory(3);
  const auto id = directory.find_or_insert(Key{9}, row);
  directory.subscribe(id, NodeId{2});
  directory.set_holder(id, NodeId{2});
  EXPECT_TRUE(row.has(OwnedRow::kLeased));
  directory[id].recalling = true;
  directory.unsubscribe(id, NodeId{2});
  directory.erase_if_unused(id);
  EXPECT_FALSE(row.has(OwnedRow::kLeased));
  EXPECT_EQ(directory.size(), 1u);
  directory[id].recalling = false;
  directory.erase_if_unused(id);
  EXPECT_EQ(directory.size(), 0u);
  EXPECT_EQ(flags, 0);
}

}  // namespace
}  // namespace hemiola::table
