#include "hemiola/table/frames.h"

#include <gtest/gtest.h>

namespace hemiola::table {
namespace {

Envelope from_node_0(Bytes body) {
  return {NodeId{0}, NodeId{1}, {}, Kind::table_frame, std::move(body)};
}

TEST(Frames, The_sections_of_one_event_share_a_message_and_arrive_once_and_in_order) {
  Frames sender(Place{NodeId{0}, 2}), receiver(Place{NodeId{1}, 2});
  Outbox out;
  sender.begin_event(out);
  sender.open(NodeId{1}, Section::round, TableId{3}).put(Clock{7});
  sender.open(NodeId{0}, Section::ping);
  sender.open(NodeId{1}, Section::credit);
  EXPECT_TRUE(sender.receive_own());
  sender.flush();
  ASSERT_EQ(out.sends.size(), 1u);
  for (int time = 0; time < 2; ++time)
    EXPECT_TRUE(receiver.receive(from_node_0(out.sends[0].body)));
  ASSERT_EQ(receiver.received().size(), 2u);
  EXPECT_EQ(receiver.received()[0].table, TableId{3});
  EXPECT_EQ(Reader(receiver.received()[0].body).get<Clock>(), Clock{7});
  EXPECT_EQ(receiver.received()[1].kind, Section::credit);
}

TEST(Frames, A_truncated_frame_is_reported) {
  Frames sender(Place{NodeId{0}, 2}), receiver(Place{NodeId{1}, 2});
  Outbox out;
  sender.begin_event(out);
  sender.open(NodeId{1}, Section::round).put(Clock{7});
  sender.flush();
  const Bytes& whole = out.sends[0].body;
  EXPECT_FALSE(receiver.receive(from_node_0(whole.slice(0, whole.size() - 1))));
  EXPECT_TRUE(receiver.received().empty());
}

}  // namespace
}  // namespace hemiola::table
