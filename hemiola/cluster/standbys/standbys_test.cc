// tests/steps/standbys_test.cc has the tests in whole jobs.
#include "hemiola/cluster/standbys/standbys.h"

#include <gtest/gtest.h>

namespace hemiola::standbys {
namespace {

TEST(StandbyRoutes, A_standby_is_measured_again_once_for_each_restored_route) {
  const ClusterOptions options{.has_steps = true};
  const Membership membership{Generation{1}, {{NodeId{0}, "a/0", 1, {}, 1, {1, 1}}}};
  Join join{.rank = NodeId{1}, .workers = 1, .instance = 2, .address = "b/1", .domain = {2, 2}};
  Accounts accounts;
  Standbys standbys(options, membership, accounts);
  Instant now;
  standbys.on_membership_changed(now);
  const auto count_probes = [&] {
    int probes = 0;
    for (int step = 0; step < 10; ++step) {
      now = now + seconds(1);
      standbys.on_step({{.micro_batches = 10, .bytes = 1e6}, {{0.1, 0, 10}}}, now);
      Outbox out;
      standbys.update({{join.rank, join}}, {}, {}, {}, now, out);
      if (std::ranges::count(out.sends, Kind::measure_link, &Outbox::Send::kind) == 0) continue;
      ++probes;
      standbys.on_link_measured(NodeId{0}, {.peer = join.rank, .bytes_per_second = 1e3}, now);
    }
    return probes;
  };
  EXPECT_EQ(count_probes(), 1);
  EXPECT_EQ(count_probes(), 0);
  ++join.restored_routes;
  EXPECT_EQ(count_probes(), 1);
  EXPECT_EQ(count_probes(), 0);
}

}  // namespace
}  // namespace hemiola::standbys
