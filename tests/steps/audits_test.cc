// The oracles of audits, second opinions and verdicts, on simulated jobs whose nodes all run the
// same program. Healthy machines must never be accused, however differently they compute. A faulty
// one must be left out if it does harm, and otherwise be named or leave no trace in the model.
#include <gtest/gtest.h>

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstring>
#include <limits>
#include <memory>

#include "hemiola/core/exit_status.h"
#include "tests/steps/faulty_job.h"
#include "tests/support/seeds.h"

namespace hemiola::test {
namespace {

using Process = FaultyJob::Process;

constexpr float kNaN = std::numeric_limits<float>::quiet_NaN();

void scale(std::span<float> gradient, double factor) {
  for (float& value : gradient) value = static_cast<float>(value * factor);
}

Hardware draw_machines(Random& random, uint32_t least_machines) {
  const auto machines = static_cast<uint32_t>(least_machines + random.below(2));
  Hardware hardware{.first_nodes = static_cast<uint32_t>(std::max(machines, 2u) + random.below(2))};
  for (uint32_t node = 0; node < kMaxNodes; ++node)
    hardware.machines.push_back(node < machines ? node : random.below(machines));
  return hardware;
}

// ---- Healthy machines

enum Nature : uint64_t {
  kOtherRounding,
  kUndeclaredRounding,
  kNondeterministicKernels,
  kOwnGenerator,
  kOtherDropout,
  kOverflowsOfScaler,
  kOverflowAtTheLimit,  // of the scaler, in machines that seem alike
  kAwkward,
  kConverged,  // so that its gradient is mostly rounding
  kNatures
};

// The control has machines that claim to draw the same dropout masks, but do not.
Hardware healthy_hardware(uint64_t seed, bool hides_devices = false) {
  const auto random = std::make_shared<Random>(mix(seed, 1));
  Hardware hardware = draw_machines(*random, 1);
  const double chance = std::array{0.02, 0.2, 0.5, 0.9, 1.0}[random->below(5)];
  const bool affects_all = random->chance(0.5), has_two_classes = random->chance(0.4);
  hardware.adapt = [=, machines = hardware.machines](NodeId node, Training& training) {
    const uint64_t kind = machines[node.value] % 2;
    const uint64_t nature = seed % kNatures;
    if (nature == kOtherRounding || nature == kOverflowsOfScaler ||
        (!hides_devices && (nature == kOtherDropout || has_two_classes)))
      training.rounding = std::to_string(kind);
    training.has_loss_scaler = nature == kOverflowsOfScaler || nature == kOverflowAtTheLimit;
    training.has_awkward_noise = nature == kAwkward;
    training.after_gradient = [=](uint64_t step, std::span<float> gradient) {
      if (nature <= kUndeclaredRounding && kind == 1) scale(gradient, 1 + 2e-7);
      if (nature == kNondeterministicKernels && (affects_all || kind == 1) &&
          random->chance(chance))
        scale(gradient, 1 + 1e-4 * random->normal());
      if (nature == kOwnGenerator && random->chance(chance * 0.9)) scale(gradient, -1);
      if (nature == kConverged && step > 1) {
        scale(gradient, 0.002);
        Random of_machine(mix(step, kind));
        for (float& value : gradient) value += static_cast<float>(0.002 * of_machine.normal());
      }
      if (nature == kOtherDropout) scale(gradient.subspan(10 * kind, 10), 0);
      if (nature == kOverflowsOfScaler && (step < 2 || (step < 9 && kind == 1))) gradient[0] = kNaN;
      if (nature == kOverflowAtTheLimit && (step == 4 || step == 5) && kind == 1)
        gradient[0] = kNaN;
    };
    training.after_step = [=](Run&, uint64_t, float& weight) {
      if (nature <= kUndeclaredRounding && kind == 1) weight *= 1 + 1e-6F;
    };
  };
  return hardware;
}

bool is_accused(const Process& process) {
  return process.error && (is_exclusion(*process.error) || process.error == ErrorCode::disputed);
}

TEST(Audits, No_healthy_machine_is_accused_whatever_fails) {
  const Seeds all_seeds = seeds(450, 6'300);
  Tally tally;
  for (const uint64_t seed : all_seeds) {
    const std::string replay_hint = replay(seed);
    FaultyJob job(seed, Sabotage::none, all_seeds.size() == 1, {}, healthy_hardware(seed));
    if (seed % kNatures == kAwkward) job.with_awkward_timing();
    if (seed / kNatures % 3 == 0) job.with_slow_loading();
    if (seed / kNatures % 2 == 0) job.with_unequal_sizes();
    ASSERT_EQ(job.run({}, tally), "") << replay_hint;
    ASSERT_TRUE(std::ranges::none_of(job.processes(), is_accused)) << replay_hint;
  }
  if (all_seeds.size() < 100) return;
  EXPECT_GT(tally.finished, all_seeds.size() * 95 / 100);
  EXPECT_GT(tally.joins, all_seeds.size() / 2);
}

TEST(Audits, A_huge_gradient_among_several_that_were_computed_at_once_is_confirmed) {
  Training training{.micro_batches = 19};
  training.after_gradient = [](uint64_t step, std::span<float> gradient) {
    if (step == 3 && gradient[0] > gradient[1] + 2) gradient[2] = 1e12;
  };
  for (const uint64_t seed : seeds(20, 200)) {
    uint32_t repeats = 0;
    const Hardware hardware{.machines = {0, 1, 2, 3, 4, 5},
                            .first_nodes = 3,
                            .has_crashes = false,
                            .on_log = [&](Instant, std::string_view line) {
                              repeats += line.contains("step 4 is repeated");
                              EXPECT_FALSE(line.contains("differs")) << line << replay(seed);
                            }};
    Tally tally;
    FaultyJob job(seed, Sabotage::none, false, training, hardware);
    EXPECT_EQ(job.with_unequal_sizes().run({}, tally), "") << replay(seed);
    EXPECT_EQ(repeats, 1u) << replay(seed);
  }
}

TEST(Audits, The_oracle_sees_the_accusation_of_a_machine_that_hides_its_device) {
  Tally tally;
  bool is_caught = false;
  for (uint64_t seed = kOtherDropout; seed < 20 * kNatures && !is_caught; seed += kNatures) {
    FaultyJob job(seed, Sabotage::none, false, {}, healthy_hardware(seed, true));
    job.run({}, tally);
    is_caught = std::ranges::any_of(job.processes(), is_accused);
  }
  EXPECT_TRUE(is_caught);
}

TEST(Audits, Other_rounding_ends_the_promise_of_equal_bits_with_one_warning_whatever_joins) {
  for (const SumPrecision precision : {SumPrecision::fixed64, SumPrecision::float32}) {
    for (uint32_t odd = 0; odd < 3; ++odd) {
      int warnings = 0;
      const Hardware hardware{
          .machines = {0, 1, 2, 3, 4, 5},
          .first_nodes = 3,
          .has_crashes = false,
          .adapt =
              [=](NodeId node, Training& training) {
                if (node.value != odd) return;
                training.after_gradient = [](uint64_t, auto gradient) { scale(gradient, 1.001); };
              },
          .faults = {sim::kill(Instant{} + milliseconds(400), NodeId{0}),
                     sim::restart(Instant{} + milliseconds(500), NodeId{0})},
          .on_log = [&](Instant,
                        std::string_view line) { warnings += line.find("bitwise") != line.npos; }};
      FaultyJob job(odd, Sabotage::none, false, {.precision = precision}, hardware);
      Tally tally;
      EXPECT_EQ(job.run({}, tally), "");
      const bool had_promise = precision == SumPrecision::fixed64;
      EXPECT_EQ(warnings, had_promise);
      ASSERT_EQ(job.other_bits_in_summary().has_value(), had_promise);
      if (had_promise) {
        EXPECT_EQ(job.other_bits_in_summary()->node, odd);
      }
    }
  }
}

// Norms cannot show that a model has turned.
TEST(Audits, A_model_that_only_seems_to_have_drifted_is_repaired_before_its_gradient_is_judged) {
  Hardware hardware{.machines = {0, 1, 2, 3, 4, 5}, .first_nodes = 2, .has_crashes = false};
  hardware.adapt = [](NodeId node, Training& training) {
    training.after_step = [=](hemiola::Run&, uint64_t steps, float& weight) {
      if (steps == 2) weight = 100;
      if (node.value == 1 && steps == 3) weight = std::nextafter(weight, 0.0F);
      if (node.value == 1 && steps == 8) weight = -weight;
    };
  };
  FaultyJob job(1, Sabotage::none, false, {.epochs = 5}, hardware);
  Tally tally;
  EXPECT_EQ(job.with_repair_budget(1e-6).run({}, tally), "");
  EXPECT_TRUE(std::ranges::none_of(job.processes(), is_accused));
  EXPECT_EQ(job.processes().front().seen.hashes.at("the end"),
            job.processes().back().seen.hashes.at("the end"));
}

// ---- One faulty machine

enum Defect : uint64_t {
  kHugeInOneStep,
  kNotFinite,  // from here on, the machine must be left out
  kHuge,
  kNotFiniteUnderScaler,  // from here on, the defect may reach the model
  kOtherLabels,
  kScaledLoss,
  kWrongWeight,
  kWeightNotFinite,
  kOftenScaledLoss,  // from here on, it is enough to name the machine
  kSlightlyScaledLoss,
  kLastBitOfGradient,
  kLastBitOfWeight,
  kDefects
};

bool is_harmful(Defect defect) { return defect >= kNotFinite && defect < kOftenScaledLoss; }

struct Faulty {
  Hardware hardware;
  Defect defect;
  uint64_t machine = 0;
  uint64_t first_step = 0;  // the number of steps that it gets right
  bool is_awkward = false;

  bool has(const Process& process) const { return hardware.machines[process.id.value] == machine; }
};

Faulty faulty_hardware(uint64_t seed, uint32_t least_machines) {
  const auto random = std::make_shared<Random>(mix(seed, 2));
  const auto defect = static_cast<Defect>(seed % kDefects);
  // Weights are also spoilt in the very last step. A last bit is compared at once, or it may be
  // lost.
  const bool is_of_weight = defect == kWrongWeight || defect == kWeightNotFinite;
  const uint64_t first = defect == kLastBitOfWeight ? 7 : 1 + random->below(is_of_weight ? 13 : 5);
  Faulty faulty{draw_machines(*random, least_machines), defect, random->below(2), first};
  faulty.is_awkward = is_harmful(defect) && seed / kDefects % 2 == 1;
  faulty.hardware.adapt = [=, machine = faulty.machine, machines = faulty.hardware.machines,
                           is_awkward = faulty.is_awkward](NodeId node, Training& training) {
    training.has_loss_scaler = defect == kNotFiniteUnderScaler;
    training.has_awkward_noise = is_awkward;
    if (machines[node.value] != machine) return;
    training.after_gradient = [=, last = uint64_t{0}](uint64_t step,
                                                      std::span<float> gradient) mutable {
      if (step < first) return;
      // A fault that comes and goes could pass all audits, so this one begins each step.
      const bool strikes = std::exchange(last, step) != step || random->chance(0.4);
      if (defect == kNotFinite || defect == kNotFiniteUnderScaler) gradient[0] = kNaN;
      if (defect == kHuge || (defect == kHugeInOneStep && step == first)) gradient[0] = 1e30F;
      if (defect == kOtherLabels) std::ranges::reverse(gradient);
      if (defect == kScaledLoss || (defect == kOftenScaledLoss && strikes)) scale(gradient, 1.5);
      if (defect == kSlightlyScaledLoss) scale(gradient, 1.3);
      if (defect == kLastBitOfGradient) gradient[0] = std::nextafter(gradient[0], 0.0F);
    };
    training.after_step = [=](Run&, uint64_t steps, float& weight) {
      if (steps != first + 1) return;
      if (defect == kWrongWeight) weight += 100;
      if (defect == kLastBitOfWeight) weight = std::nextafter(weight, 100.0F);
      if (defect == kWeightNotFinite) weight = kNaN;
    };
  };
  return faulty;
}

struct Findings {
  uint64_t jobs = 0, left_out = 0;
  double largest_change = 0;  // of the final error, relative, in jobs that kept the machine
};

// Describes the first violation in a job without crashes, or returns an empty string.
std::string judge_job(uint64_t seed, Faulty faulty, bool verbose, Findings& findings) {
  static const Observations expected = train_alone({});
  faulty.hardware.has_crashes = false;
  FaultyJob job(seed, Sabotage::none, verbose, {}, faulty.hardware);
  if (faulty.is_awkward) job.with_awkward_timing();
  Tally tally;
  if (auto wrong = job.run({}, tally); !wrong.empty()) return wrong;
  if (tally.finished == 0) return "the job has not finished";
  for (const Conviction& conviction : job.convictions_in_summary()) {
    if (faulty.hardware.machines[conviction.node] != faulty.machine)
      return "a healthy machine is convicted";
    if (conviction.last_good_step > faulty.first_step) return "a bad step is called good";
  }
  const bool is_left_out = !job.convictions_in_summary().empty();
  ++findings.jobs;
  findings.left_out += is_left_out;
  // Under a scaler, a machine that gets little work may never do harm for a third time.
  const auto has_skipped_often = [](const Process& p) { return p.seen.skipped_updates > 2; };
  if (faulty.defect == kNotFiniteUnderScaler
          ? std::ranges::any_of(job.processes(), has_skipped_often)
          : is_harmful(faulty.defect) && !is_left_out)
    return "a harmful machine has stayed";
  const auto& other_bits = job.other_bits_in_summary();
  const bool is_named =
      is_left_out || (other_bits && faulty.hardware.machines[other_bits->node] == faulty.machine);
  const bool may_differ = faulty.is_awkward || (faulty.defect >= kNotFiniteUnderScaler && is_named);
  for (const Process& process : job.processes()) {
    if (process.error && (process.error != ErrorCode::faulty || !faulty.has(process)))
      return "a healthy machine has failed";
    if (process.error) continue;
    const double change = std::abs(process.seen.last_error / expected.last_error - 1);
    if (!is_left_out) findings.largest_change = std::max(findings.largest_change, change);
    if (may_differ) continue;
    if (auto wrong = first_difference(process.seen, expected); !wrong.empty()) return wrong;
  }
  return "";
}

TEST(Audits, A_faulty_machine_is_left_out_or_named_wherever_it_is_and_however_large) {
  const Seeds all_seeds = seeds(240, 3'600);
  std::array<Findings, kDefects> findings;
  for (const uint64_t seed : all_seeds) {
    const std::string replay_hint = replay(seed);
    ASSERT_EQ(
        judge_job(seed, faulty_hardware(seed, 3), all_seeds.size() == 1, findings[seed % kDefects]),
        "")
        << replay_hint;
  }
  EXPECT_GE(findings[kNotFiniteUnderScaler].left_out,
            findings[kNotFiniteUnderScaler].jobs * 8 / 10);
  for (uint64_t defect = kOftenScaledLoss; defect < kDefects; ++defect) {
    const auto& [jobs, left_out, change] = findings[defect];
    std::printf(
        "  defect %lu: left out in %lu of %lu jobs; otherwise the final error moved by up to %.2g "
        "%%\n",
        defect, left_out, jobs, 100 * change);
    if (defect != kOftenScaledLoss) {
      EXPECT_EQ(left_out, 0u);
    }
  }
}

TEST(Audits, The_oracle_catches_each_harmful_defect_in_a_job_that_only_warns) {
  for (uint64_t defect = kNotFinite; defect < kOftenScaledLoss; ++defect) {
    Faulty faulty = faulty_hardware(defect, 3);
    faulty.hardware.settings = {"cluster.on_mismatch=warn"};
    Findings findings;
    EXPECT_EQ(judge_job(defect, faulty, false, findings), "a harmful machine has stayed") << defect;
  }
}

TEST(Audits, No_healthy_machine_is_convicted_beside_a_faulty_one_whatever_fails) {
  const Seeds all_seeds = seeds(240, 3'600);
  Tally tally;
  for (const uint64_t seed : all_seeds) {
    const std::string replay_hint = replay(seed);
    const Faulty faulty = faulty_hardware(seed, 2);
    FaultyJob job(seed, Sabotage::none, all_seeds.size() == 1, {}, faulty.hardware);
    if (faulty.is_awkward) job.with_awkward_timing();
    const std::string wrong = job.run({}, tally);
    // The faulty machine may be the only one left, or have a single opponent.
    const auto has_ended_job = [](const Process& process) {
      return process.error == ErrorCode::disputed || process.error == ErrorCode::diverged;
    };
    if (std::ranges::none_of(job.processes(), has_ended_job)) {
      ASSERT_EQ(wrong, "") << replay_hint;
    }
    for (const Conviction& conviction : job.convictions_in_summary())
      ASSERT_EQ(faulty.hardware.machines[conviction.node], faulty.machine) << replay_hint;
  }
  EXPECT_GE(tally.finished, all_seeds.size() / 2);
}

bool faulty_late_member_changes_bits(uint64_t seed, Sabotage sabotage) {
  const Training training{.steps_per_epoch = 14};
  static const Observations expected = train_alone(training);
  const auto adapt = [](NodeId node, Training& own) {
    if (node.value == 3) own.after_gradient = [](uint64_t, auto gradient) { scale(gradient, -1); };
  };
  const Instant start = Instant{} + seconds(Random(seed).uniform(0.1, 1));
  FaultyJob job(
      seed, sabotage, false, training,
      Hardware{{0, 1, 2, 3, 4, 5}, 3, false, adapt, {}, {sim::restart(start, NodeId{3})}});
  Tally tally;
  EXPECT_EQ(job.with_slow_loading().run({}, tally), "");
  return !first_difference(job.processes().front().seen, expected).empty();
}

TEST(Audits, A_late_member_is_audited_before_its_gradients_count) {
  bool is_control_caught = false;
  for (const uint64_t seed : seeds(30, 600)) {
    EXPECT_FALSE(faulty_late_member_changes_bits(seed, Sabotage::none)) << replay(seed);
    is_control_caught =
        is_control_caught || faulty_late_member_changes_bits(seed, Sabotage::skips_late_audit);
  }
  EXPECT_TRUE(is_control_caught);
}

TEST(Audits, A_witness_that_computes_zeros_does_not_get_the_others_convicted) {
  Hardware hardware{.machines = {0, 1, 2, 3, 4, 5}, .first_nodes = 3, .has_crashes = false};
  for (uint32_t faulty = 0; faulty < 3; ++faulty) {
    hardware.adapt = [=](NodeId node, Training& training) {
      training.rounding = std::to_string(node.value);  // so no audit decides
      training.after_gradient = [=](uint64_t step, std::span<float> gradient) {
        if (step > 0) scale(gradient, node.value == faulty ? 0 : 1e8);
      };
    };
    FaultyJob job(faulty, Sabotage::none, false, {}, hardware);
    Tally tally;
    EXPECT_EQ(job.run({}, tally), "");
    EXPECT_TRUE(std::ranges::none_of(job.processes(), is_accused));
  }
}

TEST(Audits, Two_machines_that_disagree_stop_whichever_leads_and_has_more_nodes) {
  int jobs = 0;
  for (uint64_t seed = 0; seed < 10 * kDefects; ++seed) {
    Faulty faulty = faulty_hardware(seed, 2);
    if (faulty.defect != kScaledLoss && faulty.defect != kWrongWeight) continue;
    if (std::ranges::max(faulty.hardware.machines) > 1) continue;
    faulty.hardware.has_crashes = false;
    FaultyJob job(seed, Sabotage::none, false, {}, faulty.hardware);
    if (faulty.is_awkward) job.with_awkward_timing();
    Tally tally;
    job.run({}, tally);
    for (const Process& process : job.processes())
      EXPECT_EQ(process.error, ErrorCode::disputed) << seed;
    ++jobs;
  }
  EXPECT_GE(jobs, 5);
}

// ---- The cost

struct Cost {
  double seconds = 0;
  uint64_t audits = 0, hashes = 0;
};

Cost cost_of(int nodes, uint32_t check_every, double seconds_to_download = 0) {
  Cost cost;
  const Config config{.nodes = nodes,
                      .writes_files = false,
                      .output = {.quiet = true},
                      .simulation = {.ns_per_example = 1e7}};
  simulate(config, [&](Run& run) {
    const float gradient = 1;
    ExactSteps exact =
        run.exact_steps({.tensors = {{"weight", 1}},
                         .save = [] { return std::vector<std::span<const std::byte>>(); },
                         .load = [](auto) {},
                         .hash = [&] { return ++cost.hashes, uint64_t{1}; },
                         .check_every = check_every});
    for ([[maybe_unused]] const uint64_t step : exact.steps(320)) {
      for ([[maybe_unused]] const uint32_t index : exact.micro_batches(32)) {
        cost.audits += exact.is_audit();
        if (exact.is_audit()) run.spend(seconds_to_download);
        exact.contribute({.tensors = {{&gradient, 1}}, .examples = 1});
      }
    }
    cost.seconds = run.now();
    run.finish();
  });
  return cost;
}

TEST(Audits, They_cost_four_nodes_less_than_a_hundredth_of_their_time_and_a_lone_one_nothing) {
  const Cost with = cost_of(4, 32), without = cost_of(4, 1'000), alone = cost_of(1, 32);
  std::printf("  %.2f %% more time\n", 100 * (with.seconds / without.seconds - 1));
  EXPECT_EQ(with.audits, 4 * 10u);
  EXPECT_LT(with.seconds, 1.01 * without.seconds);
  // With more comparisons, there is an audit for each 100 micro-batches of a node.
  EXPECT_LE(cost_of(4, 1).audits, 4 + 320 * 32 / 100u);
  EXPECT_EQ(alone.audits + alone.hashes, 0u);
}

// The first audit belongs to the start, and the second shows what one costs.
TEST(Audits, They_are_rarer_if_the_download_of_a_gradient_takes_long) {
  const double download = 0.1, seconds = cost_of(4, 1'000).seconds;
  EXPECT_LT(cost_of(4, 1, download).seconds - cost_of(4, 1).seconds, 2 * download + 0.01 * seconds);
}

struct Drift {
  double seconds = 0;
  uint64_t repairs = 0;
};

// The state takes as long to send as 10 steps. `step` is how far node 1 moves away in each.
Drift job_that_drifts(double step, uint64_t rest_of_node_1 = 0) {
  Drift drift;
  const Config config{.nodes = 2,
                      .writes_files = false,
                      .output = {.quiet = true, .log = nullptr},
                      .simulation = {.ns_per_example = 1e7}};
  simulate(config, [&](Run& run) {
    double weight = 1;
    const float gradient = 1;
    const bool is_odd = run.id() == 1;
    ExactSteps exact = run.exact_steps(
        {.tensors = {{"weight", 1}},
         .save =
             [&] {
               return run.spend(0.1),
                      std::vector{std::as_bytes(std::span<const double>(&weight, 1))};
             },
         .load =
             [&](auto saved) {
               run.spend(0.1);
               std::memcpy(&weight, saved.data(), sizeof(weight));
               ++drift.repairs;
             },
         .hash = [&] { return is_odd ? rest_of_node_1 : 0; },
         .weights =
             [&] { return ExactModel::Weights{std::bit_cast<uint64_t>(weight), {weight}}; }});
    for ([[maybe_unused]] const uint64_t number : exact.steps(6'400)) {
      for ([[maybe_unused]] const uint32_t index : exact.micro_batches(4))
        exact.contribute({.tensors = {{&gradient, 1}}, .examples = 1});
      weight += is_odd ? step : 0;
    }
    drift.seconds = run.now();
    run.finish();
  });
  return drift;
}

TEST(Audits, Repairs_of_rounding_take_a_hundredth_of_the_time_and_larger_ones_do_not_wait) {
  const Drift none = job_that_drifts(0), rounding = job_that_drifts(1e-7);
  std::printf("  %lu repairs, %.2f %% more time\n", rounding.repairs,
              100 * (rounding.seconds / none.seconds - 1));
  EXPECT_EQ(none.repairs, 0u);
  EXPECT_GE(rounding.repairs, 5u);
  // The first repair shows what they cost.
  EXPECT_LT(rounding.seconds, 1.01 * none.seconds + 0.21);
  EXPECT_GE(job_that_drifts(2e-3).repairs, 199u);
  EXPECT_GE(job_that_drifts(1e-7, 1).repairs, 199u);
}

}  // namespace
}  // namespace hemiola::test
