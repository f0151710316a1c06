#include "data/ratings/keep_names.h"

#include <gtest/gtest.h>

#include "hemiola/io/files_for_test.h"

namespace hemiola {
namespace {

TEST(KeepNames, Missing_names_of_the_earlier_model_are_appended) {
  Dictionary before, names;
  for (const char* name : {"user ann", "user bob", "item ann", "user eve"}) before.add(name);
  for (const char* name : {"zoe", "bob"}) names.add(name);
  uint64_t digest = 7;
  EXPECT_EQ(keep_names(before, "user ", names, digest), 2u);
  EXPECT_NE(digest, 7u);
  EXPECT_EQ(names.size(), 4u);
  EXPECT_EQ(names.find("ann"), 2u);
  EXPECT_EQ(names.find("eve"), 3u);
  const uint64_t previous_digest = digest;
  EXPECT_EQ(keep_names(before, "user ", names, digest), 0u);
  EXPECT_EQ(digest, previous_digest);
  EXPECT_EQ(kept_text(0, "users", "rating"), "");
  EXPECT_EQ(kept_text(2, "users", "rating"),
            "; 2 users of the earlier model do not occur in any rating");
}

}  // namespace
}  // namespace hemiola
