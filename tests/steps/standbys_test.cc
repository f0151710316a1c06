// Adding a machine must not slow the job, and one that helps must take part. The oracle is the time
// of the simulated steps, beside that of the same fleet with the machine forced in.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <cmath>

#include "hemiola/core/random.h"
#include "tests/steps/unequal_fleet.h"
#include "tests/support/seeds.h"

namespace hemiola::test {
namespace {

constexpr const char* kAdmitAll = "cluster.admit=all";
constexpr const char* kCompress = "sync.compress=quantise(8)";
const FleetMachine kNear = {}, kNewNear = {.comes_later = true};
const FleetMachine kNewHome = {
    .up = 2 * kMegabit, .down = 10 * kMegabit, .latency = milliseconds(20), .comes_later = true};

FleetJob random_job(uint64_t seed) {
  Random random(seed);
  const auto between = [&](double low, double high) {
    return low * std::pow(high / low, random.uniform(0, 1));
  };
  FleetJob job{.values = static_cast<size_t>(between(2'000, 150'000)),
               .micro_batches = static_cast<uint32_t>(between(1, 48)),
               .noise = random.uniform(0, 0.2),
               .seed = seed};
  job.micro_batch_seconds = between(0.1, 3) / job.micro_batches;
  for (uint64_t left = 2 + random.below(4); left > 0; --left) {
    const double down = between(10, 10'000) * kMegabit;
    job.machines.push_back({.speed = between(1 / std::sqrt(50), std::sqrt(50)),
                            .up = std::max(down / between(1, 5), 10 * kMegabit),
                            .down = down,
                            .latency = seconds(between(20e-6, 0.05)),  // a round trip has four
                            .nodes = random.chance(0.2) ? 2u : 1u,
                            .is_launchers = job.machines.empty() && random.chance(0.5),
                            .comes_later = left == 1});
  }
  return job;
}

enum class Admission : uint8_t { judged, everybody, nobody };

struct Tally {
  int helpful = 0, harmful = 0;
};

// Returns a description of the violation, or an empty string.
std::string check_added_machine(uint64_t seed, Admission admission, Tally& tally) {
  FleetJob job = random_job(seed), forced = job;
  const size_t added = job.machines.size() - 1;
  job.machines[added].is_launchers = admission == Admission::everybody;
  forced.machines.clear();
  double before = 0, after = 0, with_it = 0;
  bool is_admitted = false;
  std::map<uint64_t, uint64_t> hashes;
  std::string log;
  UnequalFleet::run(job, [&](UnequalFleet& fleet) {
    fleet.settle(), fleet.settle();
    before = fleet.measure(30, 60);
    for (size_t m = 0; m <= added; ++m) {
      if (m == added || fleet.takes_part(m)) forced.machines.push_back(job.machines[m]);
    }
    if (admission != Admission::nobody) fleet.add(added);
    fleet.settle();
    after = fleet.measure(30, 60);
    is_admitted = fleet.takes_part(added);
    hashes = fleet.hashes;
    for (const MachineJudged& verdict : fleet.verdicts) log += "\n" + verdict.text;
  });
  forced.settings = {kAdmitAll};
  forced.machines.back().comes_later = false;
  UnequalFleet::run(forced, [&](UnequalFleet& fleet) {
    fleet.measure(0, 10);
    with_it = fleet.measure(30, 60);
    for (const auto& [step, hash] : fleet.hashes)
      EXPECT_EQ(hashes.emplace(step, hash).first->second, hash);
  });
  const bool helps = before / with_it >= 1.2;
  tally.helpful += helps;
  tally.harmful += with_it > 1.05 * before;
  const std::string times =
      fmt::format(": {:.3f} s before, {:.3f} s after, {:.3f} s if forced", before, after, with_it);
  if (after > 1.05 * before) return "slowed" + times + log;
  return helps && !is_admitted ? "left out" + times + log : "";
}

TEST(Standbys, An_added_machine_costs_at_most_5_percent_and_one_that_gains_20_takes_part) {
  const Seeds all_seeds = seeds(6, 300);
  Tally tally;
  for (const uint64_t seed : all_seeds) {
    const std::string hint = replay(seed);
    EXPECT_EQ(check_added_machine(seed, Admission::judged, tally), "") << hint;
  }
  std::printf("  %d added machines would help, and %d would harm\n", tally.helpful, tally.harmful);
  if (all_seeds.size() < 100) return;
  EXPECT_GT(tally.helpful, std::ssize(all_seeds) / 8);
  EXPECT_GT(tally.harmful, std::ssize(all_seeds) / 8);
}

TEST(Standbys, The_oracle_notices_if_everybody_or_nobody_is_admitted) {
  for (const auto& [admission, flaw] :
       {std::pair(Admission::everybody, "slowed"), {Admission::nobody, "left out"}}) {
    Tally tally;
    bool is_caught = false;
    for (uint64_t seed = 1; seed <= 30 && !is_caught; ++seed)
      is_caught = check_added_machine(seed, admission, tally).starts_with(flaw);
    EXPECT_TRUE(is_caught) << flaw;
  }
}

TEST(Standbys, A_hopeless_link_is_refused_without_a_pause_and_a_good_one_is_told_its_gain) {
  UnequalFleet::run({.machines = {kNear, kNewHome, kNewNear}}, [](UnequalFleet& fleet) {
    const double before = fleet.measure(10, 5);
    fleet.add(1);
    fleet.measure(10, 5);
    EXPECT_EQ(fleet.generation(), 1u);
    EXPECT_LT(fleet.longest_step(), 1.1 * before);
    fleet.add(2);
    fleet.measure(10, 5);
    const double after = fleet.measure(5, 5);
    ASSERT_EQ(fleet.verdicts.size(), 2u);
    EXPECT_EQ(fleet.verdicts[0].problem, "bandwidth");
    EXPECT_NE(fleet.verdicts[0].text.find("at 2.0 Mbit/s"), std::string::npos)
        << fleet.verdicts[0].text;
    EXPECT_NE(fleet.verdicts[0].text.find("Only 0 holds the model"), std::string::npos);
    EXPECT_TRUE(fleet.verdicts[1].takes_part);
    EXPECT_NEAR(fleet.verdicts[1].step_without, before, before / 20);
    EXPECT_NEAR(fleet.verdicts[1].step_with, after, after / 20);
  });
}

TEST(Standbys, A_newcomer_does_not_wait_for_many_long_steps) {
  UnequalFleet::run({.machines = {kNear, kNewNear}, .micro_batch_seconds = 1},
                    [](UnequalFleet& fleet) {
                      fleet.add(1);
                      fleet.measure(0, 3);
                      EXPECT_TRUE(fleet.takes_part(1));
                      fleet.measure(0, 3);
                      EXPECT_EQ(fleet.verdicts.size(), 1u);
                    });
}

TEST(Standbys, A_newcomer_does_not_wait_for_a_long_step_in_which_nobody_is_probed) {
  const FleetJob job{.machines = {kNear, kNewNear, kNewNear, kNewNear, kNewNear},
                     .micro_batch_seconds = 1};
  UnequalFleet::run(job, [](UnequalFleet& fleet) {
    fleet.measure(0, 0);
    for (size_t machine = 1; machine <= 4; ++machine) fleet.add(machine), fleet.measure(0, 1);
    EXPECT_TRUE(fleet.takes_part(1));
  });
}

TEST(Standbys, The_short_last_step_of_an_epoch_does_not_stand_for_the_others) {
  for (const uint32_t epoch_steps : {2, 3, 5}) {
    for (const double micro_batch_seconds : {0.01, 0.6}) {
      SCOPED_TRACE(fmt::format("{} steps, {} s", epoch_steps, micro_batch_seconds));
      const FleetJob job{.machines = {kNear, kNewNear},
                         .micro_batch_seconds = micro_batch_seconds,
                         .epoch_steps = epoch_steps};
      UnequalFleet::run(job, [&](UnequalFleet& fleet) {
        fleet.add(1);
        fleet.settle();
        EXPECT_TRUE(fleet.takes_part(1));
        ASSERT_EQ(fleet.verdicts.size(), 1u);
        EXPECT_EQ(fleet.verdicts[0].problem, "");
        EXPECT_NEAR(fleet.verdicts[0].step_without / micro_batch_seconds, job.micro_batches, 2);
      });
    }
  }
}

// The link carries the rounds, but the state only in minutes.
TEST(Standbys, A_trial_that_would_stop_the_job_for_long_waits_until_it_might_have_paid) {
  const FleetMachine thin{.up = 2 * kMegabit, .down = 2 * kMegabit, .comes_later = true};
  const FleetJob job{.machines = {kNear, thin},
                     .values = 1'000'000,
                     .micro_batch_seconds = 1,
                     .scheme = "diloco(4)",
                     .settings = {"sync.warm_start=0"}};
  UnequalFleet::run(job, [](UnequalFleet& fleet) {
    fleet.measure(0, 4);
    fleet.add(1);
    fleet.measure(0, 1);
    EXPECT_EQ(fleet.generation(), 1u);
    ASSERT_EQ(fleet.verdicts.size(), 1u);
    EXPECT_EQ(fleet.verdicts[0].problem, "transfer");
    fleet.measure(0, 8);
    EXPECT_TRUE(fleet.takes_part(1));
  });
}

TEST(Standbys, A_replacement_needs_no_trial_if_its_link_is_as_good_as_one_that_has_passed) {
  for (const double megabits : {1000, 100}) {
    const FleetMachine replacement{
        .up = megabits * kMegabit, .down = megabits * kMegabit, .comes_later = true};
    UnequalFleet::run({.machines = {kNear, kNewNear, replacement, kNewNear}},
                      [&](UnequalFleet& fleet) {
                        fleet.add(1);
                        fleet.settle();
                        fleet.lose(1);
                        fleet.add(2);
                        fleet.settle();
                        EXPECT_TRUE(fleet.takes_part(2));
                        const size_t trials = fleet.verdicts.size();
                        EXPECT_EQ(trials, megabits == 1000 ? 1u : 2u);
                        fleet.add(3);  // which replaces nobody
                        fleet.settle();
                        EXPECT_EQ(fleet.verdicts.size(), trials + 1);
                      });
  }
}

TEST(Standbys, With_long_steps_a_replacement_is_tried_against_a_predicted_step) {
  UnequalFleet::run({.machines = {kNear, kNear, kNear, kNewNear}, .micro_batch_seconds = 2},
                    [](UnequalFleet& fleet) {
                      const double step = fleet.measure(0, 4);
                      fleet.lose(2);
                      fleet.add(3);
                      fleet.measure(0, 3);
                      EXPECT_TRUE(fleet.takes_part(3));
                      fleet.settle();
                      ASSERT_EQ(fleet.verdicts.size(), 1u);
                      EXPECT_NEAR(fleet.verdicts[0].step_without, 1.4 * step, 0.2 * step);
                    });
}

// A step of the first machine alone is so long that the slow link gets a trial.
TEST(Standbys, A_slow_link_is_judged_after_the_machines_that_come_with_it) {
  for (const bool has_company : {false, true}) {
    const FleetJob job{.machines = {kNear, kNewHome, kNewNear, kNewNear},
                       .micro_batch_seconds = 0.12};
    UnequalFleet::run(job, [&](UnequalFleet& fleet) {
      for (size_t machine = 1; machine < (has_company ? 4 : 2); ++machine) fleet.add(machine);
      fleet.settle();
      EXPECT_EQ(fleet.generation(), has_company ? 2u : 3u);
      EXPECT_FALSE(fleet.takes_part(1));
    });
  }
}

// The second machine needs a dozen steps for the state, and others come meanwhile. In the larger
// job its all-reduce takes so long that it is overdue.
TEST(Standbys, A_late_member_gives_way_only_to_machines_that_would_make_its_link_hopeless) {
  const auto behind = [](double megabits) {
    return FleetMachine{
        .up = megabits * kMegabit, .down = megabits * kMegabit, .comes_later = true};
  };
  for (const auto& [size, late, others, gives_way] : {std::tuple(1u, 2.0, 1000.0, true),
                                                      {5, 2, 1000, true},
                                                      {1, 2, 2, false},
                                                      {1, 8, 1000, false}}) {
    SCOPED_TRACE(fmt::format("size {}, {} and {} Mbit/s", size, late, others));
    const FleetJob job{.machines = {kNear, behind(late), behind(others), behind(others)},
                       .values = 110'000 * size,
                       .micro_batch_seconds = 0.5 * size,
                       .transfer = {.chunk_bytes = 32 << 10},
                       .ballast_bytes = static_cast<size_t>(120 * size * late * kMegabit)};
    UnequalFleet::run(job, [gives_way = gives_way](UnequalFleet& fleet) {
      const double alone = fleet.measure(0, 3);
      fleet.add(1);
      while (!fleet.takes_part(1)) fleet.measure(0, 1);
      fleet.measure(0, 2);
      fleet.add(2), fleet.add(3);
      fleet.steps_in(7 * alone);
      EXPECT_EQ(fleet.computed_by(1), 0u);
      ASSERT_EQ(fleet.takes_part(1), !gives_way);
      EXPECT_EQ(fleet.computed_by(2) > 0 && fleet.computed_by(3) > 0, gives_way);
      if (!gives_way) return;
      fleet.lose(2), fleet.lose(3);
      fleet.steps_in(30 + 5 * alone);
      EXPECT_TRUE(fleet.takes_part(1)) << "it has not failed a trial";
    });
  }
}

TEST(Standbys, A_link_that_is_too_slow_for_plain_sums_may_carry_compressed_ones) {
  const FleetMachine slow{.up = 4 * kMegabit, .down = 4 * kMegabit, .comes_later = true};
  for (const bool compresses : {false, true}) {
    FleetJob job{.machines = {kNear, slow}};
    if (compresses) job.settings = {kCompress};
    UnequalFleet::run(job, [&](UnequalFleet& fleet) {
      const double before = fleet.measure(10, 5);
      fleet.add(1);
      fleet.measure(20, 10);
      EXPECT_EQ(fleet.takes_part(1), compresses);
      EXPECT_EQ(fleet.measure(5, 5) < 0.8 * before, compresses);
      ASSERT_EQ(fleet.verdicts.size(), 1u);
      EXPECT_NE(fleet.verdicts[0].text.contains("sync.compress"), compresses);
    });
  }
}

TEST(Standbys, A_machine_without_work_is_told_so_unless_it_is_the_faster_one) {
  for (const auto& [micro_batches, speed, problem] :
       {std::tuple(1u, 1.0, "few_micro_batches"), {4, 0.05, "slow_compute"}, {1, 2, ""}}) {
    const FleetJob job{.machines = {kNear, {.speed = speed, .comes_later = true}},
                       .values = 100,
                       .micro_batches = micro_batches};
    UnequalFleet::run(job, [problem = std::string(problem)](UnequalFleet& fleet) {
      fleet.add(1);
      fleet.measure(20, 5);
      ASSERT_EQ(fleet.verdicts.size(), 1u);
      EXPECT_EQ(fleet.verdicts[0].problem, problem);
      EXPECT_EQ(fleet.takes_part(1), problem.empty());
      EXPECT_NE(fleet.verdicts[0].text.find("idle"), std::string::npos);
    });
  }
}

TEST(Standbys, A_member_whose_link_collapses_waits_until_it_has_recovered) {
  // DiLoCo can live with 0.2 Mbit/s.
  const std::pair<std::string, double> cases[] = {{"", 0.2}, {"", 0.02}, {"diloco(10)", 0.02}};
  for (const auto& [scheme, megabits] : cases) {
    for (const size_t victim : {0, 1, 2}) {
      SCOPED_TRACE(fmt::format("{} machine {} at {} Mbit/s", scheme, victim, megabits));
      FleetJob job{.machines = {kNear, kNear, kNear}, .scheme = scheme};
      if (!scheme.empty()) job.settings = {"sync.warm_start=0"};
      UnequalFleet::run(job, [&, megabits = megabits](UnequalFleet& fleet) {
        const double before = fleet.measure(15, 5);
        fleet.set_bandwidth(victim, megabits * kMegabit);
        fleet.settle();
        for (const size_t m : {0, 1, 2}) EXPECT_EQ(fleet.takes_part(m), m != victim);
        EXPECT_LT(fleet.measure(10, 5), 1.6 * before);
        fleet.set_bandwidth(victim, 1000 * kMegabit);
        fleet.measure(300, 5);
        EXPECT_TRUE(fleet.takes_part(victim));
      });
    }
  }
}

TEST(Standbys, Of_machines_that_have_joined_together_only_the_one_that_becomes_slow_goes) {
  for (const bool is_launchers : {false, true}) {
    bool is_slow = false;
    FleetJob job{.machines = {{.is_launchers = is_launchers}, kNewNear, kNewNear, kNewNear},
                 .values = 64,
                 .micro_batches = 12,
                 .micro_batch_seconds = 0.2};
    job.before_work = [&](hemiola::Run& run, size_t machine, FleetWork work) {
      if (is_slow && machine == 2 && work == FleetWork::update) run.spend(2);
    };
    UnequalFleet::run(job, [&](UnequalFleet& fleet) {
      for (const size_t m : {1, 2, 3}) fleet.add(m);
      fleet.settle();
      ASSERT_EQ(fleet.generation(), 2u);
      is_slow = true;
      fleet.steps_in(45);
      for (const size_t m : {0, 1, 2, 3}) EXPECT_EQ(fleet.takes_part(m), m != 2) << m;
      EXPECT_EQ(fleet.verdicts.back().problem, "slow_update");
      EXPECT_LT(fleet.measure(), 1);
    });
  }
}

TEST(Standbys, A_standby_takes_part_when_the_loss_of_a_member_makes_it_useful) {
  const FleetMachine modest{.up = 10 * kMegabit, .down = 10 * kMegabit, .comes_later = true};
  UnequalFleet::run({.machines = {kNear, {.speed = 8}, modest}}, [](UnequalFleet& fleet) {
    fleet.add(2);
    fleet.measure(10, 5);
    EXPECT_FALSE(fleet.takes_part(2));
    fleet.lose(1);
    fleet.measure(45, 5);
    EXPECT_FALSE(fleet.verdicts.front().takes_part);
    EXPECT_TRUE(fleet.takes_part(2));
  });
}

TEST(Standbys, Noise_does_not_make_machines_come_and_go) {
  for (const uint64_t seed : seeds(2, 20)) {
    // Each of the two costs about as much as it brings.
    const FleetMachine marginal{.speed = 0.3, .up = 7 * kMegabit, .down = 7 * kMegabit};
    FleetJob job{.machines = {kNear, marginal, marginal},
                 .values = 20'000,
                 .micro_batches = 8,
                 .micro_batch_seconds = 0.1,
                 .noise = 0.8,
                 .seed = seed};
    job.machines[2].comes_later = true;
    UnequalFleet::run(job, [&](UnequalFleet& fleet) {
      fleet.add(2);
      fleet.measure(3600, 5);
      // An hour has room for two more trials of each, and a trial takes two generations.
      EXPECT_LE(fleet.generation(), 12u) << replay(seed);
    });
  }
}

TEST(Standbys, The_overrides_keep_a_harmful_machine_and_say_what_it_costs) {
  FleetMachine slow = kNewHome, launchers = kNewHome;
  slow.comes_later = launchers.comes_later = false;
  launchers.is_launchers = true;
  for (const auto& [job, reason] :
       {std::pair(FleetJob{.machines = {kNear, slow}, .settings = {"cluster.min_nodes=2"}},
                  "--min-nodes"),
        {{.machines = {kNear, slow}, .settings = {kAdmitAll}}, kAdmitAll},
        {{.machines = {launchers, kNear, kNear}}, "-n 0"}}) {
    UnequalFleet::run(job, [&, reason = reason](UnequalFleet& fleet) {
      fleet.settle();
      const bool is_about_launcher = reason == std::string("-n 0");
      EXPECT_TRUE(fleet.takes_part(0));
      EXPECT_EQ(fleet.takes_part(1), !is_about_launcher);
      ASSERT_FALSE(fleet.verdicts.empty());
      EXPECT_EQ(fleet.verdicts[0].problem, "bandwidth");
      EXPECT_NE(fleet.verdicts[0].text.find(reason), std::string::npos) << fleet.verdicts[0].text;
    });
  }
}

TEST(Standbys, A_good_machine_replaces_one_that_only_min_nodes_keeps) {
  FleetMachine slow = kNewHome;
  slow.comes_later = false;
  UnequalFleet::run({.machines = {kNear, slow, kNewNear}, .settings = {"cluster.min_nodes=2"}},
                    [](UnequalFleet& fleet) {
                      fleet.settle();
                      const double before = fleet.measure();
                      fleet.add(2);
                      fleet.settle();
                      EXPECT_FALSE(fleet.takes_part(1));
                      EXPECT_TRUE(fleet.takes_part(2));
                      EXPECT_LT(fleet.measure(), before / 2);
                    });
}

TEST(Standbys, A_link_that_has_collapsed_costs_a_minute_although_its_steps_still_end) {
  UnequalFleet::run({.machines = {kNear, kNewNear}, .values = 500'000}, [](UnequalFleet& fleet) {
    fleet.add(1);
    fleet.measure(15, 5);
    fleet.set_bandwidth(1, 1.2 * kMegabit);  // a step takes 20 s
    fleet.measure(0, 4);
    EXPECT_FALSE(fleet.takes_part(1));
    EXPECT_EQ(fleet.generation(), 3u);
    EXPECT_NE(fleet.verdicts.back().text.find("at 1."), std::string::npos)
        << fleet.verdicts.back().text;
  });
}

TEST(Standbys, A_long_evaluation_during_a_trial_does_not_cost_a_good_machine) {
  for (const std::string scheme : {"", "gossip", "ssp(3)"}) {
    const bool has_table = scheme == "ssp(3)";
    const FleetJob job{.machines = {kNear, kNewNear},
                       .noise = 0.02,  // or waiting for the slower evaluation would eat the gain
                       .scheme = scheme,
                       .has_table = has_table,
                       .evaluates_every = scheme.empty() ? 2u : 5u};
    UnequalFleet::run(job, [&](UnequalFleet& fleet) {
      fleet.measure(0, 20);
      fleet.add(1);
      fleet.measure(0, 60);
      EXPECT_EQ(fleet.generation(), 2u) << scheme << ": " << fleet.verdicts.at(0).text;
    });
  }
}

TEST(Standbys, A_machine_that_was_lost_is_probed_again_before_it_returns) {
  UnequalFleet::run({.machines = {kNear, kNewNear}}, [](UnequalFleet& fleet) {
    fleet.add(1);
    fleet.measure(15, 5);
    fleet.lose(1);
    fleet.set_bandwidth(1, kMegabit);
    fleet.measure(15, 5);
    fleet.add(1);
    fleet.measure(30, 5);
    EXPECT_EQ(fleet.generation(), 3u);
    EXPECT_EQ(fleet.verdicts.back().problem, "bandwidth");
  });
}

TEST(Standbys, A_machine_that_is_hopeless_in_the_warm_start_takes_part_in_diloco) {
  const FleetJob job{.machines = {kNear, kNewHome},
                     .scheme = "diloco(10)",
                     .settings = {"sync.warm_start_limit=30"}};
  UnequalFleet::run(job, [](UnequalFleet& fleet) {
    fleet.add(1);
    const double before = fleet.measure(0, 25);
    EXPECT_FALSE(fleet.takes_part(1));
    EXPECT_NE(fleet.verdicts.at(0).text.find("sync.warm_start=0"), std::string::npos);
    fleet.measure(0, 30);
    EXPECT_TRUE(fleet.takes_part(1));
    fleet.measure(60, 5);
    EXPECT_LT(fleet.measure(), 0.55 * before);
  });
}

TEST(Standbys, A_job_with_a_table_tries_a_machine_and_keeps_it_if_it_needs_the_memory) {
  for (const std::string memory : {"cluster.memory_mb=1000", "cluster.memory_mb=40"}) {
    const FleetJob job{.machines = {kNear, kNewNear, {.speed = 0.1, .comes_later = true}},
                       .values = 5'000'000,
                       .micro_batches = 60,
                       .settings = {memory},
                       .has_table = true};
    UnequalFleet::run(job, [&](UnequalFleet& fleet) {
      const double alone = fleet.measure(0, 5);
      fleet.add(1);
      fleet.measure(40, 5);
      const double before = fleet.measure(0, 5);
      EXPECT_LT(before, 0.7 * alone);
      fleet.add(2);
      fleet.measure(120, 5);
      const bool is_needed = memory.ends_with("=40");
      EXPECT_EQ(fleet.takes_part(2), is_needed);
      EXPECT_EQ(fleet.measure(0, 5) > 1.05 * before, is_needed);
      ASSERT_EQ(fleet.verdicts.size(), 2u);
      EXPECT_EQ(fleet.verdicts[1].problem, "no_gain");
    });
  }
}

TEST(SlowNodes, Nobody_waits_for_one_and_it_gets_work_when_it_is_fast_again) {
  for (const std::string scheme : {"", "gossip", "diloco"}) {
    SCOPED_TRACE(scheme);
    FleetJob job{.machines = {kNear, kNear},
                 .values = 1000,
                 .micro_batches = 8,
                 .scheme = scheme,
                 .settings = {kAdmitAll}};
    if (scheme == "diloco") job.settings.push_back("sync.warm_start=0");
    double without = 0;
    UnequalFleet::run(job, [&](UnequalFleet& fleet) { without = fleet.measure(); });
    job.machines.push_back(kNear);
    UnequalFleet::run(job, [&](UnequalFleet& fleet) {
      fleet.measure(5, 5);
      fleet.slow_down(2, 30, seconds(330));
      fleet.measure(20, 5);
      const uint64_t computed = fleet.computed_by(2);
      EXPECT_LT(fleet.measure(300, 5), 1.02 * without);
      EXPECT_LT(fleet.computed_by(2), computed + 5) << "a pause would have to wait for those";
      fleet.measure(160, 5);
      EXPECT_LT(fleet.measure(10, 5), 0.8 * without);
    });
  }
}

TEST(SlowLinks, A_distant_node_does_not_pay_a_round_trip_for_each_micro_batch) {
  const FleetJob job{.machines = {kNear, {.latency = milliseconds(75)}},
                     .values = 1000,
                     .micro_batches = 40,
                     .micro_batch_seconds = 0.11,
                     .settings = {kAdmitAll}};
  UnequalFleet::run(job, [](UnequalFleet& fleet) {
    fleet.measure(0, 3);
    EXPECT_GT(40 * 0.11 / fleet.measure(), 1.45);
  });
}

// A node's sums for the other take 8 MB, and just over 1 MB when they are packed.
TEST(SlowLinks, A_window_that_holds_the_packed_sums_fills_a_long_link) {
  constexpr double kRoundTrip = 0.15;
  const auto step_seconds = [](double round_trip, size_t window_bytes) {
    const FleetJob job{.machines = {kNear, {.latency = seconds(round_trip / 2)}},
                       .values = 2'000'000,
                       .micro_batches = 2,
                       .micro_batch_seconds = 1,
                       .noise = 0,
                       .settings = {kAdmitAll, kCompress},
                       .tuning = {.window_bytes = window_bytes}};
    double step = 0;
    UnequalFleet::run(job, [&](UnequalFleet& fleet) {
      fleet.measure(0, 3);
      step = fleet.measure(0, 2);
    });
    return step;
  };
  const double unbounded = step_seconds(kRoundTrip, SIZE_MAX);
  EXPECT_LT(unbounded, step_seconds(0, SIZE_MAX) + 5 * kRoundTrip);  // those of the protocol
  EXPECT_LT(step_seconds(kRoundTrip, 2 << 20), unbounded + kRoundTrip / 2);
  EXPECT_GT(step_seconds(kRoundTrip, 128 << 10), unbounded + 2 * kRoundTrip);
}

TEST(SlowLinks, The_state_crosses_one_once_however_many_nodes_are_behind_it) {
  constexpr size_t kValues = 1'000'000;
  constexpr double kDown = 10 * kMegabit, kOnce = sizeof(float) * kValues / kDown;
  for (const auto sabotage : {transfer::Sabotage::none, transfer::Sabotage::ignores_relays}) {
    const FleetJob job{
        .machines = {kNear,
                     {.down = kDown, .latency = milliseconds(20), .nodes = 4, .comes_later = true}},
        .values = kValues,
        .micro_batches = 5,
        .scheme = "gossip(50)",
        .settings = {kAdmitAll},
        .transfer = {.sabotage = sabotage}};
    UnequalFleet::run(job, [&](UnequalFleet& fleet) {
      fleet.add(1);
      fleet.measure(0, 20);
      EXPECT_TRUE(fleet.takes_part(1));
      EXPECT_EQ(fleet.longest_step() < 1.5 * kOnce, sabotage == transfer::Sabotage::none)
          << fleet.longest_step() / kOnce;
    });
  }
}

TEST(SlowLinks, Averaging_that_holds_up_the_heartbeats_costs_no_node) {
  const FleetJob job{.machines = {kNear, {.up = 2 * kMegabit}},
                     .values = 1'000'000,
                     .micro_batches = 2,
                     .micro_batch_seconds = 1,
                     .scheme = "gossip",
                     .settings = {kAdmitAll}};
  UnequalFleet::run(job, [](UnequalFleet& fleet) {
    fleet.measure(60, 5);
    EXPECT_EQ(fleet.generation(), 1u);
  });
}

}  // namespace
}  // namespace hemiola::test
