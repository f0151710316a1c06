#include "hemiola/average/schemes/reduction.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <deque>
#include <functional>
#include <map>
#include <memory>

#include "hemiola/core/random.h"
#include "hemiola/core/streams.h"

namespace hemiola {
namespace {

// Nodes with a reduction each; a seed decides the order in which messages arrive.
struct World {
  World(uint32_t nodes, size_t floats, const Codec* codec = nullptr, uint32_t lane = kLaneOfMean,
        const std::vector<uint64_t>& machines = {}) {
    for (uint32_t n = 0; n < nodes; ++n) {
      reductions.push_back(std::make_unique<Reduction>(Place{NodeId{n}, nodes, 1}, lane, floats,
                                                       codec, 7, Reduction::kChunk, machines));
      values.emplace_back(floats);
      streams.emplace_back(nodes);
    }
  }
  void begin(uint32_t node, double weight) {
    Outbox out;
    completions += reductions[node]->begin(values[node], weight, out);
    send_on_streams(node, out);
  }
  void send_on_streams(uint32_t node, Outbox& out) {
    streams[node].send_all(NodeId{node}, 0, out);
    transmit(node, out);
  }
  void transmit(uint32_t node, Outbox& out) {
    for (auto& send : out.sends) {
      queue.push_back({NodeId{node}, send.to, Generation{1}, send.kind, send.body, send.stream});
      bytes += send.body.size();
      bytes_between[{node, send.to.value}] += send.body.size();
    }
  }
  // Loses all messages in flight between two nodes.
  void lose_link(uint32_t a, uint32_t b) {
    std::erase_if(queue, [&](const Envelope& m) {
      return (m.from.value == a && m.to.value == b) || (m.from.value == b && m.to.value == a);
    });
    Outbox out;
    streams[a].resend_unacked(NodeId{b}, out);
    transmit(a, out);
    out.clear();
    streams[b].resend_unacked(NodeId{a}, out);
    transmit(b, out);
  }
  void lose_a_link(Random& random) {
    const auto nodes = static_cast<uint32_t>(reductions.size());
    const auto a = static_cast<uint32_t>(random.below(nodes));
    lose_link(a, (a + 1 + static_cast<uint32_t>(random.below(nodes - 1))) % nodes);
  }
  void deliver_all(Random& random, double loss_probability = 0) {
    while (!queue.empty()) {
      if (random.chance(loss_probability)) lose_a_link(random);
      if (queue.empty()) break;
      // Pick a random message, and then the oldest one on its link, because links keep order.
      size_t at = random.below(queue.size());
      for (size_t i = 0; i < at; ++i) {
        if (queue[i].from == queue[at].from && queue[i].to == queue[at].to) at = i;
      }
      const Envelope message = queue[at];
      queue.erase(queue.begin() + static_cast<ptrdiff_t>(at));
      Outbox out;
      if (!streams[message.to.value].admit(MessageArrived{message}, out)) continue;
      completions += reductions[message.to.value]->on_message(message, out);
      send_on_streams(message.to.value, out);
      if (after_message) after_message();
    }
  }

  std::vector<std::unique_ptr<Reduction>> reductions;
  std::vector<std::vector<float>> values;
  std::vector<Streams> streams;
  std::deque<Envelope> queue;
  size_t completions = 0, bytes = 0;
  std::map<std::pair<uint32_t, uint32_t>, size_t> bytes_between;  // by sender and receiver
  std::function<void()> after_message;
};

std::vector<uint64_t> random_machines(uint64_t seed, uint32_t nodes) {
  std::vector<uint64_t> machines;
  for (uint32_t n = 0; n < nodes; ++n) machines.push_back(mix(seed, n) % 3);
  return machines;
}

TEST(Reduction, All_nodes_get_the_weighted_mean_whatever_the_order_of_messages) {
  for (uint64_t seed = 1; seed <= 80; ++seed) {
    Random random(seed);
    const bool has_machines = seed > 40;
    const auto nodes = static_cast<uint32_t>(1 + random.below(has_machines ? 12 : 6));
    const size_t floats = 1 + random.below(seed % 2 ? 3000 : has_machines ? 20 : 300'000);
    World world(nodes, floats, nullptr, kLaneOfMean,
                has_machines ? random_machines(seed, nodes) : std::vector<uint64_t>());
    for (int round = 0; round < 3; ++round) {
      std::vector<double> sum(floats);
      double weights = 0;
      for (uint32_t n = 0; n < nodes; ++n) {
        const double weight = static_cast<double>(n == 0 ? 1 : random.below(3));
        weights += weight;
        for (size_t i = 0; i < floats; ++i) {
          world.values[n][i] = static_cast<float>(random.below(100));
          if (weight > 0) sum[i] += world.values[n][i];
        }
        world.begin(n, weight);
      }
      world.deliver_all(random);
      ASSERT_EQ(world.completions, nodes * (round + 1u));
      for (uint32_t n = 0; n < nodes; ++n) {
        EXPECT_EQ(world.values[n], world.values[0]);
        EXPECT_EQ(world.reductions[n]->weight(), weights);
      }
      for (size_t i = 0; i < floats; i += 97) {
        EXPECT_NEAR(world.values[0][i], sum[i] / weights, 1e-3);
      }
    }
  }
}

TEST(Reduction, A_machine_sends_as_much_as_a_single_node_would) {
  constexpr size_t kFloats = 30 * Reduction::kChunk;
  const std::vector<uint64_t> machines{0, 1, 2, 1, 2, 2, 2};
  const auto largest_excess = [&](const std::vector<uint64_t>& known_machines) {
    World world(7, kFloats, nullptr, kLaneOfMean, known_machines);
    for (uint32_t n = 0; n < 7; ++n) world.begin(n, 1);
    Random random(1);
    world.deliver_all(random);
    EXPECT_EQ(world.completions, 7u);
    std::vector<double> sent(3);
    for (const auto& [link, bytes] : world.bytes_between) {
      const uint64_t from = machines[link.first];
      if (from != machines[link.second]) sent[from] += static_cast<double>(bytes);
    }
    return std::ranges::max(sent) / (4.0 / 3 * kFloats * sizeof(float));
  };
  EXPECT_NEAR(largest_excess(machines), 1, 0.001);
  EXPECT_GT(largest_excess({}), 2);
}

// The values may be a program's model, from which it continues if a node fails.
TEST(Reduction, At_any_time_a_value_is_either_unchanged_or_the_mean) {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    World world(7, 500, nullptr, kLaneOfMean, random_machines(seed, 7));
    for (uint32_t n = 0; n < 7; ++n) {
      if (seed % 2 == 0) world.reductions[n]->combine_means_exactly();
      std::ranges::fill(world.values[n], static_cast<float>(1 << n));
      world.begin(n, 1);
    }
    const auto is_mean = [](float value) { return std::abs(value - 127.0 / 7) < 1e-4; };
    world.after_message = [&] {
      for (uint32_t n = 0; n < 7; ++n) {
        for (const float value : world.values[n])
          ASSERT_TRUE(value == static_cast<float>(1 << n) || is_mean(value)) << seed;
      }
    };
    Random random(seed);
    world.deliver_all(random, 0.05);
    for (const auto& values : world.values) EXPECT_TRUE(std::ranges::all_of(values, is_mean));
  }
}

TEST(Reduction, With_a_codec_fewer_bytes_are_sent_and_all_nodes_still_get_equal_values) {
  const auto codec = make_codec("quantise(4)");
  Random random(5);
  World world(3, 100'000, codec.get()), dense(3, 100'000);
  for (uint32_t n = 0; n < 3; ++n) {
    for (float& v : world.values[n]) v = static_cast<float>(random.normal());
    dense.values[n] = world.values[n];
    world.begin(n, 1);
    dense.begin(n, 1);
  }
  world.deliver_all(random);
  dense.deliver_all(random);
  EXPECT_LT(world.bytes, dense.bytes / 7);
  EXPECT_EQ(world.values[1], world.values[0]);
  EXPECT_EQ(world.values[2], world.values[0]);
  double squared_error = 0, squared_norm = 0;
  for (size_t i = 0; i < 100'000; ++i) {
    squared_error += std::pow(world.values[0][i] - dense.values[0][i], 2);
    squared_norm += std::pow(dense.values[0][i], 2);
  }
  EXPECT_GT(squared_error, 0);
  EXPECT_LT(squared_error, squared_norm);
}

TEST(Reduction, The_result_with_a_codec_does_not_depend_on_the_order_of_messages) {
  const auto codec = make_codec("quantise(4)");
  std::vector<float> first;
  for (uint64_t seed = 1; seed <= 8; ++seed) {
    Random order(seed), draw(5);
    World world(3, 200'000, codec.get());
    for (uint32_t n = 0; n < 3; ++n) {
      for (float& v : world.values[n]) v = static_cast<float>(draw.normal());
    }
    for (uint32_t n = 0; n < 3; ++n) world.begin((n + seed) % 3, 1);
    world.deliver_all(order);
    if (first.empty()) first = world.values[0];
    EXPECT_EQ(world.values[0], first) << seed;
  }
}

TEST(Reduction, Only_a_window_of_a_long_vector_is_in_flight_at_a_time) {
  constexpr size_t kFloats = 64 * Reduction::kChunk;
  World world(2, kFloats);
  world.begin(0, 1);
  world.begin(1, 1);
  EXPECT_EQ(world.queue.size(), 2 * Reduction::kWindowBytes / (Reduction::kChunk * sizeof(float)));
  Random random(3);
  world.deliver_all(random);
  EXPECT_EQ(world.completions, 2u);
  EXPECT_LT(world.bytes, 2 * kFloats * sizeof(float) + 64 * 100);
}

TEST(Reduction, Invalid_messages_are_rejected_and_change_nothing) {
  World world(2, 60'000);
  world.begin(0, 1);
  const auto expect_rejected = [&](Kind kind, const ChunkHead& head, size_t floats) {
    Outbox out;
    const Bytes body = with_floats(head, std::vector<float>(floats, 1));
    EXPECT_THROW(
        world.reductions[0]->on_message({NodeId{1}, NodeId{0}, Generation{1}, kind, body}, out),
        InvalidMessage);
    EXPECT_TRUE(out.sends.empty());
  };
  expect_rejected(Kind::chunk_part, {3, 0, 99, 0, 1}, 30'000);  // no such chunk
  expect_rejected(Kind::chunk_part, {3, 0, 0, 0, 1}, 17);       // too short
  expect_rejected(Kind::chunk_part, {3, 0, 0, 0, 0}, 17);       // weight 0, but with floats
  expect_rejected(Kind::chunk_part, {3, 0, 0, 0, -1}, 30'000);  // an invalid weight
  expect_rejected(Kind::chunk_part, {3, 5, 0, 0, 1}, 30'000);   // for a future round
  expect_rejected(Kind::chunk_part, {3, 0, 1, 0, 1}, 30'000);   // another node owns this chunk
  expect_rejected(Kind::chunk_mean, {3, 0, 0, 0, 1}, 30'000);   // this node owns the chunk
  expect_rejected(Kind::chunk_mean, {3, 1, 1, 0, 1}, 30'000);   // for a future round
  Outbox out;
  EXPECT_THROW(
      world.reductions[0]->on_message(
          {NodeId{1}, NodeId{0}, Generation{1}, Kind::chunk_part, Bytes::copy_of("short")}, out),
      InvalidMessage);
  // The refused messages have changed nothing.
  world.values[1].assign(60'000, 4);
  world.begin(1, 1);
  Random random(1);
  world.deliver_all(random);
  EXPECT_EQ(world.completions, 2u);
  EXPECT_EQ(world.values[0], std::vector<float>(60'000, 2));
}

// Links are lost at random with all messages in flight; both ends then resend.
TEST(Reduction, Messages_that_are_lost_with_a_link_are_resent_and_count_once) {
  const auto quantise = make_codec("quantise(8)"), topk = make_codec("topk(0.3)");
  for (uint64_t seed = 1; seed <= 60; ++seed) {
    Random random(seed);
    const auto nodes = static_cast<uint32_t>(2 + random.below(5));
    const size_t floats = 1 + random.below(seed % 2 ? 3000 : 400'000);
    const Codec* codec = seed % 3 == 0 ? quantise.get() : seed % 3 == 1 ? topk.get() : nullptr;
    World world(nodes, floats, codec), fault_free(nodes, floats, codec);
    for (int round = 0; round < 3; ++round) {
      for (uint32_t n = 0; n < nodes; ++n) {
        for (float& v : world.values[n]) v = static_cast<float>(random.below(100));
        fault_free.values[n] = world.values[n];
      }
      for (uint32_t n = 0; n < nodes; ++n) {
        world.begin(n, 1);
        fault_free.begin(n, 1);
        for (int i = 0; i < 2; ++i) world.lose_a_link(random);
      }
      world.deliver_all(random, 0.1);
      fault_free.deliver_all(random);
      ASSERT_EQ(world.completions, nodes * (round + 1u)) << seed;
      for (uint32_t n = 0; n < nodes; ++n) ASSERT_EQ(world.values[n], fault_free.values[n]) << seed;
    }
  }
}

TEST(Reduction, All_nodes_learn_that_a_round_has_begun_however_short_the_vector) {
  for (const size_t floats : {90, 150, 161, 300, 1000, 2600}) {
    World world(160, floats, nullptr, kLaneOfRounds);
    world.begin(7, 1);
    Random random(floats);
    world.deliver_all(random);
    for (uint32_t n = 0; n < 160; ++n) {
      EXPECT_EQ(world.reductions[n]->begun_by_others(), n != 7) << n << " of " << floats;
    }
  }
}

TEST(Reduction, A_short_vector_has_few_owners_in_a_job_with_many_nodes) {
  constexpr uint32_t kNodes = 40;
  for (const size_t floats : {1, 90, 5000}) {
    World world(kNodes, floats);
    for (uint32_t n = 0; n < kNodes; ++n) {
      std::ranges::fill(world.values[n], static_cast<float>(n));
      world.begin(n, 1);
    }
    EXPECT_LE(world.queue.size(), 2 * kNodes) << floats;
    Random random(floats);
    world.deliver_all(random);
    for (const auto& values : world.values) EXPECT_EQ(values, std::vector(floats, 19.5f));
  }
}

// With even seeds, a further round has begun, but none of its messages has been delivered.
TEST(Reduction, The_drained_residuals_make_up_for_everything_that_the_codec_dropped) {
  const auto codec = make_codec("topk(0.1)");
  for (uint64_t seed = 1; seed <= 12; ++seed) {
    Random random(seed);
    const auto nodes = static_cast<uint32_t>(2 + random.below(3));
    const size_t floats = 3000 + random.below(200'000);
    World world(nodes, floats, codec.get());
    std::vector<double> given(floats), got(floats);
    const auto fill = [&] {
      for (auto& values : world.values) {
        for (float& v : values) v = static_cast<float>(random.below(21)) - 10;
      }
    };
    for (int round = 0; round < 4; ++round) {
      fill();
      for (const auto& values : world.values) {
        for (size_t i = 0; i < floats; ++i) given[i] += values[i] / nodes;
      }
      for (uint32_t n = 0; n < nodes; ++n) world.begin(n, 1);
      world.deliver_all(random);
      for (size_t i = 0; i < floats; ++i) got[i] += world.values[0][i];
    }
    fill();
    for (uint32_t n = 0; n < nodes && seed % 2 == 0; ++n) world.begin(n, 1);
    std::vector<float> residual(floats);
    for (auto& reduction : world.reductions) EXPECT_TRUE(reduction->drain_residual(residual));
    double missing = 0;
    for (size_t i = 0; i < floats; ++i) {
      ASSERT_NEAR(got[i] + residual[i] / nodes, given[i], 1e-3) << seed << " " << i;
      missing = std::max(missing, std::abs(given[i] - got[i]));
    }
    EXPECT_GT(missing, 5) << "nothing was left out: the test is too easy";
  }
}

TEST(Reduction, A_node_reports_whom_it_waits_for_and_the_others_learn_of_its_round) {
  World world(3, 100'000);
  world.begin(0, 1);
  EXPECT_EQ(world.reductions[0]->waits_for(), NodeId{1});
  EXPECT_FALSE(world.reductions[1]->begun_by_others());
  Random random(2);
  world.deliver_all(random);
  EXPECT_TRUE(world.reductions[1]->begun_by_others());
}

}  // namespace
}  // namespace hemiola
