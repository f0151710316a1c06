#include "hemiola/cluster/membership/store_monitor.h"

#include <gtest/gtest.h>

namespace hemiola {
namespace {

// A node that was frozen knows an old generation, and the job may have used many since.
TEST(StoreMonitor, A_restored_membership_skips_many_generations_whatever_the_last_one_was) {
  constexpr uint32_t kNodes = 3;
  for (uint32_t last = 1; last <= 4000; ++last) {
    for (NodeId self{0}; self.value < kNodes; ++self.value) {
      const Generation next =
          StoreMonitor().next_restore_generation(self, kNodes, Generation{last});
      ASSERT_GT(next.value, last + 500) << "node " << self.value << " after generation " << last;
    }
  }
}

}  // namespace
}  // namespace hemiola
