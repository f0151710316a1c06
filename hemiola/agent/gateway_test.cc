// Two gateways on loopback. The test plays their nodes and the launcher, and its clock stands
// still.
#include "hemiola/agent/gateway.h"

#include <gtest/gtest.h>

#include "hemiola/unstable/io/temp_folder.h"

namespace hemiola::fleet {
namespace {

class Gateways : public testing::Test {
 protected:
  static constexpr uint32_t kNode = 7;  // on the second machine

  Gateway gateway(MachineId id) {
    return {id, "token", net::Listener::open("tcp:127.0.0.1:0"), folder_.path(""),
            [this, id](Message message) { sent_.emplace_back(id, std::move(message)); }};
  }

  // With new channels. The address of a closed machine leads to another, as private ones may.
  void announce(bool is_first_open, bool is_second_open) {
    const auto address = [](const Gateway& g) {
      return "tcp:127.0.0.1:" + std::to_string(g.port());
    };
    const std::vector<Orders::Peer> peers = {
        {1, ++channels_, {address(is_first_open ? first_ : second_)}},
        {2, ++channels_, {address(is_second_open ? second_ : first_)}}};
    for (Gateway* g : {&first_, &second_}) g->set_peers(peers);
    const auto has_found = [](const Gateway& g, bool is_open) {
      return !g.probes().empty() && g.probes()[0].has_reached == is_open;
    };
    serve_until(
        [&] { return has_found(first_, is_second_open) && has_found(second_, is_first_open); });
  }

  void serve_until(const std::function<bool()>& holds) {
    for (int round = 0; !holds(); ++round) {
      if (round == 30'000) throw Error("the gateways are stuck");
      ::poll(nullptr, 0, 1);
      for (auto& [from, message] : std::exchange(sent_, {})) {
        Gateway& to = from == 1 ? second_ : first_;
        if (auto* request = std::get_if<LinkRequest>(&message)) {
          ++requests_;
          to.on(LinkRequest{from, request->ticket, request->node}, {});
        } else {
          ++segments_;
          std::get<Segment>(message).peer = from;
          to.on(std::get<Segment>(message), {});
        }
      }
      for (Gateway* g : {&first_, &second_}) {
        g->serve({});
        g->send_segments({});
      }
    }
  }

  net::PassedSocket take_socket(const net::Fd& over) {
    std::optional<net::PassedSocket> socket;
    serve_until([&] { return (socket = net::take_passed_socket(over.get())).has_value(); });
    return std::move(*socket);
  }

  net::PassedSocket ask(Gateway& own, MachineId machine) {
    auto [node, agent] = net::socket_pair();
    own.open_link(std::move(agent), kNode, address_of_nodes("name", machine), {});
    return take_socket(node);
  }

  void open_link(Gateway& from) {
    ends_[0] = ask(from, 2);
    net::Fd agent;
    net::SocketAddress address;
    serve_until([&] { return static_cast<bool>(agent = node_.accept(address)); });
    ends_[1] = take_socket(agent);
    for (const int end : {0, 1}) {
      EXPECT_EQ(ends_[end].leaves_machine, &from == &first_);  // which turns encryption on
      ::send(ends_[end].fd.get(), "x", 1, MSG_NOSIGNAL);
      EXPECT_EQ(receive(1 - end), 'x');
    }
  }

  // 0 at the end of the stream.
  char receive(int end) {
    char byte = 0;
    serve_until([&] { return ::recv(ends_[end].fd.get(), &byte, 1, MSG_DONTWAIT) >= 0; });
    return byte;
  }

  const test::TempFolder folder_;
  std::vector<std::pair<MachineId, Message>> sent_;
  uint64_t channels_ = 0;
  int requests_ = 0, segments_ = 0;
  Gateway first_ = gateway(1), second_ = gateway(2);
  net::Listener node_ = net::Listener::open("unix:" + second_.listener_of(kNode));
  net::PassedSocket ends_[2];
};

TEST_F(Gateways, A_link_to_an_open_machine_or_within_one_needs_no_launcher) {
  announce(false, true);
  open_link(first_);
  open_link(second_);
  EXPECT_FALSE(ask(first_, 3).fd);
  EXPECT_EQ(requests_ + segments_, 0);
}

TEST_F(Gateways, A_peer_cannot_have_a_unix_socket_dialled) {
  first_.set_peers({{2, 1, {node_.address()}}});
  net::SocketAddress from;
  bool was_dialled = false;
  serve_until([&] {
    return (was_dialled = static_cast<bool>(node_.accept(from))) || !first_.probes().empty();
  });
  EXPECT_FALSE(was_dialled);
}

TEST_F(Gateways, A_closed_machine_calls_back) {
  announce(true, false);
  open_link(first_);
  EXPECT_EQ(requests_, 1);
  EXPECT_EQ(segments_, 0);
}

TEST_F(Gateways, A_link_between_closed_machines_is_relayed_and_outlasts_the_launcher) {
  announce(false, false);
  open_link(first_);
  EXPECT_GT(segments_, 0);

  ::send(ends_[0].fd.get(), "y", 1, MSG_NOSIGNAL);
  ends_[0].fd.reset();
  first_.serve({});
  ASSERT_TRUE(first_.send_segments({}));
  sent_.clear();
  announce(false, false);
  EXPECT_EQ(receive(1), 'y');
  EXPECT_EQ(receive(1), 0);
}

TEST_F(Gateways, A_relayed_link_leaves_the_launcher_unnoticed_when_either_machine_can_dial) {
  announce(false, false);
  open_link(first_);
  EXPECT_EQ(first_.restored_routes() + second_.restored_routes(), 0u);
  ::send(ends_[0].fd.get(), "y", 1, MSG_NOSIGNAL);
  first_.serve({});
  ASSERT_TRUE(first_.send_segments({}));
  sent_.clear();

  announce(true, false);
  serve_until([&] { return first_.restored_routes() == 1 && second_.restored_routes() == 1; });
  sent_.clear();
  segments_ = 0;
  EXPECT_EQ(receive(1), 'y');
  for (const int end : {0, 1}) {
    ::send(ends_[end].fd.get(), "z", 1, MSG_NOSIGNAL);
    EXPECT_EQ(receive(1 - end), 'z');
  }
  EXPECT_EQ(segments_, 0);

  second_.set_peers({});  // which closes the bypass
  ::send(ends_[0].fd.get(), "z", 1, MSG_NOSIGNAL);
  serve_until([&] { return segments_ > 0; });
}

TEST_F(Gateways, A_relayed_link_closes_when_the_other_machine_is_given_up) {
  announce(false, false);
  open_link(first_);
  first_.set_peers({{1, 1}});
  EXPECT_EQ(receive(0), 0);
}

}  // namespace
}  // namespace hemiola::fleet
