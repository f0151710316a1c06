#include "hemiola/transfer/state_machine.h"

#include <gtest/gtest.h>

namespace hemiola {
namespace {

constexpr NodeId kServer{0}, kOther{1}, kSelf{2};

class FileStateMachineTest : public testing::Test {
 protected:
  void on(Event event) {
    out_.clear();
    state_machine_.on(event, Instant{}, out_);
  }
  void receive(NodeId from, Kind kind, Bytes body) {
    on(MessageArrived{{from, NodeId{2}, Generation{1}, kind, std::move(body)}});
  }
  static Bytes request(uint64_t id) {
    return FileRequest{FileRequest::Kind::read, "a", 0, 9, {}}.encode(id);
  }

  FileStateMachine state_machine_{kSelf, 40};
  Outbox out_;
};

TEST_F(FileStateMachineTest, A_request_without_an_answer_is_sent_again_over_the_next_link) {
  AskFile ask;
  ask.to = kServer;
  on(CallPosted{&ask});
  ASSERT_EQ(out_.sends.size(), 1u);
  on(PeerLost{kServer, "reset"});
  on(PeerUp{kServer, true});
  ASSERT_EQ(out_.sends.size(), 1u);
  for (const bool first : {true, false}) {
    receive(kServer, Kind::give_file, FileAnswer{"", 7, Bytes::copy_of("abc")}.encode(41));
    EXPECT_EQ(out_.completions.size(), first ? 1u : 0u);
  }
  EXPECT_EQ(ask.answer.file_size, 7u);
  EXPECT_EQ(ask.answer.bytes.size(), 3u);
  on(PeerUp{kServer, true});
  EXPECT_TRUE(out_.sends.empty());
}

TEST_F(FileStateMachineTest, A_request_to_the_current_leader_follows_a_change_of_the_leader) {
  const auto sent_to = [&](NodeId node) {
    return out_.sends.size() == 1 && out_.sends[0].to == node;
  };
  AskFile ask;
  ask.to = kCurrentLeader;
  on(Notice{JoiningThrough{kOther}});
  on(PeerUp{kOther, true});
  on(CallPosted{&ask});
  on(PeerUp{kServer, true});
  EXPECT_TRUE(sent_to(kOther)) << "a further link does not attract the request";
  on(Notice{JoiningThrough{kServer}});
  EXPECT_TRUE(sent_to(kServer)) << "the link to a frozen leader does not break";
  on(Notice{MembershipChanged{
      {Generation{1}, {{kOther, "", 1, WorkerId{0}}, {kSelf, "", 1, WorkerId{1}}}}}});
  EXPECT_TRUE(sent_to(kOther));
}

TEST_F(FileStateMachineTest, A_request_to_the_current_leader_fails_when_no_other_node_is_left) {
  AskFile before, after;
  before.to = after.to = kCurrentLeader;
  on(CallPosted{&before});
  on(Notice{MembershipChanged{{Generation{2}, {{kSelf, "", 1, WorkerId{0}}}}}});
  EXPECT_FALSE(before.error.empty());
  on(CallPosted{&after});
  EXPECT_FALSE(after.error.empty());
}

TEST_F(FileStateMachineTest, A_request_to_a_node_that_leaves_the_job_fails) {
  AskFile ask;
  ask.to = kServer;
  on(CallPosted{&ask});
  on(Notice{MembershipChanged{{Generation{2}, {{kOther, "", 1, WorkerId{0}}}}}});
  ASSERT_EQ(out_.completions.size(), 1u);
  EXPECT_NE(ask.error.find("node 0 left the job"), std::string::npos);
}

TEST_F(FileStateMachineTest, An_impatient_request_fails_when_the_link_breaks) {
  AskFile ask;
  ask.to = kServer;
  ask.waits_for_reconnect = false;
  on(CallPosted{&ask});
  on(PeerLost{kOther, "reset"});
  EXPECT_TRUE(out_.completions.empty());
  on(PeerLost{kServer, "reset"});
  ASSERT_EQ(out_.completions.size(), 1u);
  EXPECT_EQ(ask.error, "node 0 does not answer");
}

TEST_F(FileStateMachineTest, An_impatient_request_times_out_only_during_a_membership_change) {
  AskFile before, after;
  before.to = after.to = kServer;
  before.waits_for_reconnect = after.waits_for_reconnect = false;
  on(CallPosted{&before});
  on(TimerFired{StateMachineId::files, 41});
  EXPECT_TRUE(out_.completions.empty());
  on(Notice{StopWorkers{}});
  ASSERT_EQ(out_.wakes.size(), 1u);
  on(CallPosted{&after});
  ASSERT_EQ(out_.wakes.size(), 1u);
  on(TimerFired{StateMachineId::files, 41});
  EXPECT_EQ(out_.completions, std::vector<Call*>{&before});
  on(TimerFired{StateMachineId::files, 42});
  EXPECT_EQ(out_.completions, std::vector<Call*>{&after});
}

TEST_F(FileStateMachineTest, An_upload_to_a_failed_leader_does_not_delay_a_membership_change) {
  AskFile sent;
  sent.to = kServer, sent.request.kind = FileRequest::Kind::write;
  on(CallPosted{&sent});
  on(PeerLost{kServer, "reset"});
  EXPECT_TRUE(out_.completions.empty());
  on(Notice{StopWorkers{}});
  EXPECT_EQ(out_.completions, std::vector<Call*>{&sent});
}

TEST_F(FileStateMachineTest, An_upload_to_a_leaving_node_fails_when_that_node_has_gone) {
  AskFile before, after;
  before.to = after.to = kServer;
  before.request.kind = after.request.kind = FileRequest::Kind::write;
  Membership membership{Generation{2}, {{kSelf, "", 1, WorkerId{0}}}};
  membership.leaving = {{kServer, "", 1, WorkerId{0}}};
  on(PeerUp{kServer, true});
  on(CallPosted{&before});
  on(Notice{MembershipChanged{membership}});
  EXPECT_TRUE(out_.completions.empty());
  on(PeerLost{kServer, "closed"});
  EXPECT_EQ(out_.completions, std::vector<Call*>{&before});
  on(CallPosted{&after});
  EXPECT_EQ(out_.completions, std::vector<Call*>{&after});
}

TEST_F(FileStateMachineTest, A_request_that_comes_twice_is_served_once) {
  receive(kOther, Kind::ask_file, request(5));
  receive(kOther, Kind::ask_file, request(5));
  NextFileRequest first, second;
  on(CallPosted{&first});
  EXPECT_EQ(out_.completions.size(), 1u);
  EXPECT_EQ(first.id, 5u);
  on(CallPosted{&second});
  EXPECT_TRUE(out_.completions.empty());
  AnswerFile answer;
  answer.to = kOther;
  answer.id = 5;
  on(CallPosted{&answer});
  ASSERT_EQ(out_.sends.size(), 1u);
  EXPECT_EQ(out_.sends[0].to, kOther);
}

TEST_F(FileStateMachineTest, A_server_thread_is_notified_when_a_client_leaves_the_job) {
  on(PeerUp{kOther});
  receive(kOther, Kind::ask_file, request(5));
  on(PeerLost{kOther, "reset"});
  NextFileRequest next;
  on(CallPosted{&next});
  EXPECT_TRUE(out_.completions.empty());  // the client may still reconnect and ask again
  on(Notice{MembershipChanged{{Generation{2}, {{kServer, "", 1, WorkerId{0}}}}}});
  ASSERT_EQ(out_.completions.size(), 1u);
  EXPECT_EQ(next.request.kind, FileRequest::Kind::client_left);
  EXPECT_EQ(next.from, kOther);
}

TEST_F(FileStateMachineTest, Unreadable_messages_are_dropped) {
  receive(kOther, Kind::ask_file, Bytes::copy_of("?"));
  EXPECT_EQ(out_.lines.size(), 1u);
  receive(kOther, Kind::give_file, Bytes::copy_of("?"));
  EXPECT_TRUE(out_.completions.empty());
}

}  // namespace
}  // namespace hemiola
