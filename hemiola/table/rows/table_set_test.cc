#include "hemiola/table/rows/table_set.h"

#include <gtest/gtest.h>

#include <map>

#include "hemiola/core/check.h"

namespace hemiola {
namespace {

TableOptions whole_table(const char* name, uint32_t rows, uint32_t length, uint64_t seed) {
  TableOptions options;
  options.spec = {name, rows, length, length - 1, {Initialiser::Kind::uniform, -1, 1, 0.5f, seed}};
  options.staleness.bound = StalenessRule::kUnbounded;
  options.placement.kind = Placement::Kind::rotate;
  return options;
}

// A table in two ranges, a table in one range, and a table that is not rotated.
struct RotatedModel {
  RotatedModel() {
    physical = in_partitions(whole[0], {{"items", 13, 10, 3}, {"users", 0, 13, 4}});
    physical.push_back(in_partitions(whole[1], {{"tags", 0, 11, 4}}).at(0));
    whole[2].placement = {};
    physical.push_back(whole[2]);
  }

  std::vector<TableOptions> whole = {whole_table("factors", 23, 3, 1),
                                     whole_table("tags", 11, 5, 2), whole_table("bias", 7, 2, 3)};
  std::vector<TableOptions> physical;
};

TEST(TableSet, Physical_tables_are_grouped_by_the_table_of_the_model_that_they_hold) {
  const RotatedModel model;
  const TableSet set(model.physical, {NodeId{0}, 2, 1});
  EXPECT_TRUE(set.rotated());
  ASSERT_EQ(set.size(), 4U);
  ASSERT_EQ(set.in_model(), 3U);
  const uint32_t model_tables[] = {0, 0, 1, 2};
  for (uint32_t t = 0; t < 4; ++t) EXPECT_EQ(set.model_table_of(TableId{t}).value, model_tables[t]);
  for (uint32_t t = 0; t < 3; ++t) {
    EXPECT_EQ(set.holding(TableId{t}).size(), t == 0 ? 2U : 1U);
    EXPECT_EQ(set.model_spec(TableId{t}).name, model.whole[t].spec.name);
  }
}

TEST(TableSet, Each_row_of_several_rotated_tables_starts_on_one_node_with_its_initial_value) {
  const RotatedModel model;
  for (const uint32_t nodes : {1U, 3U}) {
    for (uint32_t t = 0; t < 3; ++t) {
      const TableSpec& spec = model.whole[t].spec;
      std::map<uint32_t, std::vector<float>> found;
      const auto collect = [&](Key key, std::span<const float> row) {
        EXPECT_TRUE(found.try_emplace(key.value, row.begin(), row.end()).second);
      };
      for (uint32_t n = 0; n < nodes; ++n) {
        const TableSet set(model.physical, {NodeId{n}, nodes, 1});
        for (const auto& rows : set.holding(TableId{t})) {
          rows->for_each_owned(
              [&](Key key, const float* row) { rows->options().each_in(key, row, collect); });
        }
      }
      ASSERT_EQ(found.size(), spec.rows);
      for (uint32_t k = 0; k < spec.rows; ++k) {
        std::vector<float> initial(spec.row_length);
        initialise_row(spec, Key{k}, initial);
        EXPECT_EQ(found[k], initial) << spec.name << " " << k;
      }
    }
  }
}

TEST(TableSet, Partitions_that_do_not_cover_their_table_are_refused) {
  const TableOptions whole = whole_table("t", 10, 2, 1);
  EXPECT_THROW(in_partitions(whole, {{"a", 0, 9, 2}}), Error);
  EXPECT_THROW(in_partitions(whole, {{"a", 0, 10, 0}}), Error);
  EXPECT_THROW(in_partitions(whole, {{"a", 0, 5, 2}, {"b", 4, 5, 2}}), Error);
}

}  // namespace
}  // namespace hemiola
