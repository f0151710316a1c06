#include "data/ratings/ids.h"

#include <gtest/gtest.h>

#include <string>

namespace hemiola {
namespace {

using Rows = BigArray<uint32_t>;

TEST(IdsTest, A_plain_id_is_a_32_bit_number_in_canonical_decimal_form) {
  EXPECT_EQ(plain_id("0"), 0u);
  EXPECT_EQ(plain_id("4294967294"), 4294967294u);
  for (const char* other : {"", "01", "-1", "+1", "1.0", "4294967295", "99999999999", "a", "1 "}) {
    EXPECT_EQ(plain_id(other), Dictionary::kNone) << other;
  }
}

TEST(IdsTest, Appending_parts_gives_the_same_rows_as_reading_all_ids_at_once) {
  const std::vector<std::string> ids = {"3", "0", "3", "ann", "0", "07", "3", "5", "ann", "1"};
  for (size_t begin = 0; begin < ids.size(); ++begin) {
    Rows whole, whole_test;
    Dictionary names;
    IdColumn column(whole, whole_test, names);
    for (size_t i = begin; i < ids.size(); ++i) whole.push_back(column.row_of(ids[i]));
    for (size_t size = 1; size <= ids.size(); ++size) {
      Rows train, test;
      Dictionary joined;
      IdColumn all(train, test, joined);
      for (size_t from = begin; from < ids.size(); from += size) {
        Rows part, part_test;
        Dictionary part_names;
        IdColumn ids_of_part(part, part_test, part_names);
        for (size_t i = from; i < std::min(ids.size(), from + size); ++i) {
          part.push_back(ids_of_part.row_of(ids[i]));
        }
        all.append(ids_of_part);
      }
      EXPECT_EQ(train, whole) << begin << " " << size;
      EXPECT_EQ(joined.size(), names.size());
    }
  }
}

TEST(IdsTest, Only_numeric_ids_that_occur_get_a_row) {
  Rows train{7, 400'000'000, 7}, test{9}, all_train, all_test;
  Dictionary names, part_names;
  IdColumn all(all_train, all_test, names);
  all.append(IdColumn(train, test, part_names));
  EXPECT_EQ(all.finish(), 3u);
  EXPECT_EQ(names.name(1), "400000000");
  EXPECT_EQ(all_train, (Rows{0, 1, 0}));
  EXPECT_EQ(all_test, (Rows{2}));
}

}  // namespace
}  // namespace hemiola
