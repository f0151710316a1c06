#include "hemiola/sim/faults.h"

#include <gtest/gtest.h>

#include <set>

#include "hemiola/sim/random_faults_for_test.h"

namespace hemiola::sim {
namespace {

std::string schedule_text(const std::vector<Fault>& faults) {
  std::string text;
  for (const Fault& fault : faults) text += to_string(fault) + "\n";
  return text;
}

TEST(Faults, A_fault_is_printed_with_its_kind_nodes_and_times) {
  EXPECT_EQ(to_string(freeze(Instant{1'500'000'000}, NodeId{2}, milliseconds(250))),
            "freeze node 2 at 1.500000 s for 0.250000 s");
  EXPECT_EQ(to_string(drop_link(Instant{0}, NodeId{0}, NodeId{1}, kWithoutEnd)),
            "drop link 0 - 1 at 0.000000 s forever");
  EXPECT_EQ(to_string(clog(Instant{0}, NodeId{0}, NodeId{1}, seconds(1), milliseconds(2))),
            "clog 0 to 1 at 0.000000 s for 1.000000 s by 0.002000 s");
  EXPECT_EQ(to_string(kill(Instant{1000}, NodeId{3})), "kill node 3 at 0.000001 s");
  EXPECT_EQ(to_string(store_outage(Instant{0}, seconds(1))),
            "store outage at 0.000000 s for 1.000000 s");
  EXPECT_EQ(to_string(store_data_loss(Instant{0})), "store data loss at 0.000000 s");
}

TEST(Faults, A_schedule_is_a_function_of_its_seed) {
  RandomFaultOptions options;
  options.nodes = 4;
  std::set<std::string> distinct;
  for (uint64_t seed = 0; seed < 50; ++seed) {
    EXPECT_EQ(schedule_text(random_faults(seed, options)),
              schedule_text(random_faults(seed, options)));
    distinct.insert(schedule_text(random_faults(seed, options)));
  }
  EXPECT_GT(distinct.size(), 45u);
}

TEST(Faults, A_schedule_respects_its_options) {
  RandomFaultOptions options;
  options.nodes = 3;
  options.drops = options.cuts = options.freezes = options.slows = false;
  options.kills = 2;
  size_t clogs = 0;
  for (uint64_t seed = 0; seed < 100; ++seed) {
    size_t kills = 0;
    Instant last{};
    for (const Fault& fault : random_faults(seed, options)) {
      EXPECT_GE(fault.at, last);
      last = fault.at;
      if (fault.kind == Fault::Kind::kill) {
        ++kills;
        continue;
      }
      ++clogs;
      EXPECT_EQ(fault.kind, Fault::Kind::clog);
      EXPECT_NE(fault.a, fault.b);
      EXPECT_LE(fault.span, options.longest);
    }
    EXPECT_EQ(kills, 2u);
  }
  EXPECT_GT(clogs, 100u);
}

TEST(Faults, A_schedule_for_a_single_node_has_no_link_faults) {
  RandomFaultOptions options;
  options.nodes = 1;
  for (uint64_t seed = 0; seed < 100; ++seed) {
    for (const Fault& fault : random_faults(seed, options))
      EXPECT_GE(fault.kind, Fault::Kind::freeze);
  }
}

}  // namespace
}  // namespace hemiola::sim
