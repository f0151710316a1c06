#include "data/files/columns.h"

#include <gtest/gtest.h>

#include "data/graphs/triples.h"
#include "data/ratings/ratings.h"

namespace hemiola {
namespace {

// Returns the role of each column, as in "item user -", where "-" is an unused column. Appends
// " below names" if the file has a header.
std::string roles(std::string_view head, std::span<const ColumnRole> all = rating_roles()) {
  const Columns columns = find_columns(head, all, {}, "FILE");
  std::string text;
  for (size_t c = 0; c < columns.count; ++c) {
    std::string role = "-";
    for (size_t r = 0; r < all.size(); ++r) {
      if (columns.positions[r] == c) role = all[r].name;
    }
    text += (c == 0 ? "" : " ") + role;
  }
  return text + (columns.header_line > 0 ? " below names" : "");
}

// These are headers as they occur in real data sets.
TEST(ColumnsTest, Common_column_names_are_recognised) {
  EXPECT_EQ(roles("userId,movieId,rating,timestamp\n1,2,3.5,9\n"),
            "user item rating - below names");
  EXPECT_EQ(roles("\"User-ID\";\"ISBN\";\"Book-Rating\"\n\"1\";\"0X\";\"0\"\n"),
            "user item rating below names");
  EXPECT_EQ(roles("review_id,product_id,reviewer_id,stars,review_body\na,b,c,5,good\n"),
            "- item user rating - below names");
  EXPECT_EQ(roles("Id,ProductId,UserId,ProfileName,Score,Time\n1,b,c,d,5,9\n"),
            "- item user - rating - below names");
  EXPECT_EQ(roles("userID\tartistID\tweight\n2\t51\t13883\n"), "user item rating below names");
  EXPECT_EQ(roles("book_id,user_id,rating\n1,2,3\n"), "item user rating below names");
  EXPECT_EQ(roles("subject,predicate,object\na,r,b\n", triple_roles()),
            "head relation tail below names");
  EXPECT_EQ(roles("source\ttarget\ttype\na\tb\tr\n", triple_roles()),
            "head tail relation below names");
}

TEST(ColumnsTest, Columns_with_unknown_names_get_their_roles_in_the_default_order) {
  EXPECT_EQ(roles("a,b,c\nann,dune,5\n"), "user item rating below names");
  EXPECT_EQ(roles("user_id,what,timestamp,liked\nann,dune,9,5\n"),
            "user item - rating below names");
}

TEST(ColumnsTest, A_first_line_that_resembles_the_others_is_not_a_header) {
  EXPECT_EQ(roles("ann,dune,5\nbob,dune,4\n"), "user item rating");
  EXPECT_EQ(roles("A20Z,B003L\nA20Z,0435031038\n"), "user item");
  EXPECT_EQ(roles("A20Z,B003L,1997-09-20\nA21Z,0435031038,1997-09-21\n"), "user item rating");
  EXPECT_EQ(roles("ann dune\nbob dune\n"), "user item");
  EXPECT_EQ(roles("% 3 2 2\n1 2 5 99\n"), "user item rating -");
  EXPECT_EQ(roles("a\tr\tb\nb\tr\t5\n", triple_roles()), "head relation tail");
}

TEST(ColumnsTest, The_separator_is_the_one_that_fits_most_lines) {
  const auto separator = [](std::string_view head) {
    return find_columns(head, rating_roles(), {}, "").form.separator;
  };
  EXPECT_EQ(separator("ann lee,the great gatsby\nbob,it\n"), ',');
  EXPECT_EQ(separator("1;2;3,5\n1;3;4,5\n"), ';');
  EXPECT_EQ(separator("1 2 3\nbroken\n"), ' ');
  EXPECT_EQ(separator("1::2::3\n"), ':');
  EXPECT_EQ(separator("a, b\tc\td, e\n"), '\t');
}

}  // namespace
}  // namespace hemiola
