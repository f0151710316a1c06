// These tests run one worker of two, and play the other one by hand.
#include "hemiola/average/schemes/neighbour_rounds.h"

#include <gtest/gtest.h>

#include "hemiola/average/graphs/graph_for_test.h"
#include "hemiola/average/replicas/messages.h"
#include "hemiola/average/state_machine.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

struct WorkerUnderTest {
  ReplicaSet set;
  AverageStateMachine machine;
  StepCall step;
  Outbox out;
  StreamHead stream;  // the header of the last message from the other worker

  explicit WorkerUnderTest(const std::string& rule, uint32_t nodes = 2,
                           const std::string& topology = "")
      : set({TableSpec{.name = "x", .rows = 1, .row_length = 2}}, Place{NodeId{0}, nodes, 1},
            options(rule, topology)),
        machine(set) {
    step.worker = WorkerId{0};
  }
  static AverageOptions options(const std::string& rule, const std::string& topology) {
    AverageOptions options;
    options.rule = parse_average(rule);
    options.topology = topology;
    return options;
  }

  void on(Event event) {
    out.clear();
    machine.on(event, Instant{}, out);
  }
  void ends_step(float x) {
    set.of(WorkerId{0}).rows()[0] += x;
    on(CallPosted{&step});
  }
  void receives(Kind kind, uint32_t round, std::vector<float> floats = {}, uint32_t from = 1) {
    const PeerHead head{WorkerId{from}, WorkerId{0}, round, 0};
    ++stream.number;
    on(MessageArrived{
        {NodeId{1}, NodeId{0}, Generation{}, kind, with_floats(head, floats), stream}});
  }
  std::vector<Kind> sent() const {
    std::vector<Kind> kinds;
    for (const auto& send : out.sends) kinds.push_back(send.kind);
    return kinds;
  }
  bool continues() const { return out.completions.size() == 1; }
  float value() { return set.of(WorkerId{0}).values()[0]; }
};

using Kinds = std::vector<Kind>;

TEST(NeighbourRounds, A_round_of_backup_workers_sends_done_then_close_and_mix) {
  WorkerUnderTest worker("backup_workers");
  worker.ends_step(8);
  EXPECT_EQ(worker.sent(), Kinds{Kind::done});
  worker.receives(Kind::done, 0);
  EXPECT_EQ(worker.sent(), (Kinds{Kind::close, Kind::mix}));
  EXPECT_FALSE(worker.continues());
  worker.receives(Kind::mix, 0, {2, 0});
  EXPECT_TRUE(worker.continues());
  EXPECT_EQ(worker.value(), 5);
}

TEST(NeighbourRounds, A_worker_that_is_still_computing_skips_a_closed_round_and_joins_the_next) {
  WorkerUnderTest worker("backup_workers");
  worker.receives(Kind::done, 0);
  EXPECT_TRUE(worker.out.sends.empty());
  worker.receives(Kind::close, 0);
  EXPECT_EQ(worker.sent(), Kinds{Kind::skip});
  worker.ends_step(8);
  EXPECT_EQ(worker.sent(), Kinds{Kind::done});
  EXPECT_EQ(worker.value(), 8);
}

TEST(NeighbourRounds, In_a_round_of_consensus_each_worker_sends_one_mix_message) {
  WorkerUnderTest worker("consensus");
  worker.receives(Kind::mix, 0, {2, 0});
  EXPECT_TRUE(worker.out.sends.empty());
  worker.ends_step(8);
  EXPECT_EQ(worker.sent(), Kinds{Kind::mix});
  EXPECT_TRUE(worker.continues());
  EXPECT_EQ(worker.value(), 5);
}

TEST(NeighbourRounds, An_invalid_message_is_logged_and_changes_nothing) {
  WorkerUnderTest worker("backup_workers");
  worker.ends_step(8);
  const auto expect_rejected = [&](Kind kind, uint32_t round, std::vector<float> floats = {},
                                   uint32_t from = 1) {
    worker.receives(kind, round, std::move(floats), from);
    EXPECT_EQ(worker.out.lines.size(), 1u) << static_cast<int>(kind) << " " << round;
    EXPECT_TRUE(worker.out.sends.empty());
    EXPECT_FALSE(worker.continues());
  };
  expect_rejected(Kind::mix, 0, {2, 0});     // before the sender's `done`
  expect_rejected(Kind::mix, 0, {2, 0, 1});  // for a model of another size
  expect_rejected(Kind::done, 0, {2});       // with an unexpected payload
  expect_rejected(Kind::done, 1u << 30);     // for a round that cannot have begun
  expect_rejected(Kind::done, 0, {}, 0);     // from this worker itself
  expect_rejected(Kind::done, 0, {}, 9);     // from a worker that does not exist
  expect_rejected(Kind::subtree_used, 3);    // for a cycle that has not begun
  expect_rejected(Kind::propose, 0);         // belongs to another scheme
  worker.receives(Kind::done, 0);
  expect_rejected(Kind::skip, 0);  // the sender has already sent `done`
  worker.receives(Kind::mix, 0, {2, 0});
  EXPECT_TRUE(worker.continues());
  EXPECT_EQ(worker.value(), 5);
}

// The worker resends `done`, `close` and `mix` of the first round, and `done` of the second.
TEST(NeighbourRounds, Unacknowledged_messages_are_resent_when_a_link_is_restored) {
  WorkerUnderTest worker("backup_workers");
  worker.ends_step(8);
  worker.receives(Kind::done, 0);
  worker.receives(Kind::mix, 0, {2, 0});
  worker.ends_step(1);
  worker.on(PeerUp{NodeId{1}, true});
  EXPECT_EQ(worker.sent(),
            (Kinds{Kind::done, Kind::close, Kind::mix, Kind::done, Kind::average_acked}));
  worker.stream.acked = 3;
  worker.receives(Kind::done, 1);
  worker.on(PeerUp{NodeId{1}, true});
  for (const Kind kind : worker.sent()) EXPECT_NE(kind, Kind::mix);
}

TEST(NeighbourRounds, The_graph_is_the_configured_topology_or_a_default_for_the_job_size) {
  const auto graph = [](uint32_t nodes, const std::string& topology) {
    WorkerUnderTest worker("consensus", nodes, topology);
    return dynamic_cast<const NeighbourRounds&>(worker.machine.strategy()).graph();
  };
  EXPECT_EQ(edges_of(graph(4, "")).size(), 4u);
  EXPECT_EQ(edges_of(graph(10, "")).size(), 20u);
  EXPECT_EQ(edges_of(graph(10, "star")).size(), 9u);
}

}  // namespace
}  // namespace hemiola
