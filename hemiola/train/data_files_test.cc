#include "hemiola/train/data_files.h"

#include <gtest/gtest.h>

#include "hemiola/io/temp_folder.h"

namespace hemiola {
namespace {

TEST(DataFiles, Data_are_seen_if_all_their_files_are_here) {
  const test::TempFolder here;
  DataOptions data;
  EXPECT_TRUE(sees_files(data));
  data.train = here.write("a1", "") + ", " + here.write("a2", "A");
  EXPECT_TRUE(sees_files(data));
  data.test = here.path("none");
  EXPECT_FALSE(sees_files(data));
  data.test = here.path("b*");
  EXPECT_FALSE(sees_files(data));
}

}  // namespace
}  // namespace hemiola
