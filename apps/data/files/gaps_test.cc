#include "data/files/gaps.h"

#include <gtest/gtest.h>

namespace hemiola {
namespace {

using At = std::vector<uint64_t>;

TEST(Gaps, Lines_without_a_record_are_found) {
  const RecordForm form{',', true};
  EXPECT_EQ(gaps_in("a,1\nb,2\n", form).at, At());
  EXPECT_EQ(gaps_in("a,1\nb,2\n", form).records, 2U);
  const Gaps some = gaps_in("\na,1\n\r\n# no\n\"b\n\nc\",2\nd,3\n \n", form);
  EXPECT_EQ(some.at, (At{0, 1, 1, 3}));
  EXPECT_EQ(some.records, 3U);
}

TEST(Gaps, In_a_libsvm_file_any_hash_sign_begins_a_comment) {
  const Gaps gaps = gaps_in("1 1:1\n#no\n\n0 2:1 # yes\n", {});
  EXPECT_EQ(gaps.at, (At{1, 1}));
  EXPECT_EQ(gaps.records, 2U);
}

TEST(Gaps, The_gaps_of_consecutive_parts_can_be_combined) {
  Gaps gaps = gaps_in("a\n\n", {});
  gaps.add(gaps_in("b\n\nc\n", {}));
  EXPECT_EQ(gaps.at, (At{1, 2}));
  EXPECT_EQ(gaps.records, 3U);
}

}  // namespace
}  // namespace hemiola
