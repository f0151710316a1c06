#include "hemiola/record/message_tracer.h"

#include <gtest/gtest.h>

namespace hemiola::record {
namespace {

// A node whose own clock is `ahead_ms` ahead of the shared time, in which the tests count.
struct TracedNode {
  TracedNode(uint32_t node, int64_t ahead) : id(node), ahead_ms(ahead) {
    clock.on_answer(local(0), Instant{}, local(0));
  }
  Instant local(int64_t ms) const { return {milliseconds(ms + ahead_ms).ns}; }

  // Handles an event by sending a message of `bytes` and completing `call`.
  Event handle(const Event& event, int64_t ms, size_t bytes = 0) {
    now = local(ms);
    tracer.before_event(event, now);
    Outbox::Send send{.kind = kind, .body = MutableBytes(bytes).freeze()};
    Call* const completed = &call;
    tracer.after_event({&send, 1}, {&completed, 1});
    return MessageArrived{{.from = id, .kind = kind, .body = send.body, .trace = send.trace}};
  }
  Event post(int64_t ms, size_t bytes = 0) { return handle(CallPosted{&call}, ms, bytes); }

  const NodeId id;
  const int64_t ahead_ms;
  Kind kind = Kind::heartbeat;  // of its messages
  SharedClock clock;
  Instant now;
  MessageTracer tracer{id, clock, [this] { return now; }};
  Call call{StateMachineId::cluster};
};

TEST(MessageTracer, A_cause_is_passed_on_between_nodes_with_different_clocks) {
  TracedNode late(1, 9'000'000), leader(0, 0), waiting(2, 77);
  waiting.handle(leader.handle(late.post(500), 510), 530);
  EXPECT_EQ(waiting.call.cause->node, NodeId{1});
  EXPECT_EQ(waiting.call.cause->time, waiting.local(500));
  waiting.handle(leader.handle(TimerFired{}, 600), 610);
  EXPECT_FALSE(waiting.call.cause);
}

TEST(MessageTracer, A_node_that_was_suspended_is_the_cause) {
  TracedNode requester(0, 0), owner(1, 5);
  owner.tracer.expect_timer(owner.local(120));
  requester.handle(owner.handle(requester.post(100), 900), 901);
  EXPECT_EQ(requester.call.cause->node, NodeId{1});
  EXPECT_EQ(requester.call.cause->time, requester.local(900));
  EXPECT_EQ(owner.tracer.take_suspensions().size(), 1u);
}

TEST(MessageTracer, The_rate_of_a_link_leaves_out_latency_and_queueing) {
  TracedNode sender(1, 40), receiver(0, 0);
  receiver.handle(sender.post(1), 21);
  constexpr size_t kBody = 10'000 - kFrameHeaderBytes;  // such a frame takes 10 ms to transfer
  for (int i = 1; i <= 5; ++i) receiver.handle(sender.post(100, kBody), 120 + 10 * i);
  ProcessRecord process;
  receiver.tracer.describe_links(process);
  const Peer& link = process.peers.at(1);
  EXPECT_NEAR(link.latency, 0.02, 1e-9);
  EXPECT_NEAR(link.transfer_bytes / link.transfer_seconds, 1e6, 1);
}

TEST(MessageTracer, Probes_of_a_link_do_not_count_as_the_traffic_of_training) {
  TracedNode sender(1, 0), receiver(0, 0);
  for (const Kind kind : {Kind::probe, Kind::probe_echo, Kind::heartbeat}) {
    sender.kind = kind;
    receiver.handle(sender.post(1, 1000 - kFrameHeaderBytes), 2);
  }
  ProcessRecord process;
  receiver.tracer.describe_links(process);
  EXPECT_EQ(process.peers.at(1).bytes_received, 1000);
  EXPECT_EQ(sender.tracer.take_sent().bytes_sent, 1000);
}

TEST(SharedClock, A_slow_exchange_does_not_replace_a_fast_one) {
  SharedClock clock;
  clock.on_answer(Instant{1000}, Instant{5'001'100}, Instant{1200});
  clock.on_answer(Instant{2000}, Instant{5'002'100}, Instant{900'000});
  EXPECT_EQ(clock.shared(Instant{}), Instant{5'000'000});
  clock.lead();
  EXPECT_EQ(clock.shared(Instant{}), Instant{5'000'000});
}

}  // namespace
}  // namespace hemiola::record
