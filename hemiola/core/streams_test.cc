#include "hemiola/core/streams.h"

#include <gtest/gtest.h>

#include "hemiola/core/kinds_for_test.h"
#include "hemiola/core/random.h"

namespace hemiola {
namespace {

// The two ends of a pair of nodes.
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

TEST_F(StreamsTest, Every_message_is_taken_in_exactly_once_and_in_order) {
  const Bytes one = send(here_, kThere), two = send(here_, kThere), three = send(here_, kThere);
  EXPECT_TRUE(accept(there_, kHere, one));
  EXPECT_FALSE(accept(there_, kHere, one)) << "a repeat";
  EXPECT_FALSE(accept(there_, kHere, three)) << "from behind a gap";
  EXPECT_TRUE(accept(there_, kHere, two));
  EXPECT_TRUE(accept(there_, kHere, three));
  EXPECT_FALSE(accept(there_, kHere, two));
}

TEST_F(StreamsTest, A_message_is_kept_until_the_other_side_says_that_it_has_it) {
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

TEST_F(StreamsTest, After_a_lost_link_what_was_not_acknowledged_comes_again_in_its_order) {
  accept(there_, kHere, send(here_, kThere));
  accept(here_, kThere, send(there_, kHere));  // acknowledges the first
  const Bytes second = send(here_, kThere), third = send(here_, kThere);
  EXPECT_TRUE(accept(there_, kHere, second));  // the third is lost
  Outbox out;
  here_.resend_unacked(kThere, out);
  ASSERT_EQ(out.sends.size(), 3u);
  EXPECT_FALSE(accept(there_, kHere, out.sends[0].body)) << "it has come before";
  EXPECT_TRUE(accept(there_, kHere, out.sends[1].body));
  EXPECT_EQ(out.sends[2].kind, Kind::acked) << "and what has come from there is said";
  EXPECT_FALSE(accept(there_, kHere, out.sends[2].body, Kind::acked));
  EXPECT_EQ(there_.unacked(kHere).size(), 0u);
}

// The lost message may carry rows that lack our update. The update must therefore count as
// unacknowledged until that message arrives, although a later acknowledgement includes it.
TEST_F(StreamsTest, An_acknowledgement_from_behind_a_lost_message_is_not_believed) {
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

TEST_F(StreamsTest, A_repeat_says_what_was_so_when_it_was_written) {
  const Bytes early = send(there_, kHere);
  accept(there_, kHere, send(here_, kThere));
  const Bytes late = send(there_, kHere);
  EXPECT_TRUE(accept(here_, kThere, early));
  EXPECT_EQ(here_.unacked(kThere).size(), 1u);
  EXPECT_TRUE(accept(here_, kThere, late));
  EXPECT_EQ(here_.unacked(kThere).size(), 0u);
}

TEST_F(StreamsTest, Little_is_acknowledged_only_when_there_is_reason_to) {
  EXPECT_TRUE(acknowledge(there_, kHere).empty()) << "nothing has come";
  for (int i = 0; i < 15; ++i) accept(there_, kHere, send(here_, kThere));
  EXPECT_TRUE(acknowledge(there_, kHere, false).empty());
  accept(there_, kHere, send(here_, kThere));
  EXPECT_EQ(acknowledge(there_, kHere, false).size(), 1u) << "many messages";
  EXPECT_TRUE(acknowledge(there_, kHere).empty()) << "all was said";
  accept(there_, kHere, send(here_, kThere, size_t{256} << 10));
  EXPECT_EQ(acknowledge(there_, kHere, false).size(), 1u) << "many bytes";
  accept(there_, kHere, send(here_, kThere, size_t{256} << 10));
  send(there_, kHere);
  EXPECT_TRUE(acknowledge(there_, kHere, false).empty()) << "any message says it as well";
}

TEST_F(StreamsTest, Numbers_go_round_after_four_billion_messages) {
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

TEST_F(StreamsTest, What_cannot_be_is_not_taken_in) {
  send(here_, kThere);
  EXPECT_FALSE(accept(there_, kHere, Bytes::copy_of("short")));
  EXPECT_FALSE(accept(here_, kThere, Bytes::copy_of("short"), Kind::acked));
  Writer writer;
  writer.put(StreamHead{1, 7});  // acknowledges seven messages, but only one was sent
  const Bytes liar = std::move(writer).take();
  EXPECT_FALSE(accept(here_, kThere, liar));
  EXPECT_FALSE(accept(here_, kThere, liar, Kind::acked));
  EXPECT_EQ(here_.unacked(kThere).size(), 1u);
}

// Three nodes count aloud to each other over links that break and lose what is in flight. Each end
// hears of the new link at a time of its own, and may send over it before.
class Counting {
 public:
  enum class Defect { none, nothing_sent_again, all_admitted };

  Counting(uint64_t seed, Defect defect)
      : random_(seed),
        in_body_(seed % 2 == 0),
        defect_(defect),
        streams_(kNodes, Streams(kNodes, seed % 3 == 0 ? UINT32_MAX - 20 : 0)) {}

  // True: each node has heard each number once and in order, and the senders keep little.
  bool run() {
    for (int i = 0; i < 3000; ++i) {
      const auto a = static_cast<uint32_t>(random_.below(kNodes));
      const auto b = static_cast<uint32_t>(a + 1 + random_.below(kNodes - 1)) % kNodes;
      if (a != 0 && random_.chance(0.4)) say(a, b);  // node 0 only listens
      while (random_.chance(0.5)) deliver(a, b);
      if (random_.chance(0.02)) cut(a, b);
      if (random_.chance(0.2)) mend(a, b);
    }
    each_way([&](uint32_t a, uint32_t b) { mend(a, b); });
    for (int hop = 0; hop < 2; ++hop) {  // messages, then their acknowledgements
      each_way([&](uint32_t a, uint32_t b) {
        while (!ways_[a][b].flying.empty()) deliver(a, b);
      });
    }
    each_way([&](uint32_t a, uint32_t b) {
      right_ &= ways_[a][b].heard == ways_[a][b].said;
      right_ &= streams_[a].unacked(NodeId{b}).size() < 16;
    });
    return right_;
  }

 private:
  static constexpr uint32_t kNodes = 3;

  struct Way {
    std::deque<Envelope> flying;
    uint32_t said = 0, heard = 0;
    bool down = false;
    bool untold = false;  // the sender has not heard of the new link
  };

  template <class F>
  static void each_way(F&& f) {
    for (uint32_t a = 0; a < kNodes; ++a) {
      for (uint32_t i = 1; i < kNodes; ++i) f(a, (a + i) % kNodes);
    }
  }
  void carry(uint32_t from, const Outbox& out) {
    for (const Outbox::Send& s : out.sends) {
      Way& way = ways_[from][s.to.value];
      if (!way.down) way.flying.push_back({NodeId{from}, s.to, {}, s.kind, s.body, s.stream});
    }
  }
  void say(uint32_t a, uint32_t b) {
    Outbox out;
    Writer body;
    body.put(StreamHead{}).put(++ways_[a][b].said);
    if (in_body_) {
      streams_[a].send(NodeId{b}, Kind::mix, std::move(body), out);
    } else {
      out.send(NodeId{b}, Kind::mix, std::move(body).take());
      streams_[a].send_all(NodeId{a}, 0, out);
    }
    carry(a, out);
  }
  void deliver(uint32_t a, uint32_t b) {
    Way& way = ways_[a][b];
    if (way.flying.empty()) return;
    const Envelope message = way.flying.front();
    way.flying.pop_front();
    Outbox out;
    const bool next =
        in_body_ ? streams_[b].accept(message) : streams_[b].admit(MessageArrived{message}, out);
    if (!next && (defect_ != Defect::all_admitted || message.kind != Kind::mix)) return;
    Reader reader(message.body);
    reader.get<StreamHead>();
    right_ &= reader.get<uint32_t>() == ++way.heard;
    streams_[b].acknowledge(NodeId{a}, false, out);
    carry(b, out);
  }
  void cut(uint32_t a, uint32_t b) {
    for (Way* way : {&ways_[a][b], &ways_[b][a]}) {
      way->flying.resize(random_.below(way->flying.size() + 1));
      way->down = way->untold = true;
    }
  }
  void mend(uint32_t a, uint32_t b) {
    ways_[a][b].down = ways_[b][a].down = false;
    if (!std::exchange(ways_[a][b].untold, false)) return;
    Outbox out;
    streams_[a].admit(PeerUp{NodeId{b}, defect_ != Defect::nothing_sent_again}, out);
    carry(a, out);
  }

  Random random_;
  const bool in_body_;  // where the head travels
  const Defect defect_;
  std::vector<Streams> streams_;
  Way ways_[kNodes][kNodes];
  bool right_ = true;
};

TEST_F(StreamsTest, Whenever_links_are_lost_all_comes_once_and_in_order_and_little_is_kept) {
  for (uint64_t seed = 1; seed <= 500; ++seed) {
    ASSERT_TRUE(Counting(seed, Counting::Defect::none).run()) << "seed " << seed;
  }
}

TEST_F(StreamsTest, A_node_that_sends_nothing_again_or_admits_everything_is_caught) {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    EXPECT_FALSE(Counting(seed, Counting::Defect::nothing_sent_again).run()) << seed;
    EXPECT_FALSE(Counting(seed, Counting::Defect::all_admitted).run()) << seed;
  }
}

TEST_F(StreamsTest, A_body_is_kept_without_a_copy_and_not_at_all_for_this_node) {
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
