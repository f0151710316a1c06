#include "hemiola/sim/network.h"

#include <gtest/gtest.h>

#include "hemiola/unstable/core/check.h"

namespace hemiola::sim {
namespace {

constexpr NodeId kNode0{0};
constexpr NodeId kNode1{1};
constexpr NodeId kNode2{2};

NetworkModel exact_network_model() {
  NetworkModel model;
  model.latency = microseconds(100);
  model.jitter = {};
  model.frame_bytes = 0;
  model.nic_bytes_per_second = 0;
  return model;
}

Network connected_network(const NetworkModel& model, uint64_t seed = 1) {
  Network network(model, 3, seed);
  for (uint32_t a = 0; a < 3; ++a) {
    for (uint32_t b = 0; b < 3; ++b) network.link(NodeId{a}, NodeId{b}).open = true;
  }
  return network;
}

TEST(Network, A_message_takes_latency_plus_size_over_bandwidth) {
  NetworkModel model = exact_network_model();
  model.link_bytes_per_second = 1e6;  // a microsecond for each byte
  Network network = connected_network(model);
  EXPECT_EQ(network.depart(kNode0, kNode1, 50, Instant{1000})->ns, 1000 + 50'000 + 100'000);
}

TEST(Network, Messages_queue_behind_others_on_the_same_link_but_not_on_other_links) {
  NetworkModel model = exact_network_model();
  model.link_bytes_per_second = 1e6;
  Network network = connected_network(model);
  EXPECT_EQ(network.depart(kNode0, kNode1, 50, Instant{0})->ns, 150'000);
  EXPECT_EQ(network.depart(kNode0, kNode1, 10, Instant{0})->ns, 160'000);
  EXPECT_EQ(network.depart(kNode0, kNode2, 10, Instant{0})->ns, 110'000);
  EXPECT_EQ(network.depart(kNode1, kNode0, 10, Instant{0})->ns, 110'000);
}

TEST(Network, The_links_of_a_node_share_its_network_card) {
  NetworkModel model = exact_network_model();
  model.nic_bytes_per_second = 1e6;
  Network network = connected_network(model);
  EXPECT_EQ(network.depart(kNode0, kNode1, 50, Instant{0})->ns, 150'000);
  EXPECT_EQ(network.depart(kNode0, kNode2, 10, Instant{0})->ns, 160'000);
}

TEST(Network, Two_senders_share_the_network_card_of_the_receiver) {
  NetworkModel model = exact_network_model();
  model.nic_bytes_per_second = 1e6;
  Network network = connected_network(model);
  const Instant first = *network.depart(kNode0, kNode2, 50, Instant{0});
  const Instant second = *network.depart(kNode1, kNode2, 50, Instant{0});
  EXPECT_EQ(first, second);
  EXPECT_EQ(network.admit(kNode0, kNode2, 50, first).ns, 150'000);
  EXPECT_EQ(network.admit(kNode1, kNode2, 50, second).ns, 200'000);
}

TEST(Network, An_access_link_has_two_bandwidths_and_a_latency_and_its_nodes_bypass_it) {
  NetworkModel model = exact_network_model();
  model.access = {{{kNode1, kNode2}, 1e6, 2e6, milliseconds(1)}};
  Network network = connected_network(model);
  EXPECT_EQ(network.depart(kNode1, kNode2, 2000, Instant{0})->ns, 100'000);
  EXPECT_EQ(network.depart(kNode1, kNode0, 2000, Instant{0})->ns, 3'100'000);
  EXPECT_EQ(network.depart(kNode2, kNode0, 10, Instant{0})->ns, 1'110'000)
      << "a packet does not wait";
  EXPECT_EQ(network.depart(kNode2, kNode0, 2000, Instant{0})->ns, 5'110'000);
  const Instant arrival = *network.depart(kNode0, kNode1, 2000, Instant{0});
  EXPECT_EQ(network.admit(kNode0, kNode1, 2000, arrival).ns, 2'100'000);
}

TEST(Network, A_frame_adds_its_bytes_to_each_message) {
  NetworkModel model = exact_network_model();
  model.frame_bytes = 20;
  model.link_bytes_per_second = 1e6;
  Network network = connected_network(model);
  EXPECT_EQ(network.depart(kNode0, kNode1, 0, Instant{0})->ns, 120'000);
  EXPECT_EQ(network.wire_bytes(5), 25u);
}

TEST(Network, Jitter_never_reorders_one_link) {
  NetworkModel model = exact_network_model();
  model.jitter = milliseconds(5);
  model.tail_chance = 0.1;
  for (uint64_t seed = 0; seed < 20; ++seed) {
    Network network = connected_network(model, seed);
    Instant last{};
    for (int i = 0; i < 200; ++i) {
      const Instant arrival = *network.depart(kNode0, kNode1, 8, Instant{i * 1000});
      EXPECT_GT(arrival, last);
      last = arrival;
    }
  }
}

TEST(Network, Different_links_overtake_each_other_under_jitter) {
  NetworkModel model = exact_network_model();
  model.jitter = microseconds(50);
  Network network = connected_network(model);
  int overtaken = 0;
  for (int i = 0; i < 200; ++i) {
    const Instant at{i * 1'000'000};
    overtaken += *network.depart(kNode0, kNode2, 8, at) > *network.depart(kNode1, kNode2, 8, at);
  }
  EXPECT_GT(overtaken, 50);
  EXPECT_LT(overtaken, 150);
}

TEST(Network, A_clogged_link_is_slow_until_the_clog_ends) {
  Network network = connected_network(exact_network_model());
  network.link(kNode0, kNode1).clogged_until = 1000;
  network.link(kNode0, kNode1).clog = 7000;
  EXPECT_EQ(network.depart(kNode0, kNode1, 8, Instant{0})->ns, 107'000);
  EXPECT_EQ(network.depart(kNode1, kNode0, 8, Instant{0})->ns, 100'000);
  EXPECT_EQ(network.depart(kNode0, kNode1, 8, Instant{200'000})->ns, 300'000);
}

TEST(Network, Nothing_departs_without_a_connection) {
  Network network(exact_network_model(), 3, 1);
  EXPECT_FALSE(network.depart(kNode0, kNode1, 8, Instant{0}));
}

TEST(Network, An_endless_span_lasts_forever_whenever_it_starts) {
  EXPECT_EQ(until(Instant{5}, kWithoutEnd), kForever);
  EXPECT_EQ(until(Instant{5}, Duration{6}), Instant{11});
}

TEST(Network, An_invalid_model_is_rejected) {
  NetworkModel model = exact_network_model();
  model.tail_chance = 2;
  EXPECT_THROW(model.validate(), Error);
  model = exact_network_model();
  model.nic_bytes_per_second = -1;
  EXPECT_THROW(Network(model, 2, 1), Error);
}

}  // namespace
}  // namespace hemiola::sim
