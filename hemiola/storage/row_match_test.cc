#include "hemiola/storage/row_match.h"

#include <gtest/gtest.h>

namespace hemiola {
namespace {

constexpr uint32_t kNew = RowMatch::kNew;

// A table as a job has it. `names` may have fewer entries than there are rows.
JobTable table_of(std::vector<RowKind> kinds, std::vector<std::string> names = {}) {
  JobTable table{{}, std::move(kinds), {}};
  for (const RowKind& kind : table.kinds) table.spec.rows += kind.rows;
  if (names.empty()) return table;
  table.names = [names = std::move(names)](uint32_t row) {
    return row < names.size() ? std::string_view(names[row]) : std::string_view();
  };
  return table;
}

RowMatch match(const JobTable& saved, const JobTable& now) {
  Dictionary names;
  for (uint32_t row = 0; saved.names && row < saved.spec.rows; ++row) {
    const std::string_view name = saved.names(row);
    names.add(name.empty() ? "#" + std::to_string(row) : std::string(name));
  }
  return RowMatch(saved.kinds, names, now);
}

std::vector<uint32_t> saved_rows(const RowMatch& match, uint32_t rows) {
  std::vector<uint32_t> saved;
  for (uint32_t row = 0; row < rows; ++row) saved.push_back(match.saved(row));
  return saved;
}

TEST(RowMatch, Rows_are_found_by_their_names) {
  const RowMatch found = match(table_of({{"entity", 3}}, {"a", "b", "c"}),
                               table_of({{"entity", 4}}, {"c", "x", "a", "y"}));
  EXPECT_EQ(saved_rows(found, 4), (std::vector<uint32_t>{2, kNew, 0, kNew}));
  EXPECT_EQ(found.text(), "2 new entities, 1 is gone");
}

TEST(RowMatch, A_row_with_an_empty_name_keeps_its_position_within_its_kind) {
  const RowMatch found = match(table_of({{"input", 2}, {"bias", 1}}, {"a", "b"}),
                               table_of({{"input", 3}, {"bias", 1}}, {"b", "x", "a"}));
  EXPECT_EQ(saved_rows(found, 4), (std::vector<uint32_t>{1, kNew, 0, 2}));
}

TEST(RowMatch, Rows_of_an_unnamed_kind_are_matched_like_those_of_the_preceding_kind) {
  const RowMatch found = match(table_of({{"relation", 2}, {"", 2}}, {"likes", "knows"}),
                               table_of({{"relation", 3}, {"", 3}}, {"knows", "hates", "likes"}));
  EXPECT_EQ(saved_rows(found, 6), (std::vector<uint32_t>{1, kNew, 0, 3, kNew, 2}));
  EXPECT_EQ(found.text(), "1 new relation");
}

TEST(RowMatch, Rows_without_names_are_matched_by_position_within_their_kind) {
  const RowMatch found =
      match(table_of({{"user", 2}, {"item", 3}}), table_of({{"user", 3}, {"item", 2}}));
  EXPECT_EQ(saved_rows(found, 5), (std::vector<uint32_t>{0, 1, kNew, 2, 3}));
  EXPECT_EQ(found.text(), "1 new user; no new items, 1 is gone");
}

TEST(RowMatch, Numbered_rows_match_rows_that_are_named_after_their_number_and_vice_versa) {
  const JobTable numbers = table_of({{"user", 2}, {"item", 2}});
  const JobTable named =
      table_of({{"user", 2}, {"item", 3}}, {"user 1", "user ann", "item dune", "item 1", "item 0"});
  EXPECT_EQ(saved_rows(match(numbers, named), 5), (std::vector<uint32_t>{1, kNew, kNew, 3, 2}));
  EXPECT_EQ(saved_rows(match(named, numbers), 4), (std::vector<uint32_t>{kNew, 0, 4, 3}));
}

TEST(RowMatch, Tables_without_a_common_name_match_no_rows) {
  EXPECT_TRUE(
      match(table_of({{"word", 1}}, {"a"}), table_of({{"word", 1}}, {"b"})).matches_no_rows());
  EXPECT_FALSE(RowMatch().matches_no_rows());
  EXPECT_EQ(RowMatch().saved(7), 7U);
}

}  // namespace
}  // namespace hemiola
