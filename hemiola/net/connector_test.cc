// The clock stands still unless a test moves it.
#include "hemiola/net/connector.h"

#include <gtest/gtest.h>

#include "hemiola/error.h"
#include "hemiola/net/channel.h"

namespace hemiola::net {
namespace {

class Connectors : public testing::Test {
 protected:
  static void repeat_until(const std::function<bool()>& step) {
    for (int round = 0; !step(); ++round) {
      if (round == 30'000) throw Error("the connection is stuck");
      ::poll(nullptr, 0, 1);
    }
  }

  // Sets dialled_ and accepted_.
  void connect(
      const std::string& token = "token", const std::string& name = "name",
      const std::function<void()>& meanwhile = [] {}) {
    const Connector::Purpose purpose{1, 2};
    Connector client(token, "", Listener::none());
    client.dial(address_, name, purpose, {});
    dialled_ = {};
    accepted_ = {};
    repeat_until([&] {
      meanwhile();
      for (auto& result : client.serve({})) dialled_ = std::move(result);
      for (auto& result : server_.serve({})) {
        if (result.purpose == purpose) accepted_ = std::move(result);
      }
      return dialled_.purpose == purpose && accepted_.purpose == purpose;
    });
  }

  Connector server_{"token", "name", Listener::open("tcp:127.0.0.1:0")};
  const std::string address_ = "tcp:127.0.0.1:" + std::to_string(server_.port());
  Connector::Result dialled_, accepted_;
};

TEST_F(Connectors, A_connection_needs_the_token_and_the_name_and_has_its_own_key) {
  connect("wrong", "name");
  EXPECT_FALSE(dialled_.fd || accepted_.fd);
  EXPECT_EQ(dialled_.refusal, Refusal::secret);
  connect("token", "wrong");
  EXPECT_FALSE(dialled_.fd || accepted_.fd);
  connect();
  EXPECT_TRUE(dialled_.fd && accepted_.fd);
  const SessionKey key = dialled_.key;
  EXPECT_EQ(accepted_.key, key);
  connect();
  EXPECT_NE(accepted_.key, key);
}

TEST_F(Connectors, The_purpose_cannot_be_changed_on_the_way) {
  for (const bool is_changed : {false, true}) {
    auto dialling = socket_pair(), accepting = socket_pair();
    server_.dial_over(std::move(dialling.first), "", "name", {});
    server_.accept(std::move(accepting.first), "", {});
    const int ends[] = {dialling.second.get(), accepting.second.get()};
    int results = 0;
    repeat_until([&] {
      for (const auto& result : server_.serve({})) {
        EXPECT_EQ(result.refusal, is_changed ? Refusal::secret : Refusal::none);
        ++results;
      }
      for (const int from : {0, 1}) {
        char bytes[sizeof(Connector::Purpose) + sizeof(Block)];
        const ssize_t got = ::recv(ends[from], bytes, sizeof bytes, 0);
        if (got == sizeof bytes) bytes[0] = is_changed;
        if (got > 0) ::send(ends[1 - from], bytes, static_cast<size_t>(got), MSG_NOSIGNAL);
      }
      return results == 2;
    });
  }
}

TEST_F(Connectors, A_flood_of_idle_connections_is_bounded_and_keeps_nobody_out) {
  std::vector<Fd> idle;
  const auto flood = [&] {
    for (int n = 0; n < 10 && idle.size() < 500; ++n)
      idle.push_back(start_connect(resolve(Address::parse(address_))[0]));
  };
  repeat_until([&] {
    flood();
    return !server_.serve({}).empty();  // the first eviction
  });
  connect("token", "name", flood);
  EXPECT_TRUE(dialled_.fd && accepted_.fd);

  const auto overdue = server_.serve(Instant{} + seconds(60));
  EXPECT_FALSE(overdue.empty());
  for (const auto& result : overdue) EXPECT_FALSE(result.fd);
}

TEST_F(Connectors, A_channel_keeps_the_order_of_messages_and_fails_only_without_heartbeats) {
  connect();
  Instant now;
  Channel one(std::move(dialled_), SigningKey("one"), now),
      other(std::move(accepted_), SigningKey("other"), now);
  const std::vector<std::string> sent = {"first", std::string(1 << 20, 'x'), "last"};
  for (const std::string& text : sent) one.send(Bytes::copy_of(text));
  EXPECT_TRUE(one.is_congested());
  std::vector<std::string> received;
  for (; now < Instant{} + seconds(60); now = now + seconds(5)) {
    repeat_until([&] {
      one.serve(now);
      for (const Bytes& bytes : other.serve(now))
        received.emplace_back(reinterpret_cast<const char*>(bytes.data()), bytes.size());
      return received.size() >= sent.size() && one.last_heard() == now && other.last_heard() == now;
    });
  }
  EXPECT_TRUE(received == sent);
  EXPECT_EQ(one.error() + other.error(), "");
  EXPECT_EQ(one.peer_key(), SigningKey("other").public_key());
  EXPECT_EQ(other.peer_key(), SigningKey("one").public_key());
  repeat_until([&] {
    one.serve(one.last_heard() + Channel::kSilenceLimit);
    return !one.error().empty();
  });
}

TEST_F(Connectors, Whoever_takes_over_a_connection_without_its_key_gets_no_message) {
  connect();
  accepted_.key = {};
  Channel one(std::move(dialled_), SigningKey("one"), {}),
      other(std::move(accepted_), SigningKey("other"), {});
  one.send(Bytes::copy_of(std::string("secret")));
  repeat_until([&] {
    one.serve({});
    EXPECT_TRUE(other.serve({}).empty());
    return !other.error().empty();
  });
}

}  // namespace
}  // namespace hemiola::net
