#include "hemiola/table/rotation/reservations.h"

#include <gtest/gtest.h>

namespace hemiola::table {
namespace {

constexpr WorkerId kReserver{7};

std::vector<Key> partitions_from(uint64_t first) {
  std::vector<Key> keys;
  for (uint64_t number = first; number < 10; ++number) keys.push_back(Key{number});
  return keys;
}

TEST(Reservations, A_worker_reserves_further_ahead_when_it_has_nothing_to_train_on) {
  Reservations reservations;
  EXPECT_EQ(reservations.choose(kReserver, partitions_from(0)), (std::vector<uint32_t>{0, 1, 2}));
  ASSERT_TRUE(reservations.grant(kReserver, 0));
  ASSERT_TRUE(reservations.grant(kReserver, 1));
  EXPECT_EQ(reservations.begin_use(kReserver), 0u);
  reservations.end_use(kReserver);
  EXPECT_EQ(reservations.choose(kReserver, partitions_from(1)), std::vector<uint32_t>{3});
  EXPECT_EQ(reservations.begin_use(kReserver), 1u);
  reservations.end_use(kReserver);
  EXPECT_EQ(reservations.choose(kReserver, partitions_from(2)), (std::vector<uint32_t>{4, 5}));
  EXPECT_FALSE(reservations.begin_use(kReserver));
}

TEST(Reservations, Other_reservations_wait_from_the_grant_of_a_partition_until_its_release) {
  Reservations reservations;
  reservations.choose(kReserver, partitions_from(0));
  const PartitionRequest other{2, NodeId{1}, WorkerId{1}};
  EXPECT_FALSE(reservations.enqueue_if_held(other));
  EXPECT_FALSE(reservations.grant(kReserver, 9));
  ASSERT_TRUE(reservations.grant(kReserver, 2));
  EXPECT_TRUE(reservations.enqueue_if_held(other));
  EXPECT_EQ(reservations.begin_use(kReserver), 2u);
  EXPECT_EQ(reservations.end_use(kReserver).size(), 1u);
  EXPECT_FALSE(reservations.enqueue_if_held(other));
}

}  // namespace
}  // namespace hemiola::table
