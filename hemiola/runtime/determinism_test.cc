// A simulated job must depend only on its configuration and its seed. Progress events and
// checkpoints are the two places where the real clock could influence it: the events are limited to
// a few per real second, and checkpoints are written to a real disk.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "hemiola/record/record_json.h"
#include "hemiola/runtime/programs_for_test.h"

namespace hemiola::runtime {
namespace {

// What two runs of the same job must have in common.
struct SimulatedRun {
  double seconds = 0;
  std::vector<float> counts;  // they show which blocks were repeated after a failure
  std::string record;         // the measurements for the performance report, as JSON
};

SimulatedRun simulate_counting(const Config& config) {
  Counting program;
  const Result result = simulate(config, std::ref(program));
  record::RunRecord measured = record::read_record(config.folder);
  measured.facts.id.clear();  // it is random, so that it tells runs apart
  return {result.seconds, program.plain, record::compact_text(to_json(measured))};
}

void expect_same(const SimulatedRun& first, const SimulatedRun& second) {
  EXPECT_EQ(first.seconds, second.seconds);
  EXPECT_EQ(first.counts, second.counts);
  EXPECT_TRUE(first.record == second.record) << "the records differ";
}

// A single worker waits for nobody, so any virtual time that an event costs adds to the duration.
TEST(Determinism, Progress_events_take_no_virtual_time) {
  Config config = silent();
  const double unwatched_seconds = simulate(config, Counting{}).seconds;
  std::vector<Progress> progress;
  collect(config, progress);
  EXPECT_EQ(simulate(config, Counting{}).seconds, unwatched_seconds);
  EXPECT_FALSE(progress.empty());
}

TEST(Determinism, Listening_to_events_does_not_change_a_job_with_a_failure_or_its_record) {
  for_each_kill({"bsp", "ssp(2)", "async"}, 1, 0.5, [](const Config& job) {
    const test::TempFolder unwatched_folder, watched_folder;
    Config unwatched = in_folder(unwatched_folder, job), watched = in_folder(watched_folder, job);
    unwatched.simulation.checkpoints = watched.simulation.checkpoints = false;
    std::vector<Progress> progress;
    collect(watched, progress);
    expect_same(simulate_counting(unwatched), simulate_counting(watched));
    EXPECT_FALSE(progress.empty());
  });
}

TEST(Determinism, A_simulated_job_skips_no_checkpoint_because_of_the_real_disk) {
  const test::TempFolder folder;
  Config config = in_folder(folder, {.nodes = 3, .settings = {"checkpoint.every=1 epoch"}});
  std::vector<CheckpointSaved> saved;
  collect(config, saved);
  // These epochs are much shorter than the time that any disk needs for a checkpoint.
  simulate(config, [](hemiola::Run& run) {
    const Table table = run.table("values", {.rows = 3});
    for ([[maybe_unused]] const int epoch : run.epochs(12)) {
      for (const Examples block : run.blocks(3, 1)) table.push({block[0]}, {1});
    }
  });
  EXPECT_EQ(saved.size(), 12u);
}

// Without backups, the rows of the killed node are restored from the newest complete checkpoint.
TEST(Determinism, A_simulated_job_restores_lost_rows_from_the_same_checkpoint_every_time) {
  for_each_kill({"bsp", "async"}, seeds_each() / 3, 0.5, [](Config job) {
    job.settings = {"checkpoint.every=1 epoch", "sync.copies=1", "cluster.allow_row_reset=true"};
    const test::TempFolder first, second;
    expect_same(simulate_counting(in_folder(first, job)),
                simulate_counting(in_folder(second, job)));
  });
}

}  // namespace
}  // namespace hemiola::runtime
