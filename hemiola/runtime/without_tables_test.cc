// Programs that have only blocks, sums and state.
#include <gtest/gtest.h>

#include "hemiola/runtime/programs_for_test.h"
#include "hemiola/storage/snapshot_parts.h"
#include "hemiola/storage/survivor_rows.h"
#include "hemiola/unstable/core/text/json.h"
#include "hemiola/unstable/storage/checkpoint_folder.h"

namespace hemiola::runtime {
namespace {

const std::initializer_list<const char*> kEverySchemeFamily = {
    "",       "bsp",       "bsp strict", "ssp(2)", "async",   "rotate",
    "gossip", "allreduce", "diloco(2)",  "merge",  "local(2)"};

struct Summing {
  static constexpr size_t kExamples = 400;

  void operator()(Run& run) {
    double examples = 0;
    run.state("examples", examples);
    for (const int epoch : run.epochs(epochs)) {
      first_epoch = std::min(first_epoch, epoch);
      for (const Examples block : run.blocks(kExamples, 8)) {
        run.add(static_cast<double>(block.size()));
        run.step(block.size());
      }
      examples += run.totals()[0];
      run.barrier();
    }
    run.once([&] { total = examples; });
  }

  int epochs = 3;
  int first_epoch = epochs;  // that any worker has run
  double total = 0;
};

GoodCheckpoint last_checkpoint_in(const test::TempFolder& folder) {
  return newest_good(folder.path("run/checkpoints"), [](const std::string&) {}).value();
}

void expect_to_resume_after_two_epochs(const Config& config) {
  Summing summing;
  simulate(resuming(config), std::ref(summing));
  EXPECT_EQ(summing.first_epoch, 2);
  EXPECT_EQ(summing.total, 3 * Summing::kExamples);
}

TEST(WithoutTables, A_job_survives_a_failure_under_every_scheme) {
  for_each_kill(kEverySchemeFamily, seeds_each() / 3, 0.5, [](const Config& config) {
    Summing summing;
    simulate(config, std::ref(summing));
    EXPECT_EQ(summing.total, 3 * Summing::kExamples);
  });
}

TEST(WithoutTables, A_checkpoint_has_no_table_and_resumes_on_another_number_of_nodes) {
  for (int nodes = 1; const char* scheme : kEverySchemeFamily) {
    SCOPED_TRACE(scheme);
    const test::TempFolder folder;
    simulate(in_folder(folder, {.nodes = nodes, .scheme = scheme}), Summing{.epochs = 2});
    const GoodCheckpoint checkpoint = last_checkpoint_in(folder);
    EXPECT_TRUE(checkpoint.manifest.tables.empty());
    EXPECT_EQ(checkpoint.manifest.files(), std::vector{checkpoint.manifest.position_file});
    expect_error("not a model", [&] { const ModelReader model(checkpoint.path); });
    nodes = nodes % 3 + 1;
    expect_to_resume_after_two_epochs(in_folder(folder, {.nodes = nodes, .scheme = scheme}));
  }
}

TEST(WithoutTables, The_survivors_of_a_blocked_job_write_a_checkpoint_that_resumes) {
  const test::TempFolder folder;
  simulate(in_folder(folder), Summing{.epochs = 2});
  const std::string survivor = folder.path("survivor.safetensors");
  write_survivor_rows(survivor, {}, std::atomic(false));
  const GoodCheckpoint last = last_checkpoint_in(folder);
  const std::string merged =
      merge_survivor_rows(folder.path("run/checkpoints"), {survivor}, last.manifest,
                          map_part(last.path, last.manifest.position_file), {});
  EXPECT_EQ(last_checkpoint_in(folder).path, merged);
  expect_to_resume_after_two_epochs(in_folder(folder));
}

TEST(WithoutTables, Waiting_at_a_barrier_counts_as_idle_time) {
  const test::TempFolder folder;
  Config config = in_folder(folder, {.nodes = 2});
  config.simulation.ns_per_example = 1e9;
  simulate(config, [](hemiola::Run& run) {
    if (run.id() == 0) run.step(1);
    run.barrier();
  });
  const Json summary = parse_json(folder.read("run/summary.json"), "the summary");
  EXPECT_TRUE(summary.find("tables")->array()->empty());
  EXPECT_NEAR(*summary.find("time")->find("idle")->number(), 1, 0.1);
  EXPECT_NEAR(*summary.find("time")->find("compute")->number(), 1, 0.1);
}

}  // namespace
}  // namespace hemiola::runtime
