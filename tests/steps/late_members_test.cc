// What a join costs the others, in simulated time. step_faults_test.cc checks the bits.
#include <gtest/gtest.h>

#include <cstdio>

#include "hemiola/core/random.h"
#include "tests/steps/unequal_fleet.h"

namespace hemiola::test {
namespace {

constexpr size_t kNewcomer = 2;
constexpr double kStep = 1, kTransfer = 8;  // about, in seconds

FleetJob job_with_newcomer(uint32_t most_late_steps = steps::Tuning{}.most_late_steps) {
  const FleetMachine machine{.up = 1e6, .down = 1e6};
  FleetJob job{.machines = {machine, machine, machine},
               .values = 1000,
               .micro_batches = 20,
               .micro_batch_seconds = 0.1,
               .noise = 0,
               .tuning = {.most_late_steps = most_late_steps},
               .transfer = {.chunk_bytes = 2048},
               .ballast_bytes = static_cast<size_t>(kTransfer * machine.down)};
  job.machines[kNewcomer].comes_later = true;
  return job;
}

void admit_newcomer(UnequalFleet& fleet) {
  fleet.measure(0, 5);
  fleet.add(kNewcomer);
  while (!fleet.takes_part(kNewcomer)) fleet.steps_in(0.01);
}

double longest_step_of_join(const FleetJob& job) {
  double longest = 0;
  UnequalFleet::run(job, [&](UnequalFleet& fleet) {
    admit_newcomer(fleet);
    fleet.measure(0, 30);
    longest = fleet.longest_step();
    EXPECT_GT(fleet.computed_by(kNewcomer), 0u);
    EXPECT_EQ(fleet.generation(), 2u);
  });
  return longest;
}

TEST(LateMembers, Nobody_waits_for_the_state_unless_the_newcomer_falls_too_far_behind) {
  EXPECT_LT(longest_step_of_join(job_with_newcomer()), 1.5 * kStep);
  EXPECT_NEAR(longest_step_of_join(job_with_newcomer(4)), kTransfer - 3 * kStep, 1.5 * kStep);
  EXPECT_GT(longest_step_of_join(job_with_newcomer(0)), kTransfer);
}

TEST(LateMembers, Nor_do_nodes_wait_for_one_to_compare_their_state) {
  FleetJob job = job_with_newcomer();
  job.declare = [](hemiola::Run& run) {
    run.compare_state([&run](uint64_t) {
      return std::vector<Fingerprint>{{.name = "a", .values = {0.01 * run.id()}, .tolerance = 1}};
    });
  };
  UnequalFleet::run(job, [&](UnequalFleet& fleet) {
    fleet.measure(0, 18);  // so that the member is late at the comparison after 32 steps
    admit_newcomer(fleet);
    EXPECT_LT(fleet.hashes.size(), 32u);
    while (fleet.hashes.size() < 34) {
      fleet.measure(0, 1);
      EXPECT_LT(fleet.longest_step(), 1.5 * kStep);
    }
    EXPECT_EQ(fleet.computed_by(kNewcomer), 0u);
  });
}

TEST(LateMembers, One_that_has_the_state_continues_alone) {
  FleetJob job = job_with_newcomer();
  bool is_loading = false;
  job.before_work = [&](hemiola::Run& run, size_t, FleetWork work) {
    if (work != FleetWork::loading) return;
    is_loading = true;
    run.spend(5 * kStep);
  };
  UnequalFleet::run(job, [&](UnequalFleet& fleet) {
    admit_newcomer(fleet);
    while (!is_loading) fleet.steps_in(0.1);
    fleet.steps_in(2 * kStep);
    fleet.lose(0), fleet.lose(1);
    EXPECT_GT(fleet.steps_in(60), 15u);  // and it agrees with the others on those that it replays
  });
}

TEST(LateMembers, One_whose_donor_is_lost_fetches_the_state_of_another) {
  UnequalFleet::run(job_with_newcomer(), [](UnequalFleet& fleet) {
    admit_newcomer(fleet);
    fleet.steps_in(kTransfer / 2);
    fleet.lose(0);
    fleet.measure(0, 20);
    EXPECT_LT(fleet.longest_step(), 4 * kStep);
    EXPECT_GT(fleet.computed_by(kNewcomer), 0u);
    EXPECT_EQ(fleet.generation(), 3u);
  });
}

TEST(LateMembers, One_that_cannot_catch_up_is_dropped_but_not_one_whose_optimizer_compiles) {
  for (const bool only_compiles : {false, true}) {
    FleetJob job = job_with_newcomer();
    job.ballast_bytes /= 4;
    job.before_work = [&, updates = 0](hemiola::Run& run, size_t machine, FleetWork work) mutable {
      if (machine == kNewcomer && work == FleetWork::update && (++updates <= 3 || !only_compiles))
        run.spend(3 * kStep);
    };
    UnequalFleet::run(job, [&](UnequalFleet& fleet) {
      admit_newcomer(fleet);
      fleet.measure(0, 30);
      EXPECT_LT(fleet.longest_step(), 2 * kStep);
      EXPECT_EQ(fleet.takes_part(kNewcomer), only_compiles);
      ASSERT_EQ(fleet.verdicts.size(), 1u);
      EXPECT_EQ(fleet.verdicts[0].problem, only_compiles ? "" : "slow_update");
    });
  }
}

TEST(LateMembers, A_second_newcomer_is_admitted_only_when_the_first_has_caught_up) {
  FleetJob job = job_with_newcomer();
  job.machines.push_back(job.machines[kNewcomer]);
  job.settings = {"cluster.admit=all"};
  job.ballast_bytes /= 4;
  job.before_work = [](hemiola::Run& run, size_t, FleetWork work) {
    if (work == FleetWork::loading) run.spend(6 * kStep);
  };
  UnequalFleet::run(job, [](UnequalFleet& fleet) {
    admit_newcomer(fleet);
    fleet.add(kNewcomer + 1);
    fleet.measure(0, 50);
    EXPECT_LT(fleet.longest_step(), 2 * kStep);
    EXPECT_GT(fleet.computed_by(kNewcomer + 1), 0u);
  });
}

TEST(LateMembers, A_preempted_member_leaves_during_the_transfer_and_the_last_one_saves) {
  FleetJob job = job_with_newcomer();
  job.ballast_bytes *= 5;
  UnequalFleet::run(job, [](UnequalFleet& fleet) {
    admit_newcomer(fleet);
    fleet.ask_to_leave(1);
    fleet.steps_in(3);
    EXPECT_FALSE(fleet.takes_part(1));
    fleet.ask_to_leave(0);
    const Instant asked = fleet.now();
    while (!fleet.has_stopped) fleet.steps_in(0);
    EXPECT_LT(fleet.now() - asked, seconds(10));
  });
}

TEST(LateMembers, One_whose_link_collapses_is_dropped_although_it_lacks_the_model) {
  FleetJob job = job_with_newcomer();
  job.values = 10'000;
  UnequalFleet::run(job, [](UnequalFleet& fleet) {
    admit_newcomer(fleet);
    fleet.steps_in(kTransfer / 4);
    fleet.set_bandwidth(kNewcomer, 2'000);
    EXPECT_GT(fleet.steps_in(120), 60u);
    EXPECT_FALSE(fleet.takes_part(kNewcomer));
  });
}

// A model of 1 B parameters at 8 bits on gigabit Ethernet, of which both are scaled down. The times
// of the GPUs are estimates. Every ten minutes on average a machine vanishes, and is back after 70
// s.
double speed_of_large_model(uint32_t most_late_steps) {
  constexpr double kScale = 1e-3, kLink = 1000 * kMegabit * kScale, kCopying = 15;
  FleetJob job{.machines = std::vector(4, FleetMachine{.up = kLink, .down = kLink}),
               .values = 1'000'000,
               .micro_batches = 64,
               .micro_batch_seconds = 0.96,
               .noise = 0.03,
               .settings = {"sync.compress=quantise(8)"},
               .tuning = {.chunk_values = 4096,
                          .window_bytes = 32 << 10,
                          .most_late_steps = most_late_steps},
               .transfer = {.chunk_bytes = 2048},
               .ballast_bytes = 8'000'000};
  job.before_work = [](hemiola::Run& run, size_t, FleetWork work) {
    if (work == FleetWork::loading || work == FleetWork::saving) run.spend(kCopying);
    if (work == FleetWork::update) run.spend(0.1);
  };
  job.sums_every = 10;
  double kept = 0;
  UnequalFleet::run(job, [&](UnequalFleet& fleet) {
    fleet.measure(0, 3);
    const double undisturbed = fleet.measure(0, 10);
    const Instant start = fleet.now();
    Random random(1);
    double steps = 0;
    for (int losses = 0; losses < 12; ++losses) {
      const size_t machine = 1 + random.below(3);
      fleet.cut_off(machine, seconds(20));
      steps += static_cast<double>(fleet.steps_in(19));
      fleet.lose(machine);
      steps += static_cast<double>(fleet.steps_in(51));
      fleet.add(machine);
      steps += static_cast<double>(fleet.steps_in(325 + 50 * (losses * 5 % 12) - 70));
    }
    kept = steps * undisturbed / (fleet.now() - start).seconds();
  });
  std::printf("  late for at most %u steps: %.1f %% of the undisturbed speed\n", most_late_steps,
              100 * kept);
  return kept;
}

TEST(LateMembers, A_large_model_keeps_most_of_its_speed_on_machines_that_are_preempted) {
  EXPECT_GE(speed_of_large_model(steps::Tuning{}.most_late_steps), 0.82);
  EXPECT_GT(speed_of_large_model(3), speed_of_large_model(0));  // with less memory, and with none
}

// The audit begins when the newcomer has caught up, which may be anywhere in the others' step.
TEST(LateMembers, The_audit_of_a_newcomer_does_not_cost_a_slow_node_its_share) {
  constexpr size_t kSlow = 1;
  for (int loading_ms = 0; loading_ms < 1000; loading_ms += 50) {
    FleetJob job{.machines = {{}, {.speed = 0.25}, {.speed = 0.5, .comes_later = true}},
                 .values = 64,
                 .noise = 0,
                 .settings = {"cluster.admit=all"}};
    job.before_work = [&](hemiola::Run& run, size_t, FleetWork work) {
      if (work == FleetWork::loading) run.spend(1e-3 * loading_ms);
    };
    UnequalFleet::run(job, [&](UnequalFleet& fleet) {
      admit_newcomer(fleet);
      for (int step = 0; step < 10; ++step) {
        const uint64_t before = fleet.computed_by(kSlow);
        fleet.measure(0, 1);
        EXPECT_GT(fleet.computed_by(kSlow), before) << loading_ms << " ms, step " << step;
      }
    });
  }
}

// The newcomer's uplink would need 20 s for an all-reduce of the momentum.
TEST(Joins, Under_diloco_the_momentum_travels_with_the_state) {
  const FleetJob job{.machines = {{}, {}, {.up = 25'000, .down = 400'000, .comes_later = true}},
                     .values = 100'000,
                     .micro_batch_seconds = 0.1,
                     .scheme = "diloco(100)",
                     .settings = {"sync.warm_start=0", "cluster.admit=all"}};
  UnequalFleet::run(job, [](UnequalFleet& fleet) {
    fleet.measure(0, 110);
    fleet.add(kNewcomer);
    fleet.measure(0, 110);
    EXPECT_TRUE(fleet.takes_part(kNewcomer));
    EXPECT_LT(fleet.longest_step(), 5);
  });
}

}  // namespace
}  // namespace hemiola::test
