#include "hemiola/runtime/node/node_state.h"

#include <gtest/gtest.h>

#include "hemiola/runtime/node/node_setup.h"

namespace hemiola::runtime {
namespace {

class AnnouncesStoredMemberships : public StateMachine {
  void on(Event& event, Instant, Outbox& out) override {
    if (const auto* stored = std::get_if<MembershipStored>(&event))
      out.notify(MembershipChanged{stored->membership});
  }
};

// A job of three nodes goes through these memberships before any worker runs. Then each row must
// have one owner, and its initial value.
void expect_initial_rows(const std::string& placement,
                         const std::vector<std::vector<uint32_t>>& memberships) {
  const EngineSettings settings =
      settings_of({.nodes = 3, .scheme = "bsp", .settings = {"sync.placement=" + placement}});
  Declarations declared(settings.config());
  const TableSpec spec = declared.table(declared.add_table("t", {50, 8, normal(1)})).spec;
  std::vector<int> owners(spec.rows);
  for (const uint32_t self : memberships.back()) {
    NodeState state(settings.config(), {&declared}, NodeId{self}, TableOptions{}.large_bytes, {});
    NodeCore core(NodeId{self});
    core.add(StateMachineId::cluster, std::make_unique<AnnouncesStoredMemberships>());
    core.on_renew([&](const Membership& now) { state.renew(core, now, {}, {}); });
    Outbox out;
    for (const auto& nodes : memberships) {
      Membership membership{Generation{core.generation().value + 1}, {}};
      for (const uint32_t n : nodes) membership.members.push_back({NodeId{n}, "", 1, {}, n + 1});
      core.on(MembershipStored{membership}, {}, out);
    }
    for (const PartitionView& owned : state.generation()->tables.owned_partitions(TableId{0})) {
      for (uint32_t i = 0; i < owned.rows; ++i) {
        const Key key = owned.key(i);
        ++owners[key.value];
        std::vector<float> initial(spec.row_length);
        initialise_row(spec, key, initial);
        ASSERT_TRUE(std::ranges::equal(owned.row(i), initial)) << placement << ", " << key.value;
      }
    }
  }
  EXPECT_EQ(owners, std::vector(spec.rows, 1)) << placement;
}

TEST(NodeState, Rows_have_their_initial_values_when_a_node_is_lost_before_the_start) {
  for (const char* placement : {"static", "relocate"}) {
    expect_initial_rows(placement, {{0, 1, 2}, {0, 2}});
    expect_initial_rows(placement, {{0, 1, 2}, {1}});
  }
}

TEST(NodeState, Nodes_agree_on_homes_when_a_spare_node_is_among_the_first) {
  for (const char* placement : {"static", "relocate"}) expect_initial_rows(placement, {{0, 1, 3}});
}

}  // namespace
}  // namespace hemiola::runtime
