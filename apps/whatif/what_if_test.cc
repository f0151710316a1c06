#include "whatif/what_if.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "whatif/recorded_for_test.h"
#include "whatif/what_if_text.h"

namespace hemiola::whatif {
namespace {

// Four nodes at 200 Mbit/s, one of which is slow. on_other_machines() configures a simulation of
// the same machines.
const Question kOtherMachines{
    .nodes = 4, .bytes_per_second = 25e6, .latency = 1e-3, .slow_nodes = {{2, 2.0}}};

// The duration of a short epoch depends strongly on how many micro-batches the slow node gets near
// its end, and that is decided by small differences in timing.
constexpr double kToleranceForShortEpochs = 0.15;

Config on_other_machines(const std::string& scheme, const Answer& answer) {
  Config config{.nodes = 4,
                .scheme = scheme == kExact ? "" : scheme,
                .simulation = {.latency = 1e-3,
                               .bytes_per_second = answer.machines.link.bytes_per_second,
                               .speeds = {1, 1, 0.5, 1}}};
  if (scheme.starts_with("diloco")) config.settings = {"sync.warm_start=0"};
  return config;
}

void expect_accurate_predictions(const Config& base, const std::function<void(Run&)>& program,
                                 double tolerance = 0.1) {
  const Answer answer = what_if(simulate_and_record(base, program), kOtherMachines);
  ASSERT_GE(answer.ranking.size(), 3U);
  for (const auto& [scheme, predicted] : answer.ranking) {
    const Throughput truth =
        profile_of(simulate_and_record(on_other_machines(scheme.name, answer), program)).measured;
    EXPECT_NEAR(predicted.examples_per_second / truth.examples_per_second, 1, tolerance)
        << scheme.name;
    EXPECT_NEAR(predicted.computing_share, truth.computing_share, 0.1) << scheme.name;
    EXPECT_LE(truth.examples_per_second, 1.1 * answer.ranking[0].throughput.examples_per_second);
  }
}

TEST(WhatIf, Every_scheme_is_predicted_for_a_program_with_micro_batches) {
  expect_accurate_predictions({.nodes = 2}, micro_batch_program({.batches = 70}));
}

TEST(WhatIf, Every_scheme_is_predicted_for_a_program_with_a_replica) {
  expect_accurate_predictions({.nodes = 2, .scheme = "allreduce"}, replica_program(300));
}

TEST(WhatIf, Every_scheme_is_predicted_for_a_program_with_a_table) {
  expect_accurate_predictions({.nodes = 2, .scheme = "bsp"}, table_program);
}

TEST(WhatIf, Every_scheme_is_predicted_for_short_epochs) {
  expect_accurate_predictions({.nodes = 2}, micro_batch_program({.batches = 10, .epochs = 8}),
                              kToleranceForShortEpochs);
}

TEST(WhatIf, Every_scheme_is_predicted_for_short_epochs_of_a_replica) {
  expect_accurate_predictions({.nodes = 2, .scheme = "allreduce"}, replica_program(100, 5));
}

TEST(WhatIf, Predictions_for_short_and_long_epochs_are_accurate_only_if_their_ends_are_replayed) {
  // Sending the model takes as long as several batches, which diloco hides except at the end of an
  // epoch. The longer epochs are too long to be simulated as a whole. At a rate with which an
  // exchange only just fits into a round, the truth itself would depend on chance.
  for (const auto& [batches, bytes_per_second] : {std::pair(10U, 5e6), std::pair(185U, 2.4e5)}) {
    const auto program = micro_batch_program({.batches = batches, .epochs = 3});
    record::RunRecord run = simulate_and_record({.nodes = 2}, program);
    Question question = kOtherMachines;
    question.bytes_per_second = bytes_per_second;
    const Answer answer = what_if(run, question);
    const double truth =
        profile_of(simulate_and_record(on_other_machines("diloco(30)", answer), program))
            .measured.examples_per_second;
    const auto ratio_to_truth = [&](const RunProfile& profile) {
      return replay(profile, {"diloco(30)"}, answer.machines, answer.costs).examples_per_second /
             truth;
    };
    EXPECT_NEAR(ratio_to_truth(answer.profile), 1, kToleranceForShortEpochs) << batches;
    run.facts.epochs = 0;  // the negative control
    EXPECT_GT(ratio_to_truth(profile_of(run)), 1.4) << batches;
  }
}

TEST(WhatIf, The_processor_cost_of_messages_is_learned_from_the_run_record) {
  const auto run_on_nodes = [](int nodes) {
    const Simulation slow_processors{.bytes_per_second = 1e12,
                                     .seconds_per_message = 50e-6,
                                     .ns_per_byte = 5,
                                     .hand_over_seconds = 100e-6};
    return simulate_and_record({.nodes = nodes, .simulation = slow_processors},
                               micro_batch_program({.batches = 20}));
  };
  record::RunRecord base = run_on_nodes(2);
  // On one machine, the time that messages take cannot be blamed on the link.
  for (record::ProcessRecord& process : base.processes) process.uses_network = false;
  const Answer answer = what_if(base, {.nodes = 6});
  const double truth = profile_of(run_on_nodes(6)).measured.examples_per_second;
  const auto error_with = [&](const Costs& costs) {
    const Throughput found = replay(answer.profile, {"exact"}, answer.machines, costs);
    return std::abs(found.examples_per_second / truth - 1);
  };
  EXPECT_LT(error_with(answer.costs), 0.15);
  EXPECT_GT(error_with({}), 0.25);  // the negative control
}

TEST(WhatIf, Compressed_exact_steps_are_replayed_with_a_sixth_of_the_bytes) {
  const Scheme compressed{"exact", {"sync.compress=quantise(8)"}};
  const MicroBatchTraining training{.batches = 10};
  const Answer asked = what_if(simulate_and_record({.nodes = 2}, micro_batch_program(training)),
                               {.settings = compressed.settings});
  const Answer recorded = what_if(simulate_and_record({.nodes = 2, .settings = compressed.settings},
                                                      micro_batch_program(training)),
                                  {});
  EXPECT_EQ(recorded.profile.scheme, compressed);
  for (const Answer& answer : {asked, recorded}) {
    const auto bytes_under = [&](const Scheme& scheme) {
      const auto found = std::ranges::find(answer.ranking, scheme, &Prediction::scheme);
      return found == answer.ranking.end() ? 0 : found->throughput.bytes_per_example;
    };
    EXPECT_NEAR(bytes_under({"exact"}) / bytes_under(compressed), 6, 0.6);
  }
}

TEST(WhatIf, Settings_add_a_candidate_and_invalid_questions_are_refused) {
  const record::RunRecord run =
      simulate_and_record({.nodes = 2}, micro_batch_program({.batches = 10}));
  const Answer answer = what_if(run, {.settings = {"sync.scheme=local(4)", "sync.compress=bf16"}});
  const Scheme added{"local(4)", {"sync.compress=bf16"}};
  EXPECT_EQ(std::ranges::count(answer.ranking, added, &Prediction::scheme), 1);
  EXPECT_NE(answer_text("job/1", answer).find("local(4) compress=bf16"), std::string::npos);
  EXPECT_EQ(answer_json("job/1", answer).find("ranking")->array()->size(), answer.ranking.size());

  for (const char* setting : {"sync.scheme=bsp", "sync.scheme=merge", "sync.scheme=gosip",
                              "sync.compress=bf16", "train.epochs=3", "sync.scheme"}) {
    EXPECT_THROW(what_if(run, {.settings = {setting}}), Error) << setting;
  }
  EXPECT_THROW(what_if(run, {.nodes = 0}), Error);
  EXPECT_THROW(what_if(run, {.nodes = kMaxNodes + 1}), Error);
  EXPECT_THROW(what_if(run, {.slow_nodes = {{2, 3.0}}}), Error);
}

TEST(WhatIf, A_forged_record_cannot_make_the_replay_run_for_very_long) {
  const record::RunRecord run =
      simulate_and_record({.nodes = 2, .scheme = "local(2)"}, micro_batch_program({.batches = 20}));
  for (const double micro_batches : {kMaxMicroBatches + 1.0, 1e6, 1e300}) {
    record::RunRecord large_batches = run;
    large_batches.processes[1].step_times.micro_batches_per_step = micro_batches;
    EXPECT_THROW(what_if(large_batches, {}), Error) << micro_batches;
  }
  record::RunRecord rare_exchanges = run;
  rare_exchanges.facts.settings["sync.scheme"] = "local(60000)";
  EXPECT_THROW(what_if(rare_exchanges, {}), Error);

  record::RunRecord many_epochs = run;
  many_epochs.facts.epochs = UINT32_MAX;
  EXPECT_FALSE(what_if(many_epochs, {}).ranking.empty());
}

TEST(WhatIf, A_run_of_one_node_or_with_a_failure_is_not_used_to_fit_costs) {
  const auto program = micro_batch_program({.batches = 20});
  const Answer alone = what_if(simulate_and_record({}, program), {.nodes = 3});
  EXPECT_EQ(alone.costs.overhead, 1);
  EXPECT_GT(alone.ranking.back().throughput.examples_per_second,
            2 * alone.profile.measured.examples_per_second);
  const Answer failed =
      what_if(simulate_and_record({.nodes = 3, .simulation = {.kills = {{2, 0.3}}}}, program),
              {.nodes = 1});
  EXPECT_FALSE(failed.replayed);
}

}  // namespace
}  // namespace hemiola::whatif
