#include "hemiola/launch/remote_link.h"

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include "hemiola/net/socket.h"

namespace hemiola {
namespace {

class RemoteLinkTest : public testing::Test {
 protected:
  RemoteLinkTest() {
    int ends[2];
    EXPECT_EQ(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
    supervisor_end_ = net::Fd(ends[0]);
    wrapper_end_ = net::Fd(ends[1]);
    supervisor_.emplace(RemoteLink::End::supervisor, supervisor_end_.get(), supervisor_end_.get());
  }

  void receive_all() {
    while (supervisor_->readable()) {
      for (const LinkFrame& frame : supervisor_->receive()) {
        if (frame.kind == LinkFrame::Kind::output) output_ += frame.payload;
        if (const auto proposal = proposal_of(frame)) proposals_.push_back(*proposal);
      }
    }
  }

  net::Fd supervisor_end_, wrapper_end_;
  std::optional<RemoteLink> supervisor_;
  std::string output_;
  std::vector<Outbox::Proposal> proposals_;
};

TEST_F(RemoteLinkTest, Text_of_a_login_script_is_output_even_if_bytes_arrive_one_by_one) {
  int ends[2];
  ASSERT_EQ(::pipe(ends), 0);
  const net::Fd recorded(ends[0]);
  {
    const net::Fd recorder(ends[1]);
    WriteQueue(recorder.get()).write("Welcome \x01h\n");
    RemoteLink wrapper(RemoteLink::End::wrapper, -1, recorder.get());
    wrapper.send({LinkFrame::Kind::output, "epoch 1\n"});
    wrapper.send(proposal_frame({Generation{4}, {.generation = Generation{5}}}));
  }
  for (char byte = 0; ::read(recorded.get(), &byte, 1) == 1; receive_all()) {
    ASSERT_EQ(::write(wrapper_end_.get(), &byte, 1), 1);
  }
  EXPECT_EQ(output_, "Welcome \x01h\nepoch 1\n");
  ASSERT_EQ(proposals_.size(), 1u);
  EXPECT_EQ(proposals_[0].after, Generation{4});
  EXPECT_EQ(proposals_[0].membership.generation, Generation{5});
}

TEST_F(RemoteLinkTest, Sending_to_an_end_that_does_not_read_neither_blocks_nor_loses_anything) {
  RemoteLink wrapper(RemoteLink::End::wrapper, wrapper_end_.get(), wrapper_end_.get());
  const std::string large_text(4 << 20, 'x');
  wrapper.send({LinkFrame::Kind::output, large_text});
  EXPECT_TRUE(wrapper.outgoing().full());
  while (wrapper.outgoing().waiting_fd() >= 0) {
    receive_all();
    wrapper.keep_alive();
  }
  wrapper_end_.reset();
  receive_all();
  EXPECT_TRUE(output_ == large_text);
  EXPECT_TRUE(supervisor_->closed());
}

}  // namespace
}  // namespace hemiola
