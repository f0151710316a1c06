// Tests that an exact table counts each push once when several nodes fail in one pass.
#include <gtest/gtest.h>

#include <stop_token>

#include "hemiola/core/random.h"
#include "hemiola/runtime/programs_for_test.h"

namespace hemiola::runtime {
namespace {

// Every block pushes to every row, so a worker soon overwrites all of its stamps.
struct CountingInFewRows {
  static constexpr size_t kRows = 8;

  void operator()(Run& run) {
    const Table table = run.table("counts", {.rows = run.seed() % 2 ? kRows : 0, .exact = true});
    for (const Examples block : run.blocks(examples, 2 * kRows)) {
      for (const size_t example : block) {
        table.push({example % kRows}, {1});
        run.step(1);
        if (after_step) after_step(run);
      }
    }
    EXPECT_EQ(run.totals().examples, examples);
    run.once([&] {
      counts.clear();
      for (size_t row = 0; row < kRows; ++row) counts.push_back(table.pull({row})[0][0]);
    });
  }

  void expect_exact() const { EXPECT_EQ(counts, std::vector<float>(kRows, examples / kRows)); }

  size_t examples = 0;
  std::function<void(Run&)> after_step = {};
  std::vector<float> counts = {};
};

void for_each_table_job(const std::function<void(Config, Random&)>& test) {
  uint64_t seed = test::first_seed() - 1;
  for (const char* scheme : {"ssp(3)", "bsp", "bsp strict", "essp(2)", "async"}) {
    for (uint64_t i = 0; i < seeds_each() / 2; ++i) {
      SCOPED_TRACE(std::string(scheme) + ", seed " + std::to_string(++seed));
      Random random(seed);
      const Config job{.nodes = 2 + static_cast<int>(random.below(3)),
                       .workers = 1 + static_cast<int>(random.below(2)),
                       .scheme = scheme,
                       .seed = seed};
      EXPECT_NO_THROW(test(silent(job), random));
    }
  }
}

// A block takes 1.6 s. Between two failures there is time to renew the backups, but not for a
// block.
CountingInFewRows replace_nodes_in_quick_succession(Config& job, Random& random) {
  job.simulation = {.ns_per_example = 1e8, .spread = 0.2};
  double at = random.uniform(0.1, 2);
  for (int i = 0; i < 6; ++i) {
    const auto node = static_cast<uint32_t>(random.below(static_cast<uint64_t>(job.nodes)));
    job.simulation.kills.push_back({node, at});
    job.simulation.restarts.push_back({node, at + random.uniform(0.01, 0.3)});
    at += random.uniform(0.7, 1.3);
  }
  return {.examples = static_cast<size_t>(128 * job.nodes * job.workers)};
}

TEST(Stamps, A_push_counts_once_when_nodes_fail_faster_than_blocks_are_repeated) {
  for_each_table_job([](Config job, Random& random) {
    CountingInFewRows counting = replace_nodes_in_quick_succession(job, random);
    EXPECT_EQ(simulate(job, std::ref(counting)).nodes_lost, job.simulation.kills.size());
    counting.expect_exact();
  });
}

TEST(Stamps, A_checkpoint_after_such_failures_has_no_half_done_block) {
  for_each_table_job([](Config job, Random& random) {
    const test::TempFolder folder;
    CountingInFewRows counting = replace_nodes_in_quick_succession(job, random);
    const double stop_at = job.simulation.kills.back().at + random.uniform(0, 1);
    std::stop_source stop;
    job.stop = stop.get_token();
    counting.after_step = [&](hemiola::Run& run) {
      if (run.now() >= stop_at) stop.request_stop();
    };
    expect_error(ErrorCode::interrupted,
                 [&] { simulate(in_folder(folder, job), std::ref(counting)); });
    simulate(resuming(in_folder(folder, {.nodes = 2, .seed = job.seed})), std::ref(counting));
    counting.expect_exact();
  });
}

TEST(Stamps, A_replacement_takes_blocks_in_the_pass_in_which_it_joins) {
  for_each_table_job([](Config job, Random&) {
    job.simulation = {.ns_per_example = 1e8, .kills = {{1, 0.8}}, .restarts = {{1, 1}}};
    bool has_worked = false;
    CountingInFewRows counting{.examples = static_cast<size_t>(96 * job.nodes * job.workers)};
    counting.after_step = [&](hemiola::Run& run) {
      has_worked |= run.id() == job.workers && run.now() > 5;
    };
    simulate(job, std::ref(counting));
    counting.expect_exact();
    EXPECT_TRUE(has_worked);
  });
}

}  // namespace
}  // namespace hemiola::runtime
