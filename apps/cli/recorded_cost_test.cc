#include "cli/recorded_cost.h"

#include <gtest/gtest.h>

#include <fstream>

#include "hemiola/unstable/io/temp_folder.h"
#include "hemiola/unstable/record/record.h"
#include "hemiola/unstable/storage/run_folder.h"
#include "job/job_text.h"

namespace hemiola {
namespace {

void add_run(const std::string& runs, const Job& job, double ns_per_example, bool simulated) {
  record::RunRecord run{.facts = {.simulated = simulated, .nodes = job.engine.nodes()}};
  run.facts.settings.insert(job.engine.values().begin(), job.engine.values().end());
  run.merge({.interval_seconds = 1, .step_times = {.examples = 1e9, .seconds = ns_per_example}});
  const RunFolder folder = RunFolder::next(runs);
  std::ofstream(folder.path() + "/metrics.jsonl") << "{}\n";
  std::ofstream(folder.path() + "/record.json") << to_text(record::to_json(run));
}

TEST(RecordedCost, The_cost_comes_from_the_newest_real_run_of_a_similar_job) {
  const test::TempFolder folder;
  const std::string runs = folder.path("job");
  const Job job = make_job({}), two_node_job = make_job({"cluster.nodes=2"});
  EXPECT_FALSE(recorded_cost(job, runs));
  add_run(runs, job, 30, false);
  add_run(runs, make_job({"train.epochs=77"}), 40, false);
  add_run(runs, job, 50, true);
  add_run(runs, two_node_job, 90, false);
  add_run(runs, job, 60, false);
  folder.write("job/5/record.json", "{");

  EXPECT_DOUBLE_EQ(recorded_cost(job, runs).value().ns_per_example, 40);
  EXPECT_EQ(recorded_cost(job, runs).value().run, runs + "/2");
  EXPECT_DOUBLE_EQ(recorded_cost(make_job({"cluster.nodes=8"}), runs).value().ns_per_example, 90);
  EXPECT_FALSE(recorded_cost(make_job({"model.dim=77"}), runs));
}

}  // namespace
}  // namespace hemiola
