// The oracle of exact steps. Simulated jobs of unequal nodes suffer random faults, and every
// process must see, after every step, the same bits as one worker that trains alone (training.h).
// Each micro-batch also counts itself in a tensor of its own, which must sum to exactly one.
//
// The oracle of local steps runs the same jobs under the averaging schemes. All processes must then
// agree with each other on the schedule and on the model in each collective operation, no
// micro-batch may be trained twice, and the model must learn.
#include <gtest/gtest.h>

#include <cstdio>

#include "tests/steps/faulty_job.h"
#include "tests/support/seeds.h"

namespace hemiola::test {
namespace {

TEST(StepFaults, Every_node_is_bit_identical_to_a_single_worker_whatever_fails) {
  const Observations expected = train_alone({});
  const Seeds all_seeds = seeds(300, 10'000);
  Tally tally;
  int failures = 0;
  for (const uint64_t seed : all_seeds) {
    const std::string replay_hint = replay(seed);
    const std::string wrong = FaultyJob(seed, Sabotage::none, all_seeds.size() == 1)
                                  .with_devices()
                                  .with_machines()
                                  .run(expected, tally);
    EXPECT_EQ(wrong, "") << replay_hint;
    if (!wrong.empty() && ++failures == 10) return;
  }
  std::printf(
      "  %lu jobs finished, %lu stopped, %lu lost the model; %lu kills, %lu joins, %lu "
      "duplicates\n",
      tally.finished, tally.stopped, tally.model_lost, tally.kills, tally.joins, tally.duplicates);
  if (all_seeds.size() < 100) return;
  // Check that the faults really cause the situations that this test is meant to cover.
  EXPECT_GT(tally.finished, all_seeds.size() * 97 / 100);
  EXPECT_GT(tally.kills, all_seeds.size() / 2);
  EXPECT_GT(tally.joins, all_seeds.size() / 2);
  EXPECT_GT(tally.duplicates, all_seeds.size());
}

TEST(StepFaults, So_it_is_if_processes_compile_and_the_writer_evaluates_for_long) {
  const Observations expected = train_alone({});
  const Seeds all_seeds = seeds(100, 3'000);
  Tally tally;
  for (const uint64_t seed : all_seeds) {
    const std::string replay_hint = replay(seed);
    FaultyJob job(seed, Sabotage::none, all_seeds.size() == 1);
    ASSERT_EQ(job.with_awkward_timing().with_devices().run(expected, tally), "") << replay_hint;
  }
  if (all_seeds.size() < 100) return;
  EXPECT_GE(tally.finished, all_seeds.size() * 95 / 100);
  EXPECT_GT(tally.joins, all_seeds.size() / 2);
}

TEST(StepFaults, So_it_is_with_compression) {
  for (const std::string compress : {"quantise(8)", "quantise(4)"}) {
    const Training training{.compress = compress};
    const Observations expected = train_alone(training);
    ASSERT_EQ(expected.violation, "");
    const Seeds all_seeds = seeds(100, 3'000);
    Tally tally;
    for (const uint64_t seed : all_seeds) {
      const std::string replay_hint = replay(seed);
      FaultyJob job(seed, Sabotage::none, all_seeds.size() == 1, training);
      ASSERT_EQ(job.with_devices().with_machines().run(expected, tally), "")
          << compress << ", " << replay_hint;
    }
    if (all_seeds.size() < 100) continue;
    EXPECT_GE(tally.finished, all_seeds.size() * 95 / 100);
    EXPECT_GT(tally.joins, all_seeds.size() / 2);
  }
}

// Its collective operations are far enough apart for a member to be late.
Training with_long_epochs(uint64_t seed) {
  return {.steps_per_epoch = 14,
          .ends_with_other_weights = true,
          .compress = seed % 3 == 0 ? "quantise(8)" : ""};
}

std::string run_with_late_members(uint64_t seed, Sabotage sabotage, const Training& training,
                                  Tally& tally, bool verbose = false) {
  static const Observations expected[] = {train_alone(with_long_epochs(0)),
                                          train_alone(with_long_epochs(1))};
  FaultyJob job(seed, sabotage, verbose, training);
  job.with_slow_loading().with_devices().with_machines();
  return job.run(expected[training.compress.empty()], tally);
}

TEST(StepFaults, So_it_is_with_late_members) {
  const Seeds all_seeds = seeds(200, 6'000);
  Tally tally;
  for (const uint64_t seed : all_seeds) {
    const std::string replay_hint = replay(seed);
    ASSERT_EQ(run_with_late_members(seed, {}, with_long_epochs(seed), tally, all_seeds.size() == 1),
              "")
        << replay_hint;
  }
  std::printf("  %lu jobs finished; %lu joins have replayed %lu steps\n", tally.finished,
              tally.joins, tally.replayed_steps);
  if (all_seeds.size() < 100) return;
  EXPECT_GE(tally.finished, all_seeds.size() * 95 / 100);
  EXPECT_GT(tally.replayed_steps, 2 * all_seeds.size());
}

// Nodes that disagreed would reach different collective operations.
TEST(StepFaults, All_nodes_agree_when_to_log_without_waiting_for_a_late_member) {
  const auto replayed_steps = [](bool despite_late_members) {
    Tally tally;
    for (const uint64_t seed : seeds(100, 3'000)) {
      Training training = with_long_epochs(seed);
      training.logs = true;
      training.logs_despite_late_members = despite_late_members;
      EXPECT_EQ(run_with_late_members(seed, {}, training, tally), "") << replay(seed);
    }
    return tally.replayed_steps;
  };
  EXPECT_GE(replayed_steps(false), 2 * replayed_steps(true));
}

TEST(StepFaults, Each_defect_of_late_members_is_caught) {
  const auto is_caught = [](Sabotage sabotage, bool Training::* defect = nullptr) {
    Tally tally;
    for (uint64_t seed = 1; seed <= 200; ++seed) {
      Training training = with_long_epochs(seed);
      if (defect) training.*defect = true;
      if (!run_with_late_members(seed, sabotage, training, tally).empty()) return true;
    }
    return false;
  };
  EXPECT_TRUE(is_caught(Sabotage::commits_without_late));
  EXPECT_TRUE(is_caught(Sabotage::overwrites_results));
  EXPECT_TRUE(is_caught({}, &Training::lends_state));
  EXPECT_TRUE(is_caught({}, &Training::saves_old_state));
}

// The leader dies while its messages to the other old member are slow.
TEST(StepFaults, A_commit_holds_if_only_a_late_member_has_seen_it) {
  const Training training{.steps_per_epoch = 14, .compress = "quantise(8)"};
  const Observations expected = train_alone(training);
  const auto keeps_bits = [&](uint64_t seed, Sabotage sabotage) {
    const Hardware hardware{
        .machines = {0, 1, 2, 3, 4, 5},
        .first_nodes = 2,
        .has_crashes = false,
        .adapt = [](NodeId, Training& own) { own.seconds_to_load *= 4; },
        .faults = {
            sim::restart(Instant{} + seconds(0.4), NodeId{2}),
            sim::clog(Instant{} + seconds(0.8), NodeId{0}, NodeId{1}, seconds(9), seconds(0.03)),
            sim::kill(Instant{} + seconds(Random(seed).uniform(1, 2)), NodeId{0})}};
    FaultyJob job(seed, sabotage, false, training, hardware);
    Tally tally;
    return job.with_slow_loading().run({}, tally).empty() &&
           std::ranges::all_of(job.processes(), [&](const auto& process) {
             return first_difference(process.seen, expected).empty();
           });
  };
  bool is_control_caught = false;
  for (const uint64_t seed : seeds(100, 1'000)) {
    EXPECT_TRUE(keeps_bits(seed, Sabotage::none)) << replay(seed);
    if (!keeps_bits(seed, Sabotage::ignores_late_commit)) is_control_caught = true;
  }
  EXPECT_TRUE(is_control_caught);
}

TEST(StepFaults, Each_defect_in_keeping_the_grid_is_caught) {
  const Training training{.compress = "quantise(8)"};
  const Observations expected = train_alone(training);
  for (const Sabotage sabotage : {Sabotage::forgets_grid, Sabotage::ignores_fall}) {
    Tally tally;
    bool is_caught = false;
    for (uint64_t seed = 1; seed <= 50 && !is_caught; ++seed)
      is_caught = !FaultyJob(seed, sabotage, false, training).run(expected, tally).empty();
    EXPECT_TRUE(is_caught) << static_cast<int>(sabotage);
  }
}

// Regression test: a node went on to the next step, and waited there for nodes that had finished.
TEST(StepFaults, A_failure_at_the_end_of_a_stopped_job_leaves_no_node_waiting_in_a_step) {
  Tally tally;
  EXPECT_EQ(FaultyJob(1658, Sabotage::none, false).run(train_alone({}), tally), "");
  EXPECT_EQ(tally.stopped, 1u) << "this seed no longer stops the job";
  EXPECT_GT(tally.kills, 0u);
}

TEST(StepFaults, A_process_that_joins_while_the_weights_are_swapped_trains_on_the_real_ones) {
  const Training training{.swaps_weights = true};
  const Observations expected = train_alone(training);
  const Seeds all_seeds = seeds(100, 400);
  Tally tally;
  for (const uint64_t seed : all_seeds) {
    const std::string replay_hint = replay(seed);
    FaultyJob job(seed, Sabotage::none, all_seeds.size() == 1, training);
    ASSERT_EQ(job.run(expected, tally), "") << replay_hint;
  }
  EXPECT_GE(tally.finished, all_seeds.size() * 95 / 100);
}

TEST(StepFaults, Each_deliberate_defect_is_caught) {
  const Observations expected = train_alone({});
  for (const Sabotage sabotage : {Sabotage::accepts_duplicates, Sabotage::forgets_added,
                                  Sabotage::commits_early, Sabotage::ignores_overflow}) {
    Tally tally;
    bool is_caught = false;
    for (uint64_t seed = 1; seed <= 50 && !is_caught; ++seed) {
      is_caught = !FaultyJob(seed, sabotage, false).run(expected, tally).empty();
    }
    EXPECT_TRUE(is_caught) << static_cast<int>(sabotage);
  }
}

TEST(StepFaults, Each_defect_with_devices_is_caught) {
  const Observations expected = train_alone({});
  for (const Sabotage sabotage :
       {Sabotage::repeats_onto_old_sum, Sabotage::forgets_enqueued, Sabotage::sums_before_download,
        Sabotage::finishes_before_copies, Sabotage::never_downloads}) {
    Tally tally;
    bool is_caught = false;
    for (uint64_t seed = 1; seed <= 1000 && !is_caught; ++seed) {
      is_caught = !FaultyJob(seed, sabotage, false).with_devices().run(expected, tally).empty();
    }
    EXPECT_TRUE(is_caught) << static_cast<int>(sabotage);
  }
}

// The other defects need rare coincidences here, so chunked_sum_test.cc catches them.
TEST(StepFaults, Each_defect_in_sharing_memory_is_caught) {
  const Observations expected = train_alone({});
  for (const Sabotage sabotage : {Sabotage::keeps_stale_sums, Sabotage::ignores_late_neighbours,
                                  Sabotage::offers_range_early, Sabotage::hides_failed_mapping}) {
    Tally tally;
    bool is_caught = false;
    for (uint64_t seed = 1; seed <= 50 && !is_caught; ++seed) {
      is_caught = !FaultyJob(seed, sabotage, false).with_machines().run(expected, tally).empty();
    }
    EXPECT_TRUE(is_caught) << static_cast<int>(sabotage);
  }
}

TEST(StepFaults, A_device_that_hangs_costs_only_its_node) {
  const Observations expected = train_alone({});
  Tally tally, of_control;
  bool is_caught = false;
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    EXPECT_EQ(FaultyJob(seed, Sabotage::none, false).with_hung_device().run(expected, tally), "")
        << seed;
    FaultyJob control(seed, Sabotage::hides_hung_device, false);
    is_caught = is_caught || !control.with_hung_device().run(expected, of_control).empty();
  }
  EXPECT_GE(tally.finished, 18u);
  EXPECT_TRUE(is_caught);
}

const Training kManyMicroBatches{.micro_batches = 19};

TEST(StepFaults, Leased_micro_batches_count_once_whatever_fails) {
  const Observations expected = train_alone(kManyMicroBatches);
  const Seeds all_seeds = seeds(100, 1'500);
  Tally tally;
  for (const uint64_t seed : all_seeds) {
    const std::string replay_hint = replay(seed);
    FaultyJob job(seed, Sabotage::none, all_seeds.size() == 1, kManyMicroBatches);
    ASSERT_EQ(job.with_leases().with_devices().with_machines().run(expected, tally), "")
        << replay_hint;
  }
  EXPECT_GE(tally.finished, all_seeds.size() * 95 / 100);
}

TEST(StepFaults, A_node_that_ignores_the_revocation_of_its_lease_is_caught) {
  const Observations expected = train_alone(kManyMicroBatches);
  Tally tally;
  bool is_caught = false;
  for (uint64_t seed = 1; seed <= 10 && !is_caught; ++seed) {
    FaultyJob job(seed, Sabotage::keeps_revoked_lease, false, kManyMicroBatches);
    is_caught = !job.with_leases().run(expected, tally).empty();
  }
  EXPECT_TRUE(is_caught);
}

Training local_training(uint64_t seed) {
  const std::vector<std::string> schemes = {"diloco(4)",      "gossip",    "groups(2, 2)", "groups",
                                            "backup_workers", "allreduce", "gossip(2)"};
  return {.steps_per_epoch = 14, .scheme = schemes[seed % schemes.size()]};
}

// The seed chooses between fixed point, float32, compression, tables and local steps.
std::string run_with_unequal_sizes(uint64_t seed, Sabotage sabotage, Tally& tally,
                                   bool verbose = false) {
  Training training = seed % 5 == 4 ? local_training(seed) : Training{};
  training.micro_batches = 19;
  if (seed % 5 == 1) training.precision = SumPrecision::float32;
  if (seed % 5 == 2) training.compress = "quantise(8)";
  training.has_tables = seed % 5 == 3;
  FaultyJob job(seed, sabotage, verbose, training);
  if (seed % 3 == 0) job.with_leases();
  if (seed % 7 == 0) job.with_slow_loading();
  if (seed % 5 != 1) job.with_devices();
  return job.with_unequal_sizes().run({}, tally);
}

TEST(StepFaults, Micro_batches_count_once_however_many_each_node_takes_at_once) {
  const Seeds all_seeds = seeds(210, 6'300);
  Tally tally;
  for (const uint64_t seed : all_seeds) {
    const std::string replay_hint = replay(seed);
    ASSERT_EQ(run_with_unequal_sizes(seed, Sabotage::none, tally, all_seeds.size() == 1), "")
        << replay_hint;
  }
  if (all_seeds.size() < 100) return;
  EXPECT_GT(tally.finished, all_seeds.size() * 9 / 10);
  EXPECT_GT(tally.counted_together, 20 * all_seeds.size());
  EXPECT_GT(tally.duplicates, all_seeds.size());
}

TEST(StepFaults, A_micro_batch_that_counts_alone_and_with_others_is_caught) {
  Tally tally;
  bool is_caught = false;
  for (uint64_t seed = 5; seed <= 250 && !is_caught; seed += 5) {
    is_caught = run_with_unequal_sizes(seed, Sabotage::reports_first_of_several, tally)
                    .contains("not the mean of its micro-batches");
  }
  EXPECT_TRUE(is_caught);
}

TEST(LocalStepFaults, All_nodes_agree_on_the_averaged_model_whatever_fails) {
  const Seeds all_seeds = seeds(140, 2'100);
  Tally tally;
  int failures = 0;
  for (const uint64_t seed : all_seeds) {
    const std::string replay_hint = replay(seed);
    const Training training = local_training(seed);
    FaultyJob job(seed, Sabotage::none, all_seeds.size() == 1, training);
    const std::string wrong = job.with_devices().run({}, tally);
    EXPECT_EQ(wrong, "") << training.scheme << ", " << replay_hint;
    if (!wrong.empty() && ++failures == 10) return;
  }
  if (all_seeds.size() < 100) return;
  EXPECT_GT(tally.finished, all_seeds.size() * 95 / 100);
  EXPECT_GT(tally.kills, all_seeds.size() / 2);
  EXPECT_GT(tally.joins, all_seeds.size() / 2);
}

// With one micro-batch in a node's share, the program waits for it only when the step has ended.
TEST(LocalStepFaults, A_device_that_hangs_costs_only_its_node) {
  Tally tally;
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    const Training training{.steps_per_epoch = 14, .micro_batches = 3, .scheme = "backup_workers"};
    FaultyJob job(seed, Sabotage::none, false, training);
    EXPECT_EQ(job.with_hung_device().run({}, tally), "") << seed;
  }
  EXPECT_GE(tally.finished, 18u);
}

// Half of the jobs suffer the random faults of single nodes. The others lose a whole machine, which
// then comes back.
TEST(LocalStepFaults, So_they_do_on_machines_with_several_nodes) {
  const Seeds all_seeds = seeds(48, 1'200);
  Tally tally;
  for (const uint64_t seed : all_seeds) {
    SCOPED_TRACE(replay(seed));
    Hardware hardware{.machines = {1, 2, 1, 2, 3, seed % 3 + 1},
                      .first_nodes = kMaxNodes,
                      .has_crashes = seed % 2 == 0};
    const Instant failure = Instant{} + seconds(Random(seed).uniform(0.2, 0.8));
    for (NodeId node{0}; node.value < kMaxNodes; ++node.value) {
      if (hardware.machines[node.value] != seed / 3 % 3 + 1) continue;
      hardware.faults.push_back(sim::kill(failure, node));
      hardware.faults.push_back(sim::restart(failure + milliseconds(200), node));
    }
    const Training training{.steps_per_epoch = 14, .scheme = seed % 8 < 6 ? "diloco(4)" : "groups"};
    FaultyJob job(seed, Sabotage::none, all_seeds.size() == 1, training, hardware);
    ASSERT_EQ(job.run({}, tally), "");
    Observations all;
    for (const auto& process : job.processes()) {
      all.hashes.insert(process.seen.hashes.begin(), process.seen.hashes.end());
      ASSERT_EQ(first_difference(process.seen, all), "");
    }
  }
  if (all_seeds.size() < 48) return;
  EXPECT_GT(tally.finished, all_seeds.size() * 95 / 100);
  EXPECT_GT(tally.joins, all_seeds.size() / 2);
}

// The hashes differ in both cases, so the nodes exchange their fingerprints whenever they can.
TEST(StepFaults, State_that_differs_by_more_than_rounding_gets_one_warning_and_changes_no_bit) {
  const Observations exact = train_alone(with_long_epochs(1));
  for (const double spread : {0.01, 1.0}) {
    const Seeds all_seeds = seeds(60, 3'000);
    Tally tally;
    uint64_t warned_once = 0;
    for (const uint64_t seed : all_seeds) {
      SCOPED_TRACE(replay(seed));
      const bool is_local = seed % 3 == 0;
      Training training = is_local ? local_training(seed) : with_long_epochs(1);
      training.spread_of_state = spread;
      FaultyJob job(seed, Sabotage::none, all_seeds.size() == 1, training);
      if (!is_local) job.with_slow_loading().with_machines();
      ASSERT_EQ(job.run(is_local ? Observations{} : exact, tally), "");
      for (const std::string& warning : job.state_warnings())
        ASSERT_TRUE(spread == 1 && warning.contains("`own`")) << warning;
      warned_once += job.state_warnings().size() == 1;
    }
    if (all_seeds.size() < 60) continue;
    EXPECT_GT(tally.replayed_steps, all_seeds.size());
    // A node may be alone from the start, or the leader may fail just as it warns.
    EXPECT_GE(warned_once, spread == 1 ? all_seeds.size() * 9 / 10 : 0);
  }
}

TEST(LocalStepFaults, A_leader_that_forgets_the_plans_of_its_predecessor_is_caught) {
  Tally tally;
  bool is_caught = false;
  for (uint64_t seed = 1; seed <= 50 && !is_caught; ++seed) {
    is_caught =
        FaultyJob(seed, Sabotage::forgets_plans, false, local_training(seed)).run({}, tally) ==
        "a micro-batch was trained twice";
  }
  EXPECT_TRUE(is_caught);
}

}  // namespace
}  // namespace hemiola::test
