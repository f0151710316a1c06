// Whole simulated jobs whose network is partitioned while every node keeps running
// (tests/swarm/swarm.h).
#include <gtest/gtest.h>

#include <bit>
#include <cstdio>

#include "tests/support/seeds.h"
#include "tests/swarm/swarm.h"

namespace hemiola::swarm {
namespace {

using Shape = sim::Partition::Shape;

// True if at least half of the nodes can all talk to each other, and together hold every row or its
// backup, which is on the next node. With exactly half, the other side may equally well continue,
// so then no other such side may exist that lacks rows.
bool has_viable_majority(const Trial& trial) {
  const uint32_t n = trial.nodes;
  bool viable_half = false, other_half = false;
  for (uint32_t side = 0; side < 1u << n; ++side) {
    const auto has = [&](uint32_t node) { return (side >> node % n & 1) != 0; };
    bool connected = true, complete = true;
    for (uint32_t a = 0; a < n; ++a) {
      complete &= has(a) || has(a + 1);
      for (uint32_t b = 0; b < n; ++b) {
        connected &= !(has(a) && has(b) && trial.partition->separates(NodeId{a}, NodeId{b}));
      }
    }
    const uint32_t twice_the_size = 2 * std::popcount(side);
    if (connected && complete && twice_the_size > n) return true;
    if (connected && twice_the_size == n) (complete ? viable_half : other_half) = true;
  }
  return viable_half && !other_half;
}

// Whether there is no reason to remove the node, because the deaf or mute node is another one, or
// because it is on the majority side of a split.
bool is_healthy(NodeId node, const Trial& trial) {
  const sim::Partition& partition = *trial.partition;
  if (partition.shape == Shape::partial) return false;
  if (partition.shape != Shape::split) return node != partition.node;
  uint32_t side = 0;
  for (NodeId n{0}; n.value < trial.nodes; ++n.value) side += !partition.separates(node, n);
  return 2 * side > trial.nodes;
}

// Describes any avoidable damage that the partition has done, or returns an empty string. The
// quorum is checked while the trial runs (swarm.cc).
std::string needless_damage(const Trial& trial, const Outcome& outcome) {
  std::string damage = outcome.error;
  if (outcome.lost) damage += "; the job was lost, although no node failed";
  if (outcome.rows_lost > 0 && has_viable_majority(trial)) {
    damage += "; rows were lost, although a majority held them";
  }
  for (const NodeId node : outcome.fenced_nodes) {
    if (!is_healthy(node, trial)) continue;
    damage += "; the healthy node " + std::to_string(node.value) + " was removed";
  }
  return damage;
}

TEST(Partitions, No_healthy_node_is_removed_and_no_row_that_a_majority_holds_is_lost) {
  TrialRunner runner;
  const Seeds todo = seeds(200, 1000);
  uint64_t happened = 0, with_removal = 0, viable = 0, failed = 0;
  for (const uint64_t seed : todo) {
    const std::string replay_command = replay(seed);
    Trial trial = partition_trial(seed);
    draw_api_level(trial);
    trial.verbose = todo.size() == 1;
    const Outcome outcome = runner.run(trial);
    const std::string damage = needless_damage(trial, outcome);
    EXPECT_EQ(damage, "") << to_string(trial) << "\n" << replay_command;
    if (!damage.empty() && ++failed == 10) return;
    happened += outcome.partitions;
    with_removal += outcome.fenced > 0;
    viable += has_viable_majority(trial);
  }
  std::printf("  %zu jobs: %lu partitions, %lu with a viable majority, %lu with removed nodes\n",
              static_cast<size_t>(todo.size()), happened, viable, with_removal);
  if (todo.size() < 100) return;
  EXPECT_GT(with_removal, todo.size() / 2);  // otherwise the faults would not have their effect
  EXPECT_GT(viable, todo.size() / 2);
}

// With this many nodes, most links carry only an occasional probe
// (cluster/failures/heartbeat_plan.h).
constexpr uint32_t kLargeJob = 12;

TEST(Partitions, A_partition_does_no_needless_damage_with_the_heartbeats_of_a_large_job) {
  TrialRunner runner;
  const Seeds todo = seeds(20, 200);
  for (const uint64_t seed : todo) {
    Trial trial = partition_trial(seed, seed % 4 == 0 ? kLargeJob : 0);
    trial.large_job_heartbeats = true;
    trial.verbose = todo.size() == 1;
    ASSERT_EQ(needless_damage(trial, runner.run(trial)), "") << to_string(trial) << "\n"
                                                             << replay(seed);
  }
}

TEST(Partitions, A_large_job_that_is_never_put_on_alert_is_caught) {
  TrialRunner runner;
  bool caught = false;
  for (uint64_t seed = 1; seed <= 100 && !caught; ++seed) {
    Trial trial = partition_trial(seed);
    trial.large_job_heartbeats = true;
    trial.sabotage = ClusterSabotage::never_alerts;
    caught = !needless_damage(trial, runner.run(trial)).empty();
  }
  EXPECT_TRUE(caught);
}

TEST(Partitions, Probes_find_a_link_that_is_silent_in_one_direction) {
  for (const auto sabotage : {ClusterSabotage::none, ClusterSabotage::never_probes}) {
    Trial trial = partition_trial(1, kLargeJob);
    trial.sabotage = sabotage;
    trial.partition = {Shape::partial, sim::Partition::Symptom::silence,
                       Instant{milliseconds(100).ns}, seconds(30)};
    trial.partition->cuts.emplace(NodeId{9}, NodeId{5});
    const Outcome outcome = TrialRunner().run(trial);
    EXPECT_EQ(needless_damage(trial, outcome), "");
    EXPECT_EQ(outcome.fenced, sabotage == ClusterSabotage::none ? 1u : 0u);
  }
}

TEST(Partitions, If_no_side_has_a_quorum_no_node_is_removed_and_the_job_resumes_later) {
  using Symptom = sim::Partition::Symptom;
  for (const Symptom symptom : {Symptom::silence, Symptom::timeout}) {
    Trial trial = partition_trial(1);
    trial.nodes = 3;
    trial.partition = {Shape::split, symptom, Instant{milliseconds(300).ns}, seconds(30)};
    for (uint32_t a = 0; a < 3; ++a) {
      for (const uint32_t step : {1u, 2u}) {
        trial.partition->cuts.emplace(NodeId{a}, NodeId{(a + step) % 3});
      }
    }
    const Outcome outcome = TrialRunner().run(trial);
    EXPECT_EQ(needless_damage(trial, outcome), "");
    EXPECT_GT(outcome.hours * 3600, 30);
    EXPECT_EQ(outcome.fenced + outcome.rows_lost, 0u);
  }
}

// A regression test: node 0 exited because the reports of failed links changed while its own
// proposal was being stored.
TEST(Partitions, A_leader_that_must_be_removed_proposes_its_removal_to_the_store) {
  const Trial trial = partition_trial(9000138);
  ASSERT_EQ(trial.partition->shape, Shape::partial);
  EXPECT_EQ(needless_damage(trial, TrialRunner().run(trial)), "");
}

// In each of these, a node removed itself without seeing that a link between two others had failed
// too. The second removal then took the backup of its rows, or the rows whose backup it had held.
// In the last one, resets made the second node look as if it had exited.
TEST(Partitions, Two_successive_removals_do_not_take_both_a_node_and_its_backup_node) {
  for (const uint64_t seed : {745, 1453, 1557, 20242}) {
    Trial trial = partition_trial(seed);
    draw_api_level(trial);
    ASSERT_TRUE(trial.partition->shape == Shape::partial && has_viable_majority(trial));
    EXPECT_EQ(needless_damage(trial, TrialRunner().run(trial)), "") << to_string(trial);
  }
}

// The negative control: each of the three checks must fail for some seed.
TEST(Partitions, A_side_that_ignores_the_quorum_is_caught) {
  TrialRunner runner;
  std::set<std::string> unseen = {"that are running", "a majority held them", "the healthy node"};
  for (uint64_t seed = 1; seed <= 300 && !unseen.empty(); ++seed) {
    Trial trial = partition_trial(seed);
    trial.sabotage = ClusterSabotage::ignores_quorum;
    const std::string damage = needless_damage(trial, runner.run(trial));
    std::erase_if(unseen, [&](const auto& words) { return damage.find(words) != damage.npos; });
  }
  for (const std::string& words : unseen) ADD_FAILURE() << "never reported: " << words;
}

}  // namespace
}  // namespace hemiola::swarm
