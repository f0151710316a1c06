#include "hemiola/net/eviction.h"

#include <gtest/gtest.h>

namespace hemiola::net {
namespace {

TEST(Eviction, A_flood_from_one_host_displaces_its_own_oldest_connection) {
  const EvictionCandidate candidates[] = {{"tcp:[fd00::1]:7", milliseconds(300)},
                                          {"tcp:[fd00::2]:7", milliseconds(2)},
                                          {"tcp:[fd00::2]:8", milliseconds(1)}};
  EXPECT_EQ(choose_eviction(candidates), 1u);
}

TEST(Eviction, An_old_idle_connection_is_evicted_before_new_ones_that_share_a_host) {
  const EvictionCandidate candidates[] = {{"tcp:10.0.0.1:7", seconds(1)},
                                          {"tcp:10.0.0.2:7", milliseconds(2)},
                                          {"tcp:10.0.0.2:8", milliseconds(1)}};
  EXPECT_EQ(choose_eviction(candidates), 0u);
}

}  // namespace
}  // namespace hemiola::net
