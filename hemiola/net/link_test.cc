#include "hemiola/net/link.h"

#include <gtest/gtest.h>
#include <poll.h>
#include <sys/socket.h>

#include "hemiola/core/kinds_for_test.h"
#include "hemiola/net/socket.h"

namespace hemiola::net {
namespace {

struct LinkPair {
  explicit LinkPair(bool encrypted, bool tcp = false) {
    tcp ? connect_tcp() : connect_pair();
    for (int i = 0; i < 2; ++i) {
      auto tls = encrypted ? std::make_unique<TlsSession>(i == 0, SessionKey{}) : nullptr;
      const NodeId self{static_cast<uint32_t>(i)}, peer{static_cast<uint32_t>(1 - i)};
      links[i] = std::make_unique<Link>(ends[i].get(), self, peer, 10 << 20, std::move(tls));
    }
  }

  void connect_pair() {
    int fds[2];
    EXPECT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds), 0);
    for (int i = 0; i < 2; ++i) ends[i] = Fd(fds[i]);
  }

  // The receiver's buffer is small, so that nearly all bytes that wait do so at the sender.
  void connect_tcp() {
    Listener listener = Listener::open("tcp:127.0.0.1:0");
    const int buffer_bytes = 64 << 10;
    ::setsockopt(listener.fd(), SOL_SOCKET, SO_RCVBUF, &buffer_bytes, sizeof(buffer_bytes));
    ends[0] = start_connect(resolve(Address::parse(listener.address())).front());
    pollfd arrival{listener.fd(), POLLIN, 0};
    ASSERT_EQ(::poll(&arrival, 1, 60'000), 1);
    SocketAddress from;
    ends[1] = listener.accept(from);
    for (const Fd& end : ends) configure_connection(end.get(), 60'000);
  }

  bool is_broken() const { return !links[0]->broken().empty() || !links[1]->broken().empty(); }

  void exchange() {
    for (int i = 0; i < 2; ++i) {
      links[i]->flush();
      links[i]->receive(false, [&, i](Envelope&& e) { received[i].push_back(std::move(e)); });
    }
  }

  Fd ends[2];
  std::unique_ptr<Link> links[2];
  std::vector<Envelope> received[2];
};

Bytes filled(size_t size, char with) { return Bytes::copy_of(std::string(size, with)); }

TEST(Link, Messages_of_all_sizes_arrive_in_order_plain_or_encrypted) {
  for (const bool encrypted : {false, true}) {
    LinkPair pair(encrypted);
    for (int i = 0; i < 20 && !(pair.links[0]->ready() && pair.links[1]->ready()); ++i) {
      pair.exchange();
    }
    ASSERT_TRUE(pair.links[0]->ready() && pair.links[1]->ready());
    const size_t sizes[] = {0, 10, 5000, 20'000, 3'000'000, 1, 100'000};
    for (const size_t size : sizes) {
      pair.links[0]->add(kToyAnswer, Generation{4}, filled(size, 'x'));
      pair.links[1]->add(kToyRequest, Generation{4}, filled(size, 'y'));
    }
    for (int i = 0; i < 10'000 && (pair.received[0].size() < 7 || pair.received[1].size() < 7);
         ++i) {
      pair.exchange();
    }
    for (int side = 0; side < 2; ++side) {
      ASSERT_EQ(pair.received[side].size(), 7u);
      for (int i = 0; i < 7; ++i) {
        const Bytes& body = pair.received[side][static_cast<size_t>(i)].body;
        ASSERT_EQ(body.size(), sizes[i]);
        if (body.empty()) continue;
        EXPECT_EQ(body.data()[body.size() / 2], static_cast<std::byte>(side ? 'x' : 'y'));
      }
      EXPECT_EQ(pair.links[side]->backlog(), 0u);
      EXPECT_EQ(pair.links[side]->broken(), "");
    }
  }
}

TEST(Link, A_link_with_a_full_socket_reports_blocked_until_the_peer_reads) {
  LinkPair pair(false);
  pair.links[0]->add(kToyAnswer, Generation{1}, filled(8'000'000, 'x'));
  pair.links[0]->flush();
  EXPECT_TRUE(pair.links[0]->blocked());
  EXPECT_GT(pair.links[0]->backlog(), 0u);
  for (int i = 0; i < 1000 && pair.received[1].empty(); ++i) pair.exchange();
  EXPECT_FALSE(pair.links[0]->blocked());
  ASSERT_EQ(pair.received[1].size(), 1u);
}

void expect_to_overtake(Kind urgent, Kind slow, bool encrypted, bool tcp) {
  constexpr uint32_t kFrames = 64;
  LinkPair pair(encrypted, tcp);
  Link& sender = *pair.links[0];
  while (!(sender.ready() && pair.links[1]->ready()) && !pair.is_broken()) pair.exchange();
  const Bytes large = filled(256 << 10, 'x'), small = filled(10, 'y');
  for (uint32_t i = 0; i < kFrames; ++i) {
    sender.add(slow, Generation{i}, i % 8 == 7 ? small : large);
  }
  sender.flush();
  EXPECT_TRUE(sender.blocked());
  EXPECT_EQ(sender.backlog(), 0u) << "model data must not hold up the workers' calls";
  sender.add(urgent, Generation{0}, small);
  while (pair.received[1].size() <= kFrames && !pair.is_broken()) pair.exchange();

  ASSERT_EQ(pair.received[1].size(), kFrames + 1);
  uint32_t frames = 0;
  for (const Envelope& message : pair.received[1]) {
    if (message.kind == urgent) {
      // A Unix socket takes up to its whole buffer, which the peer can read at once.
      EXPECT_LE(frames, tcp ? 3u : 10u);
      continue;
    }
    EXPECT_EQ(message.body.size(), frames % 8 == 7 ? small.size() : large.size());
    EXPECT_EQ(message.generation, Generation{frames++});
  }
}

TEST(Link, A_heartbeat_overtakes_a_sum_and_that_a_snapshot_but_each_keeps_its_order) {
  for (const bool encrypted : {false, true}) {
    for (const bool tcp : {false, true}) {
      SCOPED_TRACE(testing::Message() << "encrypted " << encrypted << ", tcp " << tcp);
      expect_to_overtake(Kind::heartbeat, Kind::partial_sum, encrypted, tcp);
      expect_to_overtake(Kind::heartbeat, Kind::snapshot_range, encrypted, tcp);
      expect_to_overtake(Kind::partial_sum, Kind::snapshot_range, encrypted, tcp);
    }
  }
}

TEST(Link, A_borrowed_body_may_change_in_the_middle_of_its_frame_only_once_it_is_returned) {
  constexpr size_t kSize = 8'000'000;
  for (const bool returns : {true, false}) {
    LinkPair pair(false);
    const auto memory = std::make_shared<std::byte[]>(kSize);
    for (int i = 0; i < 2; ++i)
      pair.links[0]->add(Kind::partial_sum, Generation{1}, {memory, 0, kSize});
    pair.links[0]->flush();
    if (returns) pair.links[0]->return_borrowed_bodies();
    memory[kSize - 1] = std::byte{1};
    pair.links[0]->add(Kind::step_status, Generation{2}, {});
    while (pair.received[1].size() < 2 && !pair.is_broken()) pair.exchange();
    ASSERT_EQ(pair.is_broken(), !returns);
    EXPECT_TRUE(!returns || pair.received[1][1].kind == Kind::step_status);
  }
}

TEST(Link, A_close_is_reported_after_the_last_message_and_a_reset_does_not_crash) {
  LinkPair pair(false);
  pair.links[0]->add(kToyAnswer, Generation{1}, filled(100, 'x'));
  pair.links[0]->flush();
  pair.links[0].reset();
  pair.ends[0].reset();
  auto& survivor = *pair.links[1];
  survivor.receive(true, [&](Envelope&& e) { pair.received[1].push_back(std::move(e)); });
  EXPECT_EQ(pair.received[1].size(), 1u);
  EXPECT_EQ(survivor.broken(), "it closed the connection");
  LinkPair other(false);
  other.ends[1].reset();
  other.links[0]->add(kToyAnswer, Generation{1}, filled(100, 'x'));
  other.links[0]->flush();
  EXPECT_EQ(other.links[0]->broken(), "the connection was reset");
}

}  // namespace
}  // namespace hemiola::net
