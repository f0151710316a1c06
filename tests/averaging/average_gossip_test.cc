// Simulated jobs under gossip. The mean of the replicas is preserved, every replica converges to
// it, and no topology leads to a deadlock.
#include <gtest/gtest.h>

#include "hemiola/average/schemes/gossip.h"
#include "tests/averaging/average_troubles.h"

namespace hemiola::averaging {
namespace {

using Sabotage = AverageSabotage;

Trial gossip_trial(uint64_t seed, uint32_t nodes, const std::string& topology) {
  Trial trial;
  trial.seed = seed;
  trial.options.rule = parse_average("gossip");
  trial.options.topology = topology;
  trial.nodes = nodes;
  trial.floats = 5;
  trial.network.jitter = microseconds(200);
  trial.step_duration = [seed](WorkerId w, uint32_t step) {
    return microseconds(200 + static_cast<int64_t>(mix(seed, w.value, step) % 2000));
  };
  return trial;
}

void use_bridged_cliques(Trial& trial) {
  trial.options.topology = "file(cliques)";
  trial.options.edges = cliques_with_a_bridge(trial.workers() / 2);
}

Trial gossip_trial_with_faults(uint64_t seed) {
  Random random(seed);
  const char* topologies[] = {"", "ring", "star", "tree", "torus", "exponential", "expander(3)"};
  Trial trial = gossip_trial(seed, 1 + static_cast<uint32_t>(random.below(7)),
                             topologies[random.below(std::size(topologies))]);
  trial.has_tiny_chunks = one_seed_in_five(seed);
  trial.options.rule.every = 1 + static_cast<uint32_t>(random.below(3));
  trial.workers_per_node = 1 + static_cast<uint32_t>(random.below(3));
  trial.passes = 1 + static_cast<uint32_t>(random.below(3));
  trial.network.latency = microseconds(20 + static_cast<int64_t>(random.below(3000)));
  trial.steps_of = [seed](WorkerId w) { return static_cast<uint32_t>(mix(seed, w.value) % 40); };
  if (random.chance(0.5)) trial.alter_messages = duplicate_messages(seed);
  if (random.chance(0.5) && trial.nodes > 1) {
    trial.passes = 1;
    trial.steps_of = [seed](WorkerId w) {
      return 60 + static_cast<uint32_t>(mix(seed, w.value) % 40);
    };
    drop_links(trial, random);
  }
  return trial;
}

TEST(AverageGossip, The_mean_is_preserved_despite_idle_workers_and_lost_or_repeated_messages) {
  std::map<std::string, uint64_t> reasons;
  for (uint64_t seed = 1; seed <= 400; ++seed) {
    Trial trial = gossip_trial_with_faults(seed);
    Result result;
    ASSERT_LT(drift_of_the_mean(trial, &result), 1e-5)
        << "seed " << seed << " " << result.outcome.stuck_reason;
    for (const auto& [reason, times] : result.reasons) reasons[reason] += times;
  }
  EXPECT_EQ(reasons.size(), 3u);
  for (const auto& [reason, times] : reasons) EXPECT_GT(times, 300u) << reason;
}

TEST(AverageGossip, The_mean_is_preserved_over_ten_thousand_exchanges) {
  Trial trial = gossip_trial(7, 16, "");
  trial.steps = 1500;
  Result result;
  EXPECT_LT(drift_of_the_mean(trial, &result), 1e-5);
  EXPECT_GT(result.reasons["the partner was free"], 10'000u);
}

TEST(AverageGossip, An_answer_that_is_added_twice_moves_the_mean) {
  int caught = 0;
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    Trial trial = gossip_trial(seed, 5, "");
    trial.alter_messages = duplicate_messages(seed);
    EXPECT_LT(drift_of_the_mean(trial), 1e-5) << seed;
    trial.alter_messages = duplicate_messages(seed);
    trial.options.sabotage = Sabotage::answers_twice;
    caught += drift_of_the_mean(trial) > 1e-5;
  }
  EXPECT_GT(caught, 15);
}

TEST(AverageGossip, Crossing_proposals_are_applied_on_both_sides_even_if_one_must_be_resent) {
  ManualTwoNodeJob job("gossip");
  const auto lost = job.step(0, 8), proposal = job.step(1, 4);
  ASSERT_EQ(lost[0].kind, Kind::propose);
  job.deliver(proposal[0]);
  EXPECT_EQ(job.value(0), 6);
  EXPECT_EQ(job.value(1), 4);
  const auto resent = job.reconnect(0);
  ASSERT_EQ(resent.size(), 1u);
  EXPECT_EQ(resent[0].kind, Kind::propose);
  job.deliver(resent[0]);
  EXPECT_EQ(job.value(1), 6);
  // If the lost proposal arrives after all, it changes nothing.
  for (const auto& send : job.deliver(lost[0])) job.deliver(send);
  EXPECT_EQ(job.value(0), 6);
  EXPECT_EQ(job.value(1), 6);
}

TEST(AverageGossip, Nothing_is_resent_after_a_completed_exchange) {
  ManualTwoNodeJob job("gossip");
  const auto answer = job.deliver(job.step(0, 8)[0]);
  for (const auto& send : job.deliver(answer[0])) job.deliver(send);
  EXPECT_TRUE(job.reconnect(0).empty());
  EXPECT_TRUE(job.reconnect(1).empty());
}

// Node 1 answers a proposal, and then makes its own before it knows that its answer was lost.
TEST(AverageGossip, A_proposal_sent_after_a_lost_answer_is_not_mistaken_for_that_answer) {
  ManualTwoNodeJob job("gossip");
  const auto proposal = job.step(0, 8);
  job.deliver(proposal[0]);
  EXPECT_EQ(job.value(1), 4);
  const auto later_proposal = job.step(1, 2);
  EXPECT_TRUE(job.deliver(later_proposal[0]).empty());
  EXPECT_EQ(job.value(0), 8);
  job.deliver(job.reconnect(1)[0]);
  EXPECT_EQ(job.value(0), 4);
  EXPECT_EQ(job.value(1), 6);
}

TEST(AverageGossip, Without_gradients_all_replicas_converge_to_the_initial_mean) {
  for (const std::string topology : {"", "ring", "star", "torus", "exponential", "cliques"}) {
    for (uint64_t seed = 1; seed <= 5; ++seed) {
      Trial trial = gossip_trial(seed, 8, topology);
      if (topology == "cliques") use_bridged_cliques(trial);
      trial.steps = 600;
      trial.has_tiny_chunks = seed == 5;
      EXPECT_LT(consensus_of(trial).error, 1e-3) << topology << " " << seed;
    }
  }
}

TEST(AverageGossip, One_sided_averaging_makes_the_replicas_agree_on_a_wrong_value) {
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    Trial trial = gossip_trial(seed, 8, "");
    trial.steps = 600;
    trial.options.sabotage = Sabotage::pull_only;
    const Consensus c = consensus_of(trial);
    EXPECT_LT(c.spread, 1e-3) << seed;
    EXPECT_GT(c.error, 0.1) << seed;
  }
}

// Messages take as long as steps, so that proposals often cross.
Trial contended_trial(uint64_t seed, uint32_t nodes, const std::string& topology) {
  Trial trial = gossip_trial(seed, nodes, topology);
  trial.floats = 1;
  trial.network.latency = milliseconds(1);
  trial.step_duration = [seed](WorkerId w, uint32_t step) {
    return microseconds(500 + static_cast<int64_t>(mix(seed, w.value, step) % 1000));
  };
  trial.steps = nodes > 16 ? 1000 : 3000;
  // The deadline is twice the time that the steps take.
  trial.deadline = Instant{milliseconds(2 * trial.steps).ns};
  if (topology == "cliques") use_bridged_cliques(trial);
  return trial;
}

constexpr std::pair<const char*, uint32_t> kContendedTopologies[] = {
    {"ring", 5}, {"ring", 7}, {"star", 9}, {"complete", 8}, {"complete", 32}, {"cliques", 10}};

TEST(AverageGossip, No_topology_leads_to_a_deadlock) {
  uint64_t exchanges = 0;
  for (const auto& [topology, nodes] : kContendedTopologies) {
    for (uint64_t seed = 1; seed <= 5; ++seed) {
      const Result result = run(contended_trial(seed, nodes, topology));
      ASSERT_TRUE(result.outcome.finished)
          << topology << " " << nodes << " " << result.outcome.stuck_reason;
      uint64_t completed = 0;
      for (const auto& [reason, times] : result.reasons) {
        if (reason != "the partner was busy, so another was asked") completed += times;
      }
      EXPECT_GT(completed, nodes * 110u) << topology << " " << nodes;
      exchanges += completed;
    }
  }
  EXPECT_GT(exchanges, 100'000u);
}

TEST(AverageGossip, Exchanges_of_several_chunks_do_not_deadlock) {
  uint64_t seed = 0;
  for (const auto& [topology, nodes] : kContendedTopologies) {
    Trial trial = contended_trial(++seed, nodes, topology);
    trial.floats = 9;
    trial.has_tiny_chunks = true;
    trial.steps = 300;
    trial.deadline = Instant{milliseconds(2 * trial.steps).ns};
    Result result;
    EXPECT_LT(drift_of_the_mean(trial, &result), 1e-5) << topology << " " << nodes;
    EXPECT_GT(result.reasons["the partner was free"], nodes * 2) << topology << " " << nodes;
  }
}

TEST(AverageGossip, Holding_proposals_instead_of_declining_them_leads_to_deadlocks) {
  for (const auto& [topology, nodes] :
       {kContendedTopologies[3], kContendedTopologies[4], kContendedTopologies[5]}) {
    int stuck = 0;
    for (uint64_t seed = 1; seed <= 5; ++seed) {
      Trial trial = contended_trial(seed, nodes, topology);
      trial.options.sabotage = Sabotage::hold_and_wait;
      stuck += !run(trial).outcome.finished;
    }
    EXPECT_GE(stuck, 4) << topology << " " << nodes;
  }
}

// Steps per second of workers [0, n) in a job of 16, where the last worker is `slow` times slower.
double throughput(uint32_t n, int slow) {
  Trial trial = gossip_trial(3, 16, "");
  trial.floats = 10'000;
  trial.step_duration = [slow](WorkerId w, uint32_t step) {
    const auto duration = static_cast<int64_t>(900 + mix(w.value, step) % 200);
    return microseconds(w.value == 15 ? duration * slow : duration);
  };
  trial.steps_of = [slow](WorkerId w) {
    return static_cast<uint32_t>(w.value == 15 && slow > 1 ? 100 : 1000);
  };
  const Result result = run(trial);
  EXPECT_TRUE(result.outcome.finished);
  double rate = 0;
  for (uint32_t w = 0; w < n; ++w) {
    const auto& ends = result.step_ends[w];
    rate += static_cast<double>(ends.size() - 1) / (ends.back() - ends.front()).seconds();
  }
  return rate;
}

TEST(AverageGossip, One_slow_worker_of_sixteen_costs_the_others_nothing) {
  const double others = throughput(15, 10) / throughput(15, 1);
  const double all = throughput(16, 10) / throughput(16, 1);
  RecordProperty("others_permille", static_cast<int>(others * 1000));
  RecordProperty("all_permille", static_cast<int>(all * 1000));
  EXPECT_GT(others, 0.99);
  EXPECT_GT(all, 0.9);
}

TEST(AverageGossip, Each_partner_sends_its_values_once_per_exchange) {
  Trial trial = gossip_trial(2, 2, "");
  trial.floats = 20'000;
  trial.steps = 50;
  const Result result = run(trial);
  const auto& reasons = result.reasons;
  const auto times = [&](const char* reason) {
    return reasons.contains(reason) ? static_cast<double>(reasons.at(reason)) : 0.0;
  };
  const double mixes =
      times("the partner was free") + times("two workers chose each other as partners") / 2;
  const double sends_for_final_mean = 2;
  const double expected = (2 * mixes + sends_for_final_mean) * trial.floats * sizeof(float);
  EXPECT_GT(mixes, 30);
  EXPECT_NEAR(static_cast<double>(result.bytes_sent), expected, 0.01 * expected);
}

TEST(AverageGossip, A_single_worker_does_plain_gradient_descent) {
  Trial trial = gossip_trial(1, 1, "");
  trial.floats = 1;
  trial.steps = 40;
  std::vector<float> seen;
  trial.apply_step = [&](WorkerId, uint32_t, std::span<float> x) {
    x[0] -= 0.25f * (x[0] - 3);
    seen.push_back(x[0]);
  };
  const Result result = run(trial);
  float plain = 0;
  for (const float x : seen) EXPECT_FLOAT_EQ(x, plain -= 0.25f * (plain - 3));
  EXPECT_FLOAT_EQ(result.values[0][0], plain);
}

// Each worker has a quadratic loss with its own optimum. The joint optimum is the mean of these.
TEST(AverageGossip, Workers_of_equal_speed_converge_to_the_joint_optimum) {
  Trial trial = gossip_trial(5, 8, "");
  trial.floats = 1;
  trial.steps = 2000;
  trial.apply_step = [](WorkerId w, uint32_t step, std::span<float> x) {
    x[0] -= 1 / (10 + 0.05f * static_cast<float>(step)) * (x[0] - static_cast<float>(w.value));
  };
  EXPECT_NEAR(run(trial).means[0][0], 3.5, 0.05);
}

TEST(AverageGossip, Staleness_is_counted_for_every_step) {
  Trial trial = gossip_trial(4, 6, "");
  trial.steps = 300;
  StalenessHistogram staleness;
  trial.after_event = [&](const std::vector<const Strategy*>& strategies) {
    staleness = {};
    for (const Strategy* s : strategies) staleness += dynamic_cast<const Gossip&>(*s).staleness();
  };
  run(trial);
  EXPECT_EQ(staleness.count(), 6u * 300);
  EXPECT_GT(staleness.mean(), 1);
  EXPECT_LT(staleness.mean(), 3);
  EXPECT_LT(staleness.max(), 30u);
}

TEST(AverageGossip, The_same_seed_gives_the_same_bits) {
  for (uint64_t seed = 1; seed <= 5; ++seed) {
    Trial trial = gossip_trial_with_faults(seed);
    set_random_initial_values(trial);
    trial.alter_messages = {};
    const Result one = run(trial), two = run(trial);
    EXPECT_EQ(one.outcome.trace_hash, two.outcome.trace_hash);
    EXPECT_EQ(one.values, two.values);
  }
}

}  // namespace
}  // namespace hemiola::averaging
