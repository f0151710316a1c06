#include "tests/swarm/link_cuts.h"

#include <gtest/gtest.h>

namespace hemiola::sim {
namespace {

TEST(Partition, Every_shape_is_drawn_with_every_symptom_and_cuts_the_links_of_that_shape) {
  std::set<std::pair<Partition::Shape, Partition::Symptom>> drawn;
  Random random(1);
  for (int i = 0; i < 300; ++i) {
    const Partition partition = random_partition(random, 4, Instant{5}, seconds(1));
    drawn.emplace(partition.shape, partition.symptom);
    ASSERT_FALSE(partition.cuts.empty());
    for (const auto& [from, to] : partition.cuts) {
      EXPECT_TRUE(partition.shape != Partition::Shape::deaf || to == partition.node);
      EXPECT_TRUE(partition.shape != Partition::Shape::mute || from == partition.node);
      EXPECT_TRUE(partition.shape != Partition::Shape::split ||
                  partition.cuts.contains({to, from}));
    }
    for (const Fault& fault : partition.faults()) {
      EXPECT_TRUE(partition.separates(fault.a, fault.b));
      EXPECT_EQ(fault.reset, partition.symptom == Partition::Symptom::reset);
    }
  }
  EXPECT_EQ(drawn.size(), 12u);
}

}  // namespace
}  // namespace hemiola::sim
