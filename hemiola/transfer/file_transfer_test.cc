#include "hemiola/transfer/file_transfer.h"

#include <gtest/gtest.h>

#include "hemiola/io/temp_folder.h"

namespace hemiola {
namespace {

using What = FileRequest::What;

constexpr NodeId kOne{1}, kTwo{2};

class FileServerTest : public testing::Test {
 protected:
  std::string said(NodeId from, What what, uint64_t offset = 0, const std::string& text = "") {
    return server_.answer(from, {what, "new", offset, 0, Bytes::copy_of(text)}).error;
  }

  test::TempFolder folder_;
  FileServer server_{{}, {}, files_in(folder_.path(""))};
};

TEST_F(FileServerTest, Each_request_may_come_twice) {
  for (int i = 0; i < 2; ++i) EXPECT_EQ(said(kOne, What::create), "");
  for (int i = 0; i < 2; ++i) EXPECT_EQ(said(kOne, What::write, 0, "ab"), "");
  for (int i = 0; i < 2; ++i) EXPECT_EQ(said(kOne, What::write, 2, "c"), "");
  EXPECT_FALSE(folder_.has("new"));
  for (int i = 0; i < 2; ++i) EXPECT_EQ(said(kOne, What::commit), "");
  EXPECT_EQ(folder_.read("new"), "abc");
}

TEST_F(FileServerTest, Without_a_place_for_them_files_are_refused) {
  FileServer other({}, files_in(folder_.path("")));
  EXPECT_NE(other.answer(kOne, {What::create, "new", 0, 0, {}}).error, "");
}

TEST_F(FileServerTest, A_file_with_a_gap_is_refused_and_leaves_nothing) {
  said(kOne, What::create);
  EXPECT_NE(said(kOne, What::write, 2, "c"), "");
  EXPECT_NE(said(kOne, What::commit), "");
  EXPECT_TRUE(names_in(folder_.path("")).empty());
}

TEST_F(FileServerTest, What_a_node_has_not_committed_goes_with_it) {
  for (const NodeId node : {kOne, kTwo}) said(node, What::create);
  EXPECT_EQ(names_in(folder_.path("")).size(), 2u);
  said(kTwo, What::gone);
  EXPECT_EQ(names_in(folder_.path("")).size(), 1u);
  EXPECT_EQ(said(kOne, What::commit), "");
  EXPECT_TRUE(folder_.has("new"));
}

}  // namespace
}  // namespace hemiola
