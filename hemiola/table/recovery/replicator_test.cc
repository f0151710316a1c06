#include "hemiola/table/recovery/replicator.h"

#include <gtest/gtest.h>

#include "hemiola/table/recovery/ownership_plan.h"

namespace hemiola::table {
namespace {

// The membership changes before the owner has sent the whole partition to its backup.
TEST(Replicator, A_backup_from_before_a_rewrite_is_treated_as_stale) {
  const Place place{NodeId{0}, 2};
  TableSet tables({.tables = {{.spec = {"table", 0, 4}}}, .copies = 2}, place);
  NodeTable& table = tables[TableId{0}];
  const uint32_t number = tables.owned_partitions(TableId{0}).at(0).number;
  const CopyState& state = table.store->owned(number)->state;
  const CopyRecord backup{0, 0, state.version, state.version, false};
  const auto stale_nodes = [&] {
    const std::vector<std::vector<CopyRecord>> inventories = {
        {{0, 0, state.version, state.base_version, true}}, {backup}};
    return plan_ownership(inventories, {&place.self, 1}, place, table.options).partitions[0].stale;
  };
  EXPECT_TRUE(stale_nodes().empty());

  Context context(tables);
  const std::vector<uint64_t> applied(2);
  Replicator replicator(context, table, applied);
  std::vector<OtherCopies> copies(table.homes.size());
  copies[number].followers = {NodeId{1}};
  replicator.set_copies(copies, false);
  replicator.note_rewrite(number);
  EXPECT_EQ(stale_nodes(), std::vector{NodeId{1}});
}

}  // namespace
}  // namespace hemiola::table
