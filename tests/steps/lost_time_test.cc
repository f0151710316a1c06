// Lost time as an oracle: one machine of four has a lasting fault, and over an hour and over a day
// the job must take nearly as many steps as the other three would alone. A machine that is only
// preempted, and a job that is only awkward, must keep all their machines.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <map>
#include <stdexcept>
#include <string>
#include <utility>

#include "hemiola/core/random.h"
#include "tests/steps/awkward.h"
#include "tests/steps/unequal_fleet.h"
#include "tests/support/seeds.h"

namespace hemiola::test {
namespace {

constexpr double kHour = 3600, kDay = 24 * kHour;

enum Fault : uint64_t {
  kHangsInMicroBatch,
  kHangsInUpdate,
  kHangsInLoading,
  kStalls,
  kCrashes,
  kDiesAfterLoading,
  kFlaps,
  kLinkCollapses,
  kFaults,
  kIsPreempted,  // which is no fault of the machine
};

// A step takes about 3 s, and the state 2 s.
FleetJob job_of(size_t machines, uint64_t seed) {
  const FleetMachine machine{.up = 500'000, .down = 500'000};
  return {.machines = std::vector(machines, machine),
          .values = 64,
          .micro_batches = 12,
          .micro_batch_seconds = 1,
          .seed = seed,
          .ballast_bytes = 1'000'000,
          .is_verbose = machines == 4 && seeds(2, 2).size() == 1};
}

// Relative to three healthy machines.
double speed_with(Fault fault, uint64_t seed, double duration,
                  ClusterSabotage sabotage = ClusterSabotage::none) {
  static const double step_of_three = [] {
    double step = 0;
    UnequalFleet::run(job_of(3, 1), [&](UnequalFleet& fleet) { step = fleet.measure(kHour); });
    return step;
  }();
  Random random(mix(seed, fault));
  // Nothing tells the writer's stalls from its evaluations.
  size_t bad = fault == kStalls ? 1 + random.below(3) : random.below(4);
  // For the same reason its own code may take half an hour, which only a day can absorb.
  if (fault == kHangsInUpdate && duration < kDay && bad == 0) bad = 1;
  const double chance = std::array{1.0, 0.2, 0.02}[random.below(3)];
  const double stall = random.uniform(5, 55), period = random.uniform(10, 200);
  bool has_begun = false;

  FleetJob job = job_of(4, seed);
  job.sabotage = sabotage;
  job.before_work = [&](Run& run, size_t machine, FleetWork work) {
    if (machine != bad || !has_begun || work == FleetWork::saving) return;
    const bool is_loading = work == FleetWork::loading;
    const bool strikes = is_loading || random.chance(chance);
    const bool is_update = work == FleetWork::update,
               is_micro_batch = work == FleetWork::micro_batch;
    const bool hangs = (fault == kHangsInMicroBatch && is_micro_batch) ||
                       (fault == kHangsInUpdate && is_update) ||
                       (fault == kHangsInLoading && is_loading);
    while (hangs && strikes) run.spend(kHour);
    if (fault == kStalls && is_update && strikes) run.spend(stall);
    if (strikes && (fault == kCrashes ? is_micro_batch : fault == kDiesAfterLoading && is_loading))
      throw std::runtime_error("planted");
  };
  uint64_t steps = 0;
  UnequalFleet::run(job, [&](UnequalFleet& fleet) {
    fleet.steps_in(random.uniform(10, kHour));
    has_begun = true;
    if (fault == kLinkCollapses) fleet.set_bandwidth(bad, random.uniform(10, 1'000));
    for (double time = 0; time < duration;) {
      const auto run_for = [&](double span) { steps += fleet.steps_in(span), time += span; };
      const bool needs_new_process = fault == kHangsInLoading || fault == kDiesAfterLoading;
      if (fault == kIsPreempted || (needs_new_process && time == 0)) {
        fleet.lose(bad);
        run_for(20);
        fleet.add(bad);
      }
      if (fault == kFlaps) fleet.cut_off(bad, seconds(std::min(stall / 4, period / 2)));
      run_for(std::min(fault == kIsPreempted ? random.uniform(60, 900) : period, duration - time));
    }
  });
  return static_cast<double>(steps) * step_of_three / duration;
}

TEST(LostTime, Over_a_day_a_machine_with_a_lasting_fault_costs_at_most_three_hundredths) {
#ifdef HEMIOLA_SANITIZE_ADDRESS
  GTEST_SKIP() << "it takes an hour under the sanitizer, and the next test has the same faults";
#endif
  for (const uint64_t seed : seeds(kFaults, 3 * kFaults)) {
    const std::string replay_hint = replay(seed);
    const double speed = speed_with(static_cast<Fault>(seed % kFaults), seed, kDay);
    std::printf("  fault %lu: %.1f %%\n", seed % kFaults, 100 * speed);
    EXPECT_GE(speed, 0.97) << replay_hint;
  }
}

// The fault begins after up to an hour of good work, whose credit the machine may use up.
TEST(LostTime, In_its_first_hour_a_lasting_fault_costs_at_most_an_eighth) {
  for (const uint64_t seed : seeds(kFaults, 5 * kFaults)) {
    const std::string replay_hint = replay(seed);
    const double speed = speed_with(static_cast<Fault>(seed % kFaults), seed, kHour);
    std::printf("  fault %lu: %.1f %%\n", seed % kFaults, 100 * speed);
    EXPECT_GE(speed, 0.875) << replay_hint;
  }
}

// Over a job of one hour, relative to three healthy machines. The last `stalling` of the machines
// sleep for 25 s after every twentieth step, each at another time.
double speed_with_stalls(size_t stalling, uint32_t nodes) {
  FleetJob job{.machines = std::vector(3, FleetMachine{.nodes = nodes}),
               .values = 64,
               .micro_batches = 12 * nodes,
               .micro_batch_seconds = 0.15};
  double step_of_three = 0, speed = 0;
  UnequalFleet::run(job, [&](UnequalFleet& fleet) { step_of_three = fleet.measure(60); });
  job.machines.resize(3 + stalling, job.machines[0]);
  std::vector<uint64_t> updates(job.machines.size());
  job.before_work = [&](Run& run, size_t machine, FleetWork work) {
    if (machine < 3 || work != FleetWork::update) return;
    if (updates[machine]++ / nodes % 20 == 22 - machine) run.spend(25);
  };
  UnequalFleet::run(job, [&](UnequalFleet& fleet) {
    speed = static_cast<double>(fleet.steps_in(kHour)) * step_of_three / kHour;
    for (size_t m = 0; m < job.machines.size(); ++m) EXPECT_EQ(fleet.takes_part(m), m < 3) << m;
  });
  std::printf("  %zu stalling, %u nodes each: %.1f %%\n", stalling, nodes, 100 * speed);
  return speed;
}

TEST(LostTime, A_job_of_one_hour_keeps_93_percent_of_its_speed_beside_a_machine_that_stalls) {
  EXPECT_GE(speed_with_stalls(1, 1), 0.93);
}

TEST(LostTime, Stalls_are_not_excused_by_the_nodes_of_the_same_machine_or_by_a_second_machine) {
  EXPECT_GE(speed_with_stalls(1, 4), 0.93);
  EXPECT_GE(speed_with_stalls(2, 1), 0.86);
}

TEST(LostTime, One_hang_costs_a_minute_and_no_machine_even_after_a_visitor_that_started_slowly) {
  for (const size_t victim : {0, 1}) {
    FleetJob job = job_of(5, 1);
    job.machines[4].warm_up_seconds = 90;
    job.machines[4].comes_later = true;
    bool hangs = false;
    job.before_work = [&](hemiola::Run& run, size_t machine, FleetWork work) {
      if (machine == victim && work == FleetWork::micro_batch && std::exchange(hangs, false))
        run.spend(kHour);
    };
    UnequalFleet::run(job, [&](UnequalFleet& fleet) {
      fleet.add(4);
      while (!fleet.takes_part(4)) fleet.steps_in(1);
      fleet.ask_to_leave(4);
      fleet.steps_in(10);
      hangs = true;
      fleet.steps_in(300);
      EXPECT_NEAR(fleet.longest_step(), 65, 5) << victim;
      EXPECT_TRUE(fleet.takes_part(victim)) << victim;
    });
  }
}

TEST(LostTime, A_machine_that_is_preempted_again_and_again_stays_welcome) {
  for (const uint64_t seed : seeds(2, 20))
    EXPECT_GE(speed_with(kIsPreempted, seed, 3 * kHour), 1.2) << replay(seed);
}

TEST(LostTime, The_oracles_catch_a_job_that_always_admits_again_and_one_that_never_does) {
  for (const Fault fault : {kHangsInLoading, kHangsInUpdate})
    EXPECT_LT(speed_with(fault, 1, kHour, ClusterSabotage::always_admits_again), 0.9);
  EXPECT_LT(speed_with(kIsPreempted, 1, kHour, ClusterSabotage::never_admits_again), 1.1);
}

TEST(LostTime, An_awkward_job_loses_no_node) {
  constexpr double kMicroBatch = 0.3;  // so that compiling takes up to 90 s, and evaluating 150 s
  for (const uint64_t seed : seeds(3, 40)) {
    std::vector<Awkward> processes;
    for (uint64_t machine = 0; machine < 4; ++machine) processes.emplace_back(mix(seed, machine));
    uint64_t updates = 0;
    FleetJob job = job_of(4, seed);
    job.micro_batch_seconds = kMicroBatch;
    job.before_work = [&](hemiola::Run& run, size_t machine, FleetWork work) {
      if (work == FleetWork::micro_batch)
        run.spend(processes[machine].next_compilation() * kMicroBatch);
      if (work == FleetWork::update && run.is_writer() && ++updates % 100 == 0)
        run.spend(Awkward::kEvaluation * kMicroBatch);
    };
    UnequalFleet::run(job, [&](UnequalFleet& fleet) {
      fleet.steps_in(3 * kHour);
      EXPECT_EQ(fleet.generation(), 1u) << replay(seed);
    });
  }
}

// In each of these jobs some node keeps the others waiting for much of the time.
TEST(LostTime, Healthy_jobs_that_are_slow_large_or_noisy_lose_no_node_in_an_hour) {
  enum Trait : uint64_t { kCompiles, kCollectsGarbage, kEvaluates, kSaves, kHasLongTails, kTraits };
  const std::pair<size_t, uint32_t> fleets[] = {{2, 1}, {4, 1}, {3, 4}, {12, 1}};
  for (const uint64_t seed : seeds(4 * kTraits, 16 * kTraits)) {
    const uint64_t trait = seed % kTraits;
    const auto [machines, nodes] = fleets[seed / kTraits % 4];
    const auto all_nodes = static_cast<uint32_t>(machines) * nodes;
    Random random(seed);
    FleetJob job{.values = 64,
                 .micro_batches = trait == kHasLongTails ? all_nodes + 1 : 4 * all_nodes,
                 .micro_batch_seconds = trait == kHasLongTails ? 10 : 0.5,
                 .seed = seed};
    for (size_t m = 0; m < machines; ++m)
      job.machines.push_back({.speed = random.uniform(0.8, 1.2), .nodes = nodes});
    std::map<const hemiola::Run*, std::pair<Awkward, uint64_t>> processes;
    job.before_work = [&](hemiola::Run& run, size_t, FleetWork work) {
      auto& [awkward, updates] =
          processes.try_emplace(&run, Awkward(mix(seed, processes.size())), 0).first->second;
      if (trait == kCompiles && work == FleetWork::micro_batch)
        run.spend(awkward.next_compilation() * 0.15);
      if (work != FleetWork::update) return;
      if (trait == kCollectsGarbage && random.chance(0.05)) run.spend(random.uniform(1, 15));
      if (++updates % 20 != 0) return;
      if (trait == kSaves && run.is_writer()) run.spend(90);
      if (trait != kEvaluates) return;
      for ([[maybe_unused]] const Examples block : run.blocks(1, 1)) run.spend(40);
    };
    UnequalFleet::run(job, [&](UnequalFleet& fleet) {
      const uint64_t steps = fleet.steps_in(kHour);
      EXPECT_EQ(fleet.generation(), 1u) << "trait " << trait << ", " << all_nodes << " nodes, "
                                        << steps << " steps; " << replay(seed);
    });
  }
}

// Later compilations spoil a trial now and then. The process of the next one is cold again.
TEST(LostTime, An_awkward_job_admits_every_machine_that_helps) {
  constexpr double kMicroBatch = 0.1;  // so that compiling takes up to 30 s
  for (const uint64_t seed : seeds(3, 40)) {
    Random random(seed);
    std::vector processes(4, Awkward(seed));
    FleetJob job = job_of(4, seed);
    job.micro_batch_seconds = kMicroBatch;
    for (size_t m = 1; m < 4; ++m) job.machines[m].comes_later = true;
    job.before_work = [&](hemiola::Run& run, size_t machine, FleetWork work) {
      if (work == FleetWork::loading) processes[machine] = Awkward(random.below(1'000'000));
      if (work == FleetWork::micro_batch)
        run.spend(processes[machine].next_compilation() * kMicroBatch);
    };
    UnequalFleet::run(job, [&](UnequalFleet& fleet) {
      for (size_t m = 1; m < 4; ++m) {
        const auto has_passed = [&] {
          return std::ranges::any_of(fleet.verdicts, [&](const MachineJudged& verdict) {
            return verdict.machine == std::to_string(m) && verdict.takes_part;
          });
        };
        fleet.steps_in(300);
        fleet.add(m);
        for (int minute = 0; minute < 240 && !has_passed(); ++minute) fleet.steps_in(60);
        EXPECT_TRUE(has_passed()) << "machine " << m << "; " << replay(seed);
      }
    });
  }
}

TEST(LostTime, A_newcomer_whose_first_micro_batches_compile_passes_its_trial) {
  FleetJob job = job_of(2, 1);
  job.micro_batch_seconds = 0.1;
  job.machines[1].comes_later = true;
  int micro_batches = 0;
  job.before_work = [&](hemiola::Run& run, size_t machine, FleetWork work) {
    if (machine == 1 && work == FleetWork::micro_batch && ++micro_batches <= 3) run.spend(20);
  };
  UnequalFleet::run(job, [&](UnequalFleet& fleet) {
    fleet.settle();
    fleet.add(1);
    fleet.steps_in(600);
    EXPECT_EQ(fleet.generation(), 2u);
  });
}

TEST(LostTime, A_newcomer_that_compiles_for_longer_than_the_hang_limit_gets_in_at_a_later_try) {
  for (const double compiling : {100, 200}) {
    FleetJob job = job_of(2, 1);
    job.machines[1].comes_later = true;
    int processes = 0;
    bool is_cold = false;
    job.before_work = [&](hemiola::Run& run, size_t machine, FleetWork work) {
      if (machine == 0) return;
      if (work == FleetWork::loading) is_cold = true, ++processes;
      if (work == FleetWork::micro_batch && std::exchange(is_cold, false)) run.spend(compiling);
    };
    UnequalFleet::run(job, [&](UnequalFleet& fleet) {
      fleet.steps_in(300);
      fleet.add(1);
      for (int hour = 0; hour < 12 && fleet.computed_by(1) < 100; ++hour) fleet.steps_in(kHour);
      EXPECT_TRUE(fleet.takes_part(1)) << compiling;
      EXPECT_GT(processes, 1);
    });
  }
}

TEST(LostTime, A_silent_machine_costs_exact_steps_about_three_seconds) {
  for (size_t machine = 0; machine < 4; ++machine) {
    FleetJob job{.machines = std::vector<FleetMachine>(4), .values = 64, .seed = machine};
    UnequalFleet::run(job, [&](UnequalFleet& fleet) {
      fleet.steps_in(10);
      fleet.cut_off(machine, seconds(2.5));
      fleet.steps_in(120);
      EXPECT_EQ(fleet.generation(), 1u);
      fleet.cut_off(machine, seconds(100));
      fleet.steps_in(20);
      EXPECT_LT(fleet.longest_step(), 4);
      EXPECT_FALSE(fleet.takes_part(machine));
    });
  }
}

TEST(LostTime, A_node_is_not_charged_for_the_time_in_which_the_launcher_could_not_remove_it) {
  UnequalFleet::run(job_of(3, 1), [](UnequalFleet& fleet) {
    fleet.steps_in(30);
    fleet.lose_store(seconds(200), /*unnoticed=*/seconds(40));
    fleet.lose(2);
    fleet.steps_in(210);
    fleet.add(2);
    fleet.steps_in(60);
    EXPECT_TRUE(fleet.takes_part(2));
  });
}

TEST(LostTime, A_waiting_machine_that_has_gone_silent_is_admitted_only_when_it_answers_again) {
  FleetJob job{.machines = {{}, {}, {.comes_later = true}},
               .values = 64,
               .micro_batch_seconds = 2,
               .settings = {"cluster.admit=all"}};
  UnequalFleet::run(job, [&](UnequalFleet& fleet) {
    fleet.measure(1, 1);  // a step of 16 s begins
    fleet.add(2);
    fleet.steps_in(5);
    fleet.cut_off(2, seconds(100));
    fleet.steps_in(90);
    EXPECT_EQ(fleet.generation(), 1u);
    fleet.steps_in(90);
    EXPECT_TRUE(fleet.takes_part(2));
  });
}

}  // namespace
}  // namespace hemiola::test
