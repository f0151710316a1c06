#include "hemiola/core/streams.h"

#include <gtest/gtest.h>

#include "hemiola/core/kinds_for_test.h"
#include "hemiola/core/random.h"

namespace hemiola {
namespace {

class StreamsTest : public testing::Test {
 protected:
  static constexpr NodeId kHere{0}, kThere{1};

  Bytes send(Streams& from, NodeId to, size_t bytes = 4) {
    Writer writer;
    writer.put(StreamHead{});
    writer.skip(bytes);
    Outbox out;
    from.send(to, kToyUpdate, std::move(writer), out);
    EXPECT_EQ(out.sends.size(), 1u);
    EXPECT_EQ(out.sends[0].to, to);
    return out.sends[0].body;
  }
  bool accept(Streams& at, NodeId from, const Bytes& body, Kind kind = kToyUpdate) {
    return at.accept({from, NodeId{1 - from.value}, Generation{1}, kind, body});
  }
  std::vector<Outbox::Send> acknowledge(Streams& at, NodeId to, bool now = true) {
    Outbox out;
    at.acknowledge(to, now, out);
    return out.sends;
  }

  Streams here_{2}, there_{2};
};

TEST_F(StreamsTest, Every_message_is_accepted_exactly_once_and_in_order) {
  const Bytes one = send(here_, kThere), two = send(here_, kThere), three = send(here_, kThere);
  EXPECT_TRUE(accept(there_, kHere, one));
  EXPECT_FALSE(accept(there_, kHere, one)) << "a duplicate";
  EXPECT_FALSE(accept(there_, kHere, three)) << "a message after a gap";
  EXPECT_TRUE(accept(there_, kHere, two));
  EXPECT_TRUE(accept(there_, kHere, three));
  EXPECT_FALSE(accept(there_, kHere, two));
}

TEST_F(StreamsTest, A_message_is_kept_until_the_peer_acknowledges_it) {
  accept(there_, kHere, send(here_, kThere, 100));
  const Bytes second = send(here_, kThere, 50);
  EXPECT_EQ(here_.unacked_bytes(kThere), 150 + 2 * sizeof(StreamHead));
  EXPECT_FALSE(here_.has(kThere, 1));
  EXPECT_TRUE(accept(here_, kThere, send(there_, kHere)));
  EXPECT_TRUE(here_.has(kThere, 1));
  EXPECT_FALSE(here_.has(kThere, 2));
  EXPECT_EQ(here_.unacked_bytes(kThere), 50 + sizeof(StreamHead));
  ASSERT_EQ(here_.unacked(kThere).size(), 1u);
  EXPECT_EQ(here_.unacked(kThere).front().number, 2u);
  EXPECT_EQ(here_.unacked(kThere).front().body.size(), second.size());
}

TEST_F(StreamsTest, After_a_lost_link_unacknowledged_messages_are_resent_in_order) {
  accept(there_, kHere, send(here_, kThere));
  accept(here_, kThere, send(there_, kHere));  // acknowledges the first
  const Bytes second = send(here_, kThere), third = send(here_, kThere);
  EXPECT_TRUE(accept(there_, kHere, second));  // the third is lost
  Outbox out;
  here_.resend_unacked(kThere, out);
  ASSERT_EQ(out.sends.size(), 3u);
  EXPECT_FALSE(accept(there_, kHere, out.sends[0].body)) << "a duplicate";
  EXPECT_TRUE(accept(there_, kHere, out.sends[1].body));
  EXPECT_EQ(out.sends[2].kind, Kind::acked) << "an acknowledgement follows the resent messages";
  EXPECT_FALSE(accept(there_, kHere, out.sends[2].body, Kind::acked));
  EXPECT_EQ(there_.unacked(kHere).size(), 0u);
}

// The lost message may carry rows that lack our update. The update must therefore count as
// unacknowledged until that message arrives, although a later acknowledgement includes it.
TEST_F(StreamsTest, An_acknowledgement_that_follows_a_lost_message_is_ignored) {
  accept(there_, kHere, send(here_, kThere));
  const Bytes lost = send(there_, kHere);
  accept(there_, kHere, send(here_, kThere));
  const auto acks = acknowledge(there_, kHere);
  ASSERT_EQ(acks.size(), 1u);
  EXPECT_FALSE(accept(here_, kThere, acks[0].body, Kind::acked));
  EXPECT_EQ(here_.unacked(kThere).size(), 2u);
  EXPECT_TRUE(accept(here_, kThere, lost));
  EXPECT_EQ(here_.unacked(kThere).size(), 1u);
  EXPECT_FALSE(accept(here_, kThere, acks[0].body, Kind::acked));
  EXPECT_EQ(here_.unacked(kThere).size(), 0u);
}

TEST_F(StreamsTest, A_message_acknowledges_only_what_had_arrived_when_it_was_written) {
  const Bytes early = send(there_, kHere);
  accept(there_, kHere, send(here_, kThere));
  const Bytes late = send(there_, kHere);
  EXPECT_TRUE(accept(here_, kThere, early));
  EXPECT_EQ(here_.unacked(kThere).size(), 1u);
  EXPECT_TRUE(accept(here_, kThere, late));
  EXPECT_EQ(here_.unacked(kThere).size(), 0u);
}

TEST_F(StreamsTest, A_bare_acknowledgement_waits_until_enough_messages_or_bytes_have_arrived) {
  EXPECT_TRUE(acknowledge(there_, kHere).empty()) << "nothing has arrived";
  for (int i = 0; i < 15; ++i) accept(there_, kHere, send(here_, kThere));
  EXPECT_TRUE(acknowledge(there_, kHere, false).empty());
  accept(there_, kHere, send(here_, kThere));
  EXPECT_EQ(acknowledge(there_, kHere, false).size(), 1u) << "many messages";
  EXPECT_TRUE(acknowledge(there_, kHere).empty()) << "everything is acknowledged already";
  accept(there_, kHere, send(here_, kThere, size_t{256} << 10));
  EXPECT_EQ(acknowledge(there_, kHere, false).size(), 1u) << "many bytes";
  accept(there_, kHere, send(here_, kThere, size_t{256} << 10));
  send(there_, kHere);
  EXPECT_TRUE(acknowledge(there_, kHere, false).empty()) << "an ordinary message acknowledges too";
}

TEST_F(StreamsTest, Message_numbers_wrap_around_after_32_bits) {
  here_ = Streams(2, UINT32_MAX - 2);
  there_ = Streams(2, UINT32_MAX - 2);
  std::vector<Bytes> sent;
  for (int i = 0; i < 6; ++i) sent.push_back(send(here_, kThere));
  for (const Bytes& body : sent) EXPECT_TRUE(accept(there_, kHere, body));
  for (const Bytes& body : sent) EXPECT_FALSE(accept(there_, kHere, body));
  EXPECT_EQ(here_.unacked(kThere).size(), 6u);
  EXPECT_TRUE(accept(here_, kThere, send(there_, kHere)));
  EXPECT_EQ(here_.unacked(kThere).size(), 0u);
  EXPECT_TRUE(here_.has(kThere, UINT32_MAX));
  EXPECT_TRUE(here_.has(kThere, 3));
  EXPECT_FALSE(here_.has(kThere, 4));
  send(here_, kThere);
  Outbox out;
  here_.resend_unacked(kThere, out);
  EXPECT_EQ(out.sends.size(), 2u);
}

TEST_F(StreamsTest, Truncated_messages_and_acknowledgements_of_unsent_messages_are_rejected) {
  send(here_, kThere);
  EXPECT_FALSE(accept(there_, kHere, Bytes::copy_of("short")));
  EXPECT_FALSE(accept(here_, kThere, Bytes::copy_of("short"), Kind::acked));
  Writer writer;
  writer.put(StreamHead{1, 7});  // acknowledges seven messages, but only one was sent
  const Bytes invalid_ack = std::move(writer).take();
  EXPECT_FALSE(accept(here_, kThere, invalid_ack));
  EXPECT_FALSE(accept(here_, kThere, invalid_ack, Kind::acked));
  EXPECT_EQ(here_.unacked(kThere).size(), 1u);
}

// Three nodes send each other the numbers 1, 2, 3, ... over links that break and lose messages in
// flight. The two ends learn of a restored link at different times, and may use it before they do.
class CountingSimulation {
 public:
  enum class Defect { none, never_resends, admits_everything };

  CountingSimulation(uint64_t seed, Defect defect)
      : random_(seed),
        head_in_body_(seed % 2 == 0),
        defect_(defect),
        streams_(kNodes, Streams(kNodes, seed % 3 == 0 ? UINT32_MAX - 20 : 0)) {}

  // Returns true if each node has received each number once and in order, and the senders are left
  // with few unacknowledged messages.
  bool run() {
    for (int i = 0; i < 3000; ++i) {
      const auto a = static_cast<uint32_t>(random_.below(kNodes));
      const auto b = static_cast<uint32_t>(a + 1 + random_.below(kNodes - 1)) % kNodes;
      if (a != 0 && random_.chance(0.4)) send_next_number(a, b);  // node 0 only receives
      while (random_.chance(0.5)) deliver(a, b);
      if (random_.chance(0.02)) cut(a, b);
      if (random_.chance(0.2)) reconnect(a, b);
    }
    for_each_direction([&](uint32_t a, uint32_t b) { reconnect(a, b); });
    for (int hop = 0; hop < 2; ++hop) {  // messages, then their acknowledgements
      for_each_direction([&](uint32_t a, uint32_t b) {
        while (!directions_[a][b].in_flight.empty()) deliver(a, b);
      });
    }
    for_each_direction([&](uint32_t a, uint32_t b) {
      correct_ &= directions_[a][b].received == directions_[a][b].sent;
      correct_ &= streams_[a].unacked(NodeId{b}).size() < 16;
    });
    return correct_;
  }

 private:
  static constexpr uint32_t kNodes = 3;

  struct Direction {
    std::deque<Envelope> in_flight;
    uint32_t sent = 0, received = 0;
    bool down = false;
    bool peer_up_pending = false;  // the sender has not been told that the link is restored
  };

  template <class F>
  static void for_each_direction(F&& f) {
    for (uint32_t a = 0; a < kNodes; ++a) {
      for (uint32_t i = 1; i < kNodes; ++i) f(a, (a + i) % kNodes);
    }
  }
  void transmit(uint32_t from, const Outbox& out) {
    for (const Outbox::Send& s : out.sends) {
      Direction& direction = directions_[from][s.to.value];
      if (!direction.down)
        direction.in_flight.push_back({NodeId{from}, s.to, {}, s.kind, s.body, s.stream});
    }
  }
  void send_next_number(uint32_t a, uint32_t b) {
    Outbox out;
    Writer body;
    body.put(StreamHead{}).put(++directions_[a][b].sent);
    if (head_in_body_) {
      streams_[a].send(NodeId{b}, Kind::mix, std::move(body), out);
    } else {
      out.send(NodeId{b}, Kind::mix, std::move(body).take());
      streams_[a].send_all(NodeId{a}, 0, out);
    }
    transmit(a, out);
  }
  void deliver(uint32_t a, uint32_t b) {
    Direction& direction = directions_[a][b];
    if (direction.in_flight.empty()) return;
    const Envelope message = direction.in_flight.front();
    direction.in_flight.pop_front();
    Outbox out;
    const bool next = head_in_body_ ? streams_[b].accept(message)
                                    : streams_[b].admit(MessageArrived{message}, out);
    if (!next && (defect_ != Defect::admits_everything || message.kind != Kind::mix)) return;
    Reader reader(message.body);
    reader.get<StreamHead>();
    correct_ &= reader.get<uint32_t>() == ++direction.received;
    streams_[b].acknowledge(NodeId{a}, false, out);
    transmit(b, out);
  }
  void cut(uint32_t a, uint32_t b) {
    for (Direction* direction : {&directions_[a][b], &directions_[b][a]}) {
      direction->in_flight.resize(random_.below(direction->in_flight.size() + 1));
      direction->down = direction->peer_up_pending = true;
    }
  }
  void reconnect(uint32_t a, uint32_t b) {
    directions_[a][b].down = directions_[b][a].down = false;
    if (!std::exchange(directions_[a][b].peer_up_pending, false)) return;
    Outbox out;
    streams_[a].admit(PeerUp{NodeId{b}, defect_ != Defect::never_resends}, out);
    transmit(a, out);
  }

  Random random_;
  const bool head_in_body_;  // otherwise the StreamHead travels in the envelope
  const Defect defect_;
  std::vector<Streams> streams_;
  Direction directions_[kNodes][kNodes];
  bool correct_ = true;
};

TEST_F(StreamsTest, Messages_arrive_once_and_in_order_and_few_are_kept_when_links_break_at_random) {
  for (uint64_t seed = 1; seed <= 500; ++seed) {
    ASSERT_TRUE(CountingSimulation(seed, CountingSimulation::Defect::none).run())
        << "seed " << seed;
  }
}

TEST_F(StreamsTest, Control_a_node_that_never_resends_or_admits_everything_is_caught) {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    EXPECT_FALSE(CountingSimulation(seed, CountingSimulation::Defect::never_resends).run()) << seed;
    EXPECT_FALSE(CountingSimulation(seed, CountingSimulation::Defect::admits_everything).run())
        << seed;
  }
}

TEST_F(StreamsTest, Send_all_keeps_a_body_without_copying_it_and_skips_messages_to_this_node) {
  const Bytes body = Bytes::copy_of("a mean");
  Outbox out;
  out.send(kThere, Kind::chunk_mean, body);
  out.send(kHere, Kind::chunk_mean, body);
  here_.send_all(kHere, 0, out);
  EXPECT_EQ(out.sends[0].body.data(), body.data());
  EXPECT_EQ(here_.unacked(kThere).at(0).body.data(), body.data());
  EXPECT_TRUE(here_.unacked(kHere).empty());
}

}  // namespace
}  // namespace hemiola
