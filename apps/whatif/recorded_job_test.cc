#include "whatif/recorded_job.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "hemiola/unstable/io/temp_folder.h"
#include "trainer/trainer.h"
#include "whatif/what_if.h"

namespace hemiola::whatif {
namespace {

constexpr double kNominalBytesPerSecond = 12.5e6;

// The record of a whole simulated run of a small built-in model. It evaluates only at its end,
// because the record counts the waiting and the bytes around an evaluation as training, whereas a
// prediction leaves them out.
record::RunRecord record_of_job(const std::string& model, int nodes, Simulation simulation = {}) {
  JobText text{"model.kind=" + model,    "data.examples=40000",
               "train.epochs=6",         "train.save=false",
               "train.evaluate_every=6", "cluster.nodes=" + std::to_string(nodes)};
  if (model == "linear") text.set("data.features=5000");
  const Job job = make_job(text);
  const test::TempFolder folder;
  simulation.ns_per_example = 20'000;
  const Config config{.folder = folder.path("run"),
                      .output = {.quiet = true, .log = nullptr},
                      .simulation = simulation};
  simulate(config_for(job, config), training_program(job));
  return record::read_record(config.folder);
}

void expect_accurate_prediction(const std::string& model, int recorded_nodes,
                                const Scheme& scheme) {
  const Answer answer =
      what_if(record_of_job(model, recorded_nodes),
              {.nodes = 4, .bytes_per_second = kNominalBytesPerSecond, .slow_nodes = {{1, 2.0}}});
  const auto predicted = std::ranges::find(answer.ranking, scheme, &Prediction::scheme);
  ASSERT_NE(predicted, answer.ranking.end());
  const Simulation machines{.bytes_per_second = answer.machines.link.bytes_per_second,
                            .speeds = {1, 0.5}};
  const Throughput truth = profile_of(record_of_job(model, 4, machines)).measured;
  EXPECT_NEAR(predicted->throughput.examples_per_second / truth.examples_per_second, 1, 0.15);
}

TEST(RecordedJob, The_throughput_of_rotate_is_predicted_from_a_run_on_one_node) {
  expect_accurate_prediction("mf", 1, {"rotate"});
}

TEST(RecordedJob, The_throughput_of_merge_is_predicted_from_a_run_on_two_nodes) {
  expect_accurate_prediction("linear", 2, {"merge"});
}

TEST(RecordedJob, A_run_is_simulated_as_recorded_unless_a_failed_node_was_not_replaced) {
  const Simulation replaced{.kills = {{2, 0.05}}, .restarts = {{2, 0.1}}};
  EXPECT_TRUE(what_if(record_of_job("linear", 3, replaced), {.nodes = 1}).replayed);
  EXPECT_FALSE(what_if(record_of_job("linear", 3, {.kills = {{2, 0.5}}}), {.nodes = 1}).replayed);
}

TEST(RecordedJob, Settings_that_write_or_connect_are_not_taken_from_the_record) {
  record::RunRecord run = record_of_job("mf", 2);
  for (const char* key : {"data.cache", "checkpoint.dir", "cluster.rendezvous", "cluster.etcd",
                          "cluster.membership_dir", "job.name"}) {
    run.facts.settings[key] = "planted";
    run.facts.written_settings.emplace_back(key);
  }
  const Job job = RecordedJob(run.facts, profile_of(run)).job_for({"auto"}, 3);
  for (const auto& [key, value] : job.engine.values()) EXPECT_NE(value, "planted") << key;
  EXPECT_EQ(job.data.cache, "");
  EXPECT_EQ(job.engine.text("data.examples"), "40000");

  run.facts.settings["data.train"] = "/dev/zero";
  run.facts.written_settings = {"data.train"};
  EXPECT_THROW(RecordedJob(run.facts, profile_of(run)), Error);
}

TEST(RecordedJob, Replicas_that_do_not_fit_into_memory_are_refused) {
  record::RunRecord run = record_of_job("linear", 2);
  run.facts.settings["data.features"] = "3000000";
  const RunProfile profile = profile_of(run);
  const Machines many{std::vector(kMaxNodes, profile.typical_node()), {}};
  try {
    RecordedJob(run.facts, profile).simulate({"merge"}, many);
    FAIL();
  } catch (const Error& error) {
    EXPECT_EQ(error.code(), ErrorCode::out_of_memory);
  }
}

// If a node were dropped as silent, the other one would train alone and send nothing.
TEST(RecordedJob, No_node_is_dropped_however_slow_the_link_is) {
  const record::RunRecord run = record_of_job("mf", 2);
  const Answer answer = what_if(run, {.nodes = 2, .bytes_per_second = 2e3});
  ASSERT_FALSE(answer.ranking.empty());
  for (const Prediction& prediction : answer.ranking) {
    EXPECT_GT(prediction.throughput.bytes_per_example, 0) << prediction.scheme.name;
  }
}

}  // namespace
}  // namespace hemiola::whatif
