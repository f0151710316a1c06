#include "hemiola/agent/membership_server.h"

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include "hemiola/control/membership_store.h"
#include "hemiola/unstable/io/temp_folder.h"

namespace hemiola::fleet {
namespace {

class MembershipServerTest : public testing::Test {
 protected:
  void start_client() {
    generation_ = -1;
    client_.emplace(path_).start([this](const Event& event) {
      const auto* stored = std::get_if<MembershipStored>(&event);
      if (stored) generation_ = static_cast<int>(stored->membership.generation.value);
      if (!stored) ++losses_;
    });
  }

  // The server accepts every proposal.
  void serve_until(int generation) {
    for (std::optional<Membership> proposed; generation_ != generation; std::this_thread::yield()) {
      server_->serve([&](const MembershipFrame& p) { proposed = p.membership; });
      if (proposed) server_->publish(*proposed);
    }
  }

  const test::TempFolder folder_;
  const std::string path_ = folder_.path("store");
  std::atomic<int> generation_ = -1, losses_ = 0;
  std::optional<MembershipServer> server_;
  std::optional<MembershipStore> client_;
};

TEST_F(MembershipServerTest, An_outage_is_reported_once_and_proposals_arrive_after_it) {
  start_client();
  while (losses_ == 0) ::usleep(1000);
  server_.emplace(path_);
  serve_until(0);
  client_->propose({Generation{0}, {Generation{1}, {{NodeId{1}, "x", 1, WorkerId{0}, 5}}}});
  serve_until(1);
  EXPECT_EQ(losses_, 1);
}

TEST_F(MembershipServerTest, A_restored_route_is_reported_with_the_same_membership) {
  server_.emplace(path_);
  start_client();
  serve_until(0);
  generation_ = -1;
  server_->set_restored_routes(1);
  serve_until(0);
  EXPECT_EQ(client_->restored_routes(), 1u);
}

// The client's thread has just handled a message, and is about to wait again. If it missed the
// request to end at that moment, this test would hang.
TEST_F(MembershipServerTest, A_client_ends_even_right_after_a_message) {
  server_.emplace(path_);
  for (int i = 0; i < 2000; ++i) {
    start_client();
    serve_until(0);
    client_.reset();
  }
}

TEST(MembershipFrameReader, A_frame_that_was_sent_just_before_the_other_end_closed_is_read) {
  int ends[2];
  ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
  const Membership membership{Generation{1}, {{NodeId{0}, "unix:a", 1, {}, 10}}};
  ASSERT_TRUE(send_membership_frame(ends[0], {Generation{0}, membership}));
  ::close(ends[0]);
  int frames = 0;
  EXPECT_FALSE(MembershipFrameReader().read_from(ends[1], [&](const auto&) { ++frames; }));
  EXPECT_EQ(frames, 1);
  ::close(ends[1]);
}

}  // namespace
}  // namespace hemiola::fleet
