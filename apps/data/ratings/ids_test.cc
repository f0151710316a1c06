#include "data/ratings/ids.h"

#include <gtest/gtest.h>

#include <string>

namespace hemiola {
namespace {

using Rows = BigArray<uint32_t>;

TEST(IdsTest, A_plain_id_is_a_number_that_is_written_in_one_way) {
  EXPECT_EQ(plain_id("0"), 0u);
  EXPECT_EQ(plain_id("4294967294"), 4294967294u);
  for (const char* other : {"", "01", "-1", "+1", "1.0", "4294967295", "99999999999", "a", "1 "}) {
    EXPECT_EQ(plain_id(other), Dictionary::kNone) << other;
  }
}

// One id at a time, and in parts of every size.
TEST(IdsTest, Parts_put_together_are_the_whole) {
  const std::vector<std::string> ids = {"3", "0", "3", "ann", "0", "07", "3", "5", "ann", "1"};
  for (size_t begin = 0; begin < ids.size(); ++begin) {
    Rows whole, none;
    Dictionary names;
    IdColumn column(whole, none, names);
    for (size_t i = begin; i < ids.size(); ++i) whole.push_back(column.row_of(ids[i]));
    for (size_t size = 1; size <= ids.size(); ++size) {
      Rows train, test;
      Dictionary joined;
      IdColumn all(train, test, joined);
      for (size_t from = begin; from < ids.size(); from += size) {
        Rows part, nothing;
        Dictionary own;
        IdColumn ids_of_part(part, nothing, own);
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

TEST(IdsTest, Numbers_with_gaps_have_a_row_for_each_that_occurs) {
  Rows train{7, 400'000'000, 7}, test{9}, none, nothing;
  Dictionary names, of_part;
  IdColumn all(none, nothing, names);
  all.append(IdColumn(train, test, of_part));
  EXPECT_EQ(all.settle(), 3u);
  EXPECT_EQ(names.name(1), "400000000");
  EXPECT_EQ(none, (Rows{0, 1, 0}));
  EXPECT_EQ(nothing, (Rows{2}));
}

}  // namespace
}  // namespace hemiola
