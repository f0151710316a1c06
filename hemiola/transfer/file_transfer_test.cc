#include "hemiola/transfer/file_transfer.h"

#include <gtest/gtest.h>

#include "hemiola/unstable/io/temp_folder.h"

namespace hemiola {
namespace {

using RequestKind = FileRequest::Kind;

constexpr NodeId kOne{1}, kTwo{2};

class FileServerTest : public testing::Test {
 protected:
  // Returns the server's error message, which is empty on success.
  std::string send_request(NodeId from, RequestKind kind, uint64_t offset = 0,
                           const std::string& text = "") {
    return server_.answer(from, {kind, "new", offset, 0, Bytes::copy_of(text)}).error;
  }

  test::TempFolder folder_;
  FileServer server_{{}, {}, files_in(folder_.path(""))};
};

TEST_F(FileServerTest, Upload_requests_are_idempotent) {
  for (int i = 0; i < 2; ++i) EXPECT_EQ(send_request(kOne, RequestKind::create), "");
  for (int i = 0; i < 2; ++i) EXPECT_EQ(send_request(kOne, RequestKind::write, 0, "ab"), "");
  for (int i = 0; i < 2; ++i) EXPECT_EQ(send_request(kOne, RequestKind::write, 2, "c"), "");
  EXPECT_FALSE(folder_.has("new"));
  for (int i = 0; i < 2; ++i) EXPECT_EQ(send_request(kOne, RequestKind::commit), "");
  EXPECT_EQ(folder_.read("new"), "abc");
}

TEST_F(FileServerTest, A_server_without_an_upload_folder_refuses_uploads) {
  FileServer other({}, files_in(folder_.path("")));
  EXPECT_NE(other.answer(kOne, {RequestKind::create, "new", 0, 0, {}}).error, "");
}

TEST_F(FileServerTest, A_file_with_a_gap_is_refused_and_leaves_nothing) {
  send_request(kOne, RequestKind::create);
  EXPECT_NE(send_request(kOne, RequestKind::write, 2, "c"), "");
  EXPECT_NE(send_request(kOne, RequestKind::commit), "");
  EXPECT_TRUE(names_in(folder_.path("")).empty());
}

TEST_F(FileServerTest, The_uncommitted_files_of_a_node_are_removed_when_it_leaves) {
  for (const NodeId node : {kOne, kTwo}) send_request(node, RequestKind::create);
  EXPECT_EQ(names_in(folder_.path("")).size(), 2u);
  send_request(kTwo, RequestKind::client_left);
  EXPECT_EQ(names_in(folder_.path("")).size(), 1u);
  EXPECT_EQ(send_request(kOne, RequestKind::commit), "");
  EXPECT_TRUE(folder_.has("new"));
}

}  // namespace
}  // namespace hemiola
