// Simulated jobs under groups(M, S).
#include <gtest/gtest.h>

#include <cmath>

#include "hemiola/average/groups/groups.h"
#include "tests/averaging/average_troubles.h"
#include "tests/averaging/average_world.h"

namespace hemiola::averaging {
namespace {

// The seed determines the number of workers, the size of the groups and the speeds of the workers.
Trial groups_trial(uint64_t seed) {
  Trial trial;
  trial.seed = seed;
  trial.has_tiny_chunks = one_seed_in_five(seed);
  Random random(mix(seed, 0x96));
  trial.nodes = 1 + static_cast<uint32_t>(random.below(9));
  trial.workers_per_node = 1 + static_cast<uint32_t>(random.below(3));
  AverageRule& rule = trial.options.rule;
  rule.kind = AverageRule::Kind::groups;
  rule.members = 1 + static_cast<uint32_t>(random.below(5));
  rule.quorum = rule.members == 1 ? 1 : 2 + static_cast<uint32_t>(random.below(rule.members - 1));
  trial.options.group_trade_every = 1 + static_cast<uint32_t>(random.below(3));
  trial.options.group_regroup_every = static_cast<uint32_t>(random.below(3)) * 4;
  trial.floats = 1 + static_cast<uint32_t>(random.below(3) ? random.below(20) : 3000);
  trial.network.jitter = microseconds(300);
  const uint64_t slow = random.below(4) ? random.below(trial.workers()) : UINT64_MAX;
  trial.step_duration = [seed, slow](WorkerId w, uint32_t step) {
    const int64_t factor = w.value == slow ? 6 : 1;
    return microseconds(factor * (100 + static_cast<int64_t>(mix(seed, w.value, step) % 2000)));
  };
  return trial;
}

template <class F>
void on_every_event(Trial& trial, F&& f) {
  trial.after_event = [f](const std::vector<const Strategy*>& strategies) {
    for (const Strategy* s : strategies) f(static_cast<const GroupRounds&>(*s));
  };
}

// n nodes with one worker each, without jitter; steps take a millisecond.
Trial plain_trial(const char* rule, uint32_t n) {
  Trial trial;
  trial.options.rule = parse_average(rule);
  trial.nodes = n;
  trial.floats = 8;
  trial.network.jitter = Duration{};
  trial.start_spread = Duration{};
  return trial;
}

TEST(AverageGroups, The_mean_is_preserved_under_random_updates_and_speeds) {
  std::map<std::string, uint64_t> reasons;
  uint64_t plans = 0, stale = 0;
  for (uint64_t seed = 1; seed <= 300; ++seed) {
    Trial trial = groups_trial(seed);
    trial.passes = 1 + seed % 3;
    uint64_t newest_plan = 0, stale_in_run = 0;
    on_every_event(trial, [&](const GroupRounds& rounds) {
      newest_plan = std::max<uint64_t>(newest_plan, rounds.plan(rounds.first()).number);
      stale_in_run = std::max(stale_in_run, rounds.stale());
    });
    Result result;
    EXPECT_LT(drift_of_the_mean(trial, &result), 1e-5)
        << seed << " " << result.outcome.stuck_reason;
    for (const auto& [reason, times] : result.reasons) reasons[reason] += times;
    plans += newest_plan;
    stale += stale_in_run;
  }
  EXPECT_GT(plans, 50u);
  EXPECT_GT(stale, 20u);
  for (const char* reason :
       {"all were ready", "2 of 3 were ready", "3 of 4 were ready",
        "all that had work left were ready", "another group agreed to exchange means",
        "another group was too busy to exchange means"}) {
    EXPECT_GT(reasons[reason], 0u) << reason;
  }
}

TEST(AverageGroups, Workers_with_unequal_work_finish_without_losing_updates) {
  std::map<std::string, uint64_t> reasons;
  for (uint64_t seed = 1; seed <= 300; ++seed) {
    Trial trial = groups_trial(seed);
    trial.passes = 4;
    trial.steps_of = [seed](WorkerId w) {
      return static_cast<uint32_t>(mix(seed, w.value) % 3 * (mix(seed, w.value) % 11));
    };
    Result result;
    EXPECT_LT(drift_of_the_mean(trial, &result), 1e-5)
        << seed << " " << result.outcome.stuck_reason;
    for (const auto& [reason, times] : result.reasons) reasons[reason] += times;
  }
  EXPECT_GT(reasons["all were idle and another group asked for their mean"], 0u);
}

TEST(AverageGroups, The_mean_is_preserved_despite_failed_links_and_repeated_messages) {
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    Trial trial = groups_trial(seed);
    trial.passes = 2;
    if (trial.nodes == 1) continue;
    Random random(seed);
    if (seed % 2) drop_links(trial, random);
    if (seed % 3) trial.alter_messages = duplicate_messages(seed);
    Result result;
    EXPECT_LT(drift_of_the_mean(trial, &result), 1e-5)
        << seed << " " << result.outcome.stuck_reason;
  }
}

// For a quarter of the seeds a message takes longer than a step, so that the workers mostly wait
// for messages.
TEST(AverageGroups, Without_gradients_all_replicas_converge_to_the_initial_mean) {
  for (uint64_t seed = 1; seed <= 100; ++seed) {
    Trial trial = groups_trial(seed);
    trial.floats = 7;
    trial.steps = 150;
    trial.options.group_trade_every = 1;
    if (seed % 4 == 0) {
      trial.network.latency = milliseconds(4);
      trial.steps = 1000;
    }
    const Consensus c = consensus_of(trial);
    EXPECT_LT(c.error, 1e-2) << seed << " " << trial.options.rule.name() << " " << trial.workers();
  }
}

// A group without work left takes part as long as others ask it to.
TEST(AverageGroups, Idle_workers_also_converge_to_the_mean) {
  Trial trial = plain_trial("groups(3, 2)", 9);
  trial.steps_of = [](WorkerId w) { return w.value < 3 ? 1u : 200u; };
  EXPECT_LT(consensus_of(trial).error, 1e-3);
}

// Workers 0 and 2 are always ready at one time, 1 and 3 at another.
TEST(AverageGroups, A_group_does_not_split_into_halves_that_never_average_with_each_other) {
  for (const uint32_t groups : {1u, 2u}) {
    Trial trial = plain_trial("groups(4, 2)", 4 * groups);
    trial.steps = 60;
    trial.step_duration = [](WorkerId w, uint32_t step) {
      return microseconds(step == 0 && w.value % 2 ? 5500 : 10'000);
    };
    EXPECT_LT(consensus_of(trial).error, 1e-3);
  }
}

// Two nodes without a network: messages wait until the test delivers them.
struct TwoNodes {
  explicit TwoNodes(const char* rule) {
    AverageOptions options;
    options.rule = parse_average(rule);
    for (uint32_t n = 0; n < 2; ++n) {
      sets[n] = std::make_unique<ReplicaSet>(
          std::vector{TableSpec{.name = "x", .rows = 1, .row_length = 2}}, Place{NodeId{n}, 2, 1},
          options);
      nodes[n].add(StateMachineId::average, std::make_unique<AverageStateMachine>(*sets[n]));
      calls[n].worker = WorkerId{n};
    }
  }

  void step(uint32_t n, float by) {
    sets[n]->of(WorkerId{n}).rows()[0] += by;
    nodes[n].on(CallPosted{&calls[n]}, Instant{}, out);
  }
  // Delivers all messages, including those sent in response, but holds back those of `kind`.
  void deliver_all_but(Kind kind) {
    std::vector<Outbox::Send> left;
    while (!out.sends.empty()) {
      const Outbox::Send s = out.sends.front();
      out.sends.erase(out.sends.begin());
      if (s.kind == kind) {
        left.push_back(s);
        continue;
      }
      Outbox next;
      nodes[s.to.value].on(
          MessageArrived{{NodeId{1 - s.to.value}, s.to, {}, s.kind, s.body, s.stream}}, Instant{},
          next);
      for (auto& send : next.sends) out.sends.push_back(std::move(send));
    }
    out.sends = std::move(left);
  }
  float value(uint32_t n) const { return sets[n]->of(WorkerId{n}).values()[0]; }
  float training_value(uint32_t n) const { return sets[n]->of(WorkerId{n}).rows()[0]; }

  std::unique_ptr<ReplicaSet> sets[2];
  NodeCore nodes[2] = {NodeCore(NodeId{0}), NodeCore(NodeId{1})};
  StepCall calls[2];
  Outbox out;
};

TEST(AverageGroups, Deltas_are_added_on_arrival_but_workers_continue_only_when_all_have_them) {
  TwoNodes two("groups(2, 2)");
  two.step(0, 4);
  two.step(1, 8);
  two.deliver_all_but(Kind::block_delta);
  EXPECT_EQ(two.value(0), 6);
  EXPECT_EQ(two.value(1), 8);
  two.deliver_all_but(Kind::done);
  ASSERT_EQ(two.out.sends.size(), 1u);
  EXPECT_EQ(two.value(1), 6);
  EXPECT_EQ(two.training_value(0), 4);
  EXPECT_EQ(two.training_value(1), 8);
  two.deliver_all_but(Kind::close);
  EXPECT_EQ(two.training_value(0), 6);
  EXPECT_EQ(two.training_value(1), 8);
  two.deliver_all_but(Kind::idle);
  EXPECT_EQ(two.training_value(1), 6);
}

TEST(AverageGroups, The_default_groups_work_for_any_small_number_of_workers) {
  for (const uint32_t workers : {1u, 2u, 3u, 5u}) {
    for (const bool has_tiny_chunks : {false, true}) {
      Trial trial = plain_trial("groups", workers);
      trial.has_tiny_chunks = has_tiny_chunks;
      EXPECT_LT(consensus_of(trial).error, 1e-3) << workers;
      EXPECT_LT(drift_of_the_mean(trial), 1e-5) << workers;
    }
  }
}

// If a member was late, its values are newer than the mean that it receives.
TEST(AverageGroups, Overwriting_members_that_were_not_ready_moves_the_mean) {
  uint32_t caught = 0, attempts = 0;
  for (uint64_t seed = 1; seed <= 80; ++seed) {
    Trial trial = groups_trial(seed);
    const AverageRule& rule = trial.options.rule;
    if (rule.quorum >= first_plan(Pools(trial.workers()), rule.members).groups[0].size()) continue;
    trial.options.sabotage = AverageSabotage::overwrites_late_members;
    ++attempts;
    caught += drift_of_the_mean(trial) > 1e-3;
  }
  EXPECT_GT(attempts, 10u);
  EXPECT_EQ(caught, attempts);
}

TEST(AverageGroups, The_same_seed_gives_the_same_bits) {
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    Trial trial = groups_trial(seed);
    trial.apply_step = [](WorkerId w, uint32_t step, std::span<float> x) {
      for (float& v : x) v += 0.1f * static_cast<float>(mix(w.value, step) % 100);
    };
    const Result one = run(trial), two = run(trial);
    EXPECT_EQ(one.outcome.trace_hash, two.outcome.trace_hash);
    EXPECT_EQ(one.values, two.values);
  }
}

// Each step descends a quadratic loss whose minimum depends on the worker and the step.
void use_noisy_quadratic_loss(Trial& trial) {
  trial.apply_step = [](WorkerId w, uint32_t step, std::span<float> x) {
    for (size_t i = 0; i < x.size(); ++i) {
      const auto target = static_cast<float>(mix(w.value, step, i) % 100);
      x[i] -= 0.1f * (x[i] - target);
    }
  };
}

TEST(AverageGroups, A_single_group_that_waits_for_all_members_matches_allreduce) {
  std::vector<std::vector<float>> values;
  for (const char* rule : {"allreduce", "groups(6, 6)", "groups(99, 99)"}) {
    Trial trial = plain_trial(rule, 3);
    trial.workers_per_node = 2;
    trial.step_duration = [](WorkerId w, uint32_t step) {
      return microseconds(100 + static_cast<int64_t>(mix(w.value, step) % 3000));
    };
    use_noisy_quadratic_loss(trial);
    values.push_back(run(trial).values[4]);
  }
  for (size_t i = 0; i < values[0].size(); ++i) {
    EXPECT_NEAR(values[0][i], values[1][i], 1e-4);
    EXPECT_EQ(values[1][i], values[2][i]);
  }
}

TEST(AverageGroups, A_single_worker_does_plain_gradient_descent) {
  for (const char* rule : {"groups(4, 3)", "groups(1)"}) {
    Trial trial = plain_trial(rule, 1);
    use_noisy_quadratic_loss(trial);
    std::vector<float> x(trial.floats);
    for (uint32_t step = 0; step < trial.steps; ++step) trial.apply_step(WorkerId{0}, step, x);
    const auto values = run(trial).values[0];
    for (size_t i = 0; i < x.size(); ++i) EXPECT_NEAR(values[i], x[i], 1e-4);
  }
}

// The mean of such a group is its worker's values, so a trade moves two workers to their mean.
TEST(AverageGroups, Groups_of_one_worker_amount_to_pairwise_averaging) {
  Trial trial = plain_trial("groups(1)", 2);
  trial.steps = 1;
  const auto expected = mean_of(set_random_initial_values(trial));
  const Result result = run(trial);
  EXPECT_LT(result.max_distance_from(expected), 1e-5);
  EXPECT_EQ(result.reasons.at("another group agreed to exchange means"), 1u);

  Trial many = groups_trial(4);
  many.options.rule = parse_average("groups(1)");
  many.nodes = 16;
  many.floats = 3;
  many.steps = 250;
  EXPECT_LT(consensus_of(many).error, 1e-3);
}

// Five workers form groups of three and two, so an unweighted trade would miss the mean.
TEST(AverageGroups, Trades_are_weighted_by_the_sizes_of_groups) {
  Trial trial = plain_trial("groups(3, 3)", 5);
  trial.steps = 1;
  const auto expected = mean_of(set_random_initial_values(trial));
  EXPECT_LT(run(trial).max_distance_from(expected), 1e-4);
}

TEST(AverageGroups, A_round_sends_as_many_bytes_as_a_reduce_scatter_and_an_all_gather) {
  for (const uint32_t m : {2u, 4u, 7u}) {
    Trial trial = plain_trial("allreduce", m);
    trial.options.rule = {.kind = AverageRule::Kind::groups, .members = m, .quorum = m};
    trial.floats = 28'000;
    uint64_t round_bytes = 0;
    size_t largest_control_message = 0;
    trial.alter_messages = [&](std::vector<Outbox::Send>& sends, size_t first) {
      for (size_t i = first; i < sends.size(); ++i) {
        const Kind kind = sends[i].kind;
        const bool is_control =
            kind >= Kind::mix && kind != Kind::block && kind != Kind::block_delta;
        if (is_control)
          largest_control_message = std::max(largest_control_message, sends[i].body.size());
      }
    };
    trial.steps = 10;
    const Result with_steps = run(trial);
    trial.steps = 0;
    round_bytes = with_steps.bytes_sent - run(trial).bytes_sent;
    const double expected = m * 10 * 2.0 * (m - 1) / m * trial.floats * sizeof(float);
    EXPECT_NEAR(static_cast<double>(round_bytes), expected, 0.01 * expected) << m;
    EXPECT_LE(largest_control_message, 100u);
  }
}

// Steps per second, until the first worker has no work left.
double measured_step_rate(const Result& result) {
  Instant end{INT64_MAX};
  for (const auto& ends : result.step_ends) end = std::min(end, ends.back());
  uint64_t steps = 0;
  for (const auto& ends : result.step_ends) {
    for (const Instant at : ends) steps += at <= end;
  }
  return static_cast<double>(steps) / (end - Instant{}).seconds();
}

TEST(AverageGroups, With_one_straggler_four_groups_are_three_times_as_fast_as_allreduce) {
  double speed[3] = {};
  const char* rules[] = {"allreduce", "groups(4, 4)", "groups(4, 3)"};
  for (int i = 0; i < 3; ++i) {
    Trial trial = plain_trial(rules[i], 16);
    trial.steps = 150;
    trial.floats = 1000;
    trial.step_duration = [](WorkerId w, uint32_t step) {
      const auto base = 1000 + static_cast<int64_t>(mix(w.value, step) % 200);
      return microseconds(w.value == 5 ? 6 * base : base);
    };
    trial.options.group_regroup_every = 0;
    use_noisy_quadratic_loss(trial);
    speed[i] = measured_step_rate(run(trial));
  }
  printf("steps/s: one group %.0f, 4 x 4 %.0f (%.2f x), 3 of 4 %.0f (%.2f x)\n", speed[0], speed[1],
         speed[1] / speed[0], speed[2], speed[2] / speed[0]);
  EXPECT_GE(speed[1], 3 * speed[0]);
  EXPECT_GE(speed[2], 3 * speed[0]);
}

TEST(AverageGroups, Regrouping_puts_the_slow_workers_together_and_doubles_the_throughput) {
  double speed[2] = {};
  for (const uint32_t every : {0u, 8u}) {
    Trial trial = plain_trial("groups(4, 4)", 16);
    trial.steps = 200;
    // One slow worker in each of the initial groups.
    trial.step_duration = [](WorkerId w, uint32_t step) {
      const auto base = 1000 + static_cast<int64_t>(mix(w.value, step) % 200);
      return microseconds(w.value % 4 == 1 ? 5 * base : base);
    };
    trial.options.group_regroup_every = every;
    GroupPlan last;
    on_every_event(trial, [&](const GroupRounds& rounds) {
      const GroupPlan& plan = rounds.plan(rounds.first());
      if (plan.number > last.number) last = plan;
    });
    use_noisy_quadratic_loss(trial);
    const Result result = run(trial);
    ASSERT_TRUE(result.outcome.finished) << result.outcome.stuck_reason;
    speed[every > 0] = measured_step_rate(result);
    EXPECT_EQ(last.number, every > 0 ? 1u : 0u);
    if (every > 0) {
      EXPECT_EQ(last.groups.back(), (std::vector<uint32_t>{1, 5, 9, 13}));
    }
  }
  printf("steps/s: groups as they were %.0f, by speed %.0f\n", speed[0], speed[1]);
  EXPECT_GT(speed[1], 2 * speed[0]);
}

// Machines with 2, 4 and 6 nodes, whose numbers are mixed. Every third worker is slow.
Trial groups_on_machines(uint64_t seed) {
  Trial trial = plain_trial(seed % 4 == 0 ? "groups(4, 3)" : "groups(2, 2)", 12);
  trial.seed = seed;
  trial.machines = {2, 2, 4, 4, 4, 4, 6, 6, 6, 6, 6, 6};
  Random random(seed);
  shuffle(trial.machines, random);
  trial.has_tiny_chunks = one_seed_in_five(seed);
  trial.options.group_regroup_every = 4;
  trial.step_duration = [](WorkerId w, uint32_t) { return milliseconds(w.value % 3 == 0 ? 5 : 1); };
  return trial;
}

uint64_t network_bytes_of_rounds(Result result) {
  EXPECT_TRUE(result.outcome.finished) << result.outcome.stuck_reason;
  EXPECT_GT(result.network_bytes[Kind::block_mean], 0u) << "the machines have not traded";
  uint64_t bytes = 0;
  for (const Kind kind : {Kind::member_ready, Kind::begin_round, Kind::block, Kind::block_delta})
    bytes += result.network_bytes[kind];
  return bytes;
}

TEST(AverageGroups, No_round_crosses_the_network_even_after_a_replacement_or_a_regrouping) {
  uint32_t regroupings = 0;
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    SCOPED_TRACE(seed);
    Trial trial = groups_on_machines(seed);
    bool has_regrouped = false;
    on_every_event(trial, [&](const GroupRounds& rounds) {
      has_regrouped |= rounds.plan(rounds.first()).number > 0;
    });
    EXPECT_EQ(network_bytes_of_rounds(run(trial)), 0u);
    regroupings += has_regrouped;

    trial.deadline = Instant{milliseconds(15).ns};
    const auto lost = static_cast<uint32_t>(seed % trial.nodes);
    EXPECT_EQ(network_bytes_of_rounds(
                  run(after_change(trial, run(trial), {lost}, {trial.machines[lost]}))),
              0u);
  }
  EXPECT_GE(regroupings, 10u);
  Trial control = groups_on_machines(1);
  control.hides_machines = true;
  EXPECT_GT(network_bytes_of_rounds(run(control)), 0u);
}

// The groups then differ in size by more than one.
TEST(AverageGroups, On_any_machines_the_mean_is_preserved) {
  for (uint64_t seed = 1; seed <= 60; ++seed) {
    Trial trial = groups_trial(seed);
    for (uint32_t n = 0; n < trial.nodes; ++n) trial.machines.push_back(mix(seed, n) % 4);
    EXPECT_LT(drift_of_the_mean(trial), 1e-5) << seed;
  }
}

TEST(AverageGroups, The_survivors_of_a_node_or_a_machine_converge_to_their_mean) {
  for (uint64_t seed = 1; seed <= 8; ++seed) {
    Trial trial = groups_on_machines(seed);
    set_random_initial_values(trial);
    trial.deadline = Instant{microseconds(5000 + 700 * static_cast<int64_t>(seed)).ns};
    const Result before = run(trial);
    std::vector<uint32_t> lost;
    for (uint32_t n = 0; n < trial.nodes; ++n) {
      if (seed <= 4 ? n == seed : trial.machines[n] == trial.machines[seed]) lost.push_back(n);
    }
    trial = after_change(trial, before, lost);
    trial.apply_step = nullptr;
    trial.steps = 150;
    std::vector<std::vector<float>> survivors;
    for (const auto& set : trial.takes_over) {
      const std::span<float> values = set->of(set->place().first_worker()).values();
      survivors.emplace_back(values.begin(), values.end());
    }
    EXPECT_LT(run(trial).max_distance_from(mean_of(survivors)), 1e-2) << seed;
  }
}

// Without the timeout the round waits for the stalled member. No update is lost in either case.
TEST(AverageGroups, After_the_patience_timeout_a_round_proceeds_without_a_stalled_member) {
  for (const double patience : {0.0, 0.02}) {
    Trial trial = plain_trial("groups(4, 4)", 4);
    trial.options.group_patience_seconds = patience;
    trial.steps = 30;
    trial.step_duration = [](WorkerId w, uint32_t step) {
      return milliseconds(w.value == 2 && step == 3 ? 500 : 1);
    };
    Result result;
    EXPECT_LT(drift_of_the_mean(trial, &result), 1e-5);
    const bool proceeded = result.step_ends[0][10] < Instant{milliseconds(400).ns};
    EXPECT_EQ(proceeded, patience > 0);
    EXPECT_EQ(result.reasons.contains("3 of 4 were ready when the time was up"), patience > 0);
  }
}

}  // namespace
}  // namespace hemiola::averaging
