#include "hemiola/average/schemes/mean_at_start.h"

#include <gtest/gtest.h>

#include <deque>
#include <memory>

#include "hemiola/average/leaver.h"

namespace hemiola {
namespace {

// `nodes` nodes that stay are followed by `leaving` nodes. Each has two workers.
class MeanAtStartTest : public testing::Test {
 protected:
  void make(const char* rule, uint32_t nodes, uint32_t leaving) {
    AverageOptions options;
    options.rule = parse_average(rule);
    const TableSpec table{"t", 3, 2, 0, {}};
    for (uint32_t n = 0; n < nodes + leaving; ++n) {
      const Place place{NodeId{n}, nodes, 2, leaving};
      sets_.push_back(std::make_unique<ReplicaSet>(std::vector{table}, place, options));
      for (uint32_t w = 0; w < 2; ++w) {
        for (float& v : values(n, w)) v = static_cast<float>(10 * n + w);
        replica(n, w).update_rows();
      }
    }
  }
  Replica& replica(uint32_t node, uint32_t worker) {
    const Place& place = sets_[node]->place();
    return sets_[node]->of(WorkerId{place.first_worker().value + worker});
  }
  std::span<float> values(uint32_t node, uint32_t worker) { return replica(node, worker).values(); }

  void run() {
    std::vector<std::unique_ptr<MeanAtStart>> means;
    std::vector<std::unique_ptr<AverageLeaver>> leavers;
    std::vector<int> times_completed(sets_.size());
    const uint32_t nodes = sets_[0]->place().nodes;
    for (uint32_t n = 0; n < sets_.size(); ++n) {
      n < nodes ? void(means.push_back(std::make_unique<MeanAtStart>(*sets_[n])))
                : void(leavers.push_back(std::make_unique<AverageLeaver>(*sets_[n])));
    }
    std::deque<Envelope> queue;
    std::vector<Streams> streams(nodes, Streams(sets_[0]->place().participants()));
    const auto step = [&](uint32_t n, Event event) {
      Outbox out;
      if (n >= nodes) {
        leavers[n - nodes]->on(event, Instant{}, out);
        times_completed[n] += static_cast<int>(out.notices.size());
      } else if (auto* arrived = std::get_if<MessageArrived>(&event)) {
        times_completed[n] += means[n]->on_message(arrived->envelope, out);
      } else {
        times_completed[n] += means[n]->begin(out);
      }
      if (n < nodes) streams[n].send_all(NodeId{n}, 0, out);
      for (auto& s : out.sends) {
        queue.push_back({NodeId{n}, s.to, Generation{2}, s.kind, s.body, s.stream});
      }
    };
    for (uint32_t n = 0; n < sets_.size(); ++n) step(n, Notice{Connected{}});
    for (; !queue.empty(); queue.pop_front()) {
      step(queue.front().to.value, MessageArrived{queue.front()});
    }
    for (uint32_t n = 0; n < sets_.size(); ++n) EXPECT_EQ(times_completed[n], 1) << "node " << n;
    for (uint32_t n = 0; n < nodes; ++n) {
      mean_ = means[n]->mean()[0];
      means[n]->apply_to_replicas();
    }
  }
  float mean_of_remaining_replicas() {
    float sum = 0;
    const uint32_t nodes = sets_[0]->place().nodes;
    for (uint32_t n = 0; n < nodes; ++n) sum += values(n, 0)[5] + values(n, 1)[5];
    return sum / static_cast<float>(2 * nodes);
  }

  std::vector<std::unique_ptr<ReplicaSet>> sets_;
  float mean_ = 0;
};

TEST_F(MeanAtStartTest, Gossip_replicas_are_unchanged_if_no_node_leaves) {
  make("gossip", 3, 0);
  run();
  EXPECT_FLOAT_EQ(mean_, 10.5);
  EXPECT_EQ(values(2, 1)[0], 21);
}

TEST_F(MeanAtStartTest, When_nodes_leave_gossip_replicas_are_shifted_to_preserve_the_mean) {
  make("gossip", 2, 2);  // the means of the nodes are 0.5, 10.5, 20.5 and 30.5
  run();
  EXPECT_FLOAT_EQ(mean_, 15.5);
  EXPECT_FLOAT_EQ(mean_of_remaining_replicas(), 15.5);
  EXPECT_FLOAT_EQ(values(1, 1)[0] - values(0, 0)[0], 11) << "all replicas are shifted equally";
}

TEST_F(MeanAtStartTest, Allreduce_replicas_become_the_mean_that_includes_a_leaving_node) {
  make("allreduce", 2, 1);
  run();
  EXPECT_FLOAT_EQ(mean_, 10.5);
  for (uint32_t n = 0; n < 2; ++n) EXPECT_FLOAT_EQ(values(n, 0)[3], 10.5);
}

TEST_F(MeanAtStartTest, The_outer_momentum_is_preserved_and_reaches_a_joining_node) {
  make("outer(2)", 3, 1);
  sets_[1]->on_joining_running_job();
  for (const uint32_t n : {0u, 2u, 3u}) sets_[n]->set_momentum(std::vector<float>(6, 4.0f));
  run();
  EXPECT_FLOAT_EQ(mean_, 17.1666667);  // of 0, 1, 20, 21, 30 and 31
  for (uint32_t n = 0; n < 3; ++n) {
    EXPECT_FLOAT_EQ(values(n, 1)[2], mean_);
    EXPECT_FLOAT_EQ(sets_[n]->momentum()[5], 4);
  }
}

TEST_F(MeanAtStartTest, A_node_that_joins_while_another_leaves_starts_from_the_mean) {
  make("gossip", 2, 1);
  sets_[1]->on_joining_running_job();  // so it does not count in the mean
  run();
  EXPECT_FLOAT_EQ(mean_, 10.5);  // of 0, 1, 20 and 21
  EXPECT_FLOAT_EQ(values(1, 0)[0], 10.5);
  EXPECT_FLOAT_EQ(values(0, 0)[0] + values(0, 1)[0], 21);
  EXPECT_FALSE(sets_[1]->lacks_model());
}

TEST_F(MeanAtStartTest, A_leaving_node_drops_a_malformed_message) {
  make("gossip", 2, 1);
  AverageLeaver leaver(*sets_[2]);
  Event event = MessageArrived{
      {NodeId{2}, NodeId{2}, Generation{2}, Kind::chunk_mean, Bytes::copy_of(std::string("x"))}};
  Outbox out;
  EXPECT_NO_THROW(leaver.on(event, Instant{}, out));
  EXPECT_TRUE(out.notices.empty());
}

}  // namespace
}  // namespace hemiola
