#include "hemiola/runtime/node/memory_limit.h"

#include <gtest/gtest.h>

#include "hemiola/runtime/node/node_setup.h"
#include "hemiola/runtime/programs_for_test.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola::runtime {
namespace {

std::string error_with(const std::string& scheme, uint64_t memory) {
  const EngineSettings settings = settings_of({.nodes = 2, .scheme = scheme});
  try {
    check_memory(settings.config(), std::vector<TableSpec>{{"factors", 10'000, 64}}, memory);
  } catch (const Error& e) {
    return e.what();
  }
  return "";
}

TEST(MemoryLimit, A_model_too_large_to_replicate_is_rejected_and_a_sharded_scheme_is_suggested) {
  constexpr uint64_t kMb = 1'000'000;
  EXPECT_EQ(error_with("merge", 100 * kMb), "");
  EXPECT_EQ(error_with("essp(3)", kMb), "");
  const std::string error = error_with("merge", 5 * kMb);
  EXPECT_TRUE(error.starts_with("under sync.scheme=merge each node needs ")) << error;
  EXPECT_TRUE(error.ends_with(
      "but may use only 5 MB; sync.scheme=essp(3) spreads the model over the nodes"))
      << error;
}

TEST(MemoryLimit, The_machine_has_some_memory) { EXPECT_GT(memory_of_machine(), 50'000'000u); }

TEST(MemoryLimit, The_advice_says_how_many_nodes_the_tables_need) {
  EXPECT_EQ((TableLoad{4'000'000'000, 2, 4, 1'600'000'000}.advice()),
            "they take 4 GB, so with sync.copies=2 the job needs at least 6 nodes; it has 4, each "
            "with room for 1.6 GB of rows");
}

TEST(MemoryWatch, A_node_runs_short_when_its_rows_grow_while_the_kernel_has_little_free_memory) {
  MemoryWatch watch(1000, [] { return MemoryWatch::FreeMemory{.bytes = 50, .limit = 1000}; });
  EXPECT_FALSE(watch.runs_short({300}, 1, {}));
  EXPECT_FALSE(watch.runs_short({300}, 1, {}));
  EXPECT_TRUE(watch.runs_short({400}, 1, {}));
  EXPECT_EQ(watch.room(), 400U);

  MemoryWatch of_small_tables(1000,
                              [] { return MemoryWatch::FreeMemory{.bytes = 0, .limit = 1000}; });
  EXPECT_FALSE(of_small_tables.runs_short({0}, 2, {}));
  EXPECT_FALSE(of_small_tables.runs_short({40}, 2, {}));
}

// Each example adds 1 to a row of its own, which has 4 kB. All rows take 16 MB.
struct LargeTable {
  static constexpr size_t kRows = 4000, kDim = 1000;

  void operator()(Run& run) const {
    const Table table = run.table("t", {.rows = sparse ? 0 : kRows, .dim = kDim});
    const std::vector<float> ones(kDim, 1);
    for (const Examples block : run.blocks(kRows, 40)) {
      for (const size_t example : block) table.push({example}, ones);
    }
  }

  bool sparse = true;
};

Config with_memory(const test::TempFolder& folder, int nodes, int megabytes, int copies) {
  return in_folder(folder, {.nodes = nodes,
                            .scheme = "async",
                            .settings = {"cluster.memory_mb=" + std::to_string(megabytes),
                                         "sync.copies=" + std::to_string(copies)}});
}

// Returns the smallest and the largest number of pushes to a row of the saved table.
std::pair<float, float> pushes_in(const test::TempFolder& folder) {
  const ModelReader model(folder.path("run"));
  std::vector<float> pushes(LargeTable::kRows);
  model.each_row(model.table("t"), [&](uint64_t id, auto values) { pushes.at(id) = values[0]; });
  return {std::ranges::min(pushes), std::ranges::max(pushes)};
}

TEST(MemoryLimit, A_dense_table_that_cannot_fit_is_refused_at_the_start) {
  const test::TempFolder folder;
  expect_error(ErrorCode::out_of_memory,
               [&] { simulate(with_memory(folder, 2, 8, 1), LargeTable{.sparse = false}); });
  EXPECT_FALSE(is_there(folder.path("run/checkpoints")));
}

TEST(MemoryLimit, A_job_whose_table_outgrows_the_memory_stops_and_can_resume_on_more_nodes) {
  const test::TempFolder folder;
  Config config = with_memory(folder, 2, 8, 1);
  std::vector<CheckpointSaved> saved;
  std::vector<RunFinished> finished;
  collect(config, saved), collect(config, finished);
  expect_error(ErrorCode::out_of_memory, [&] { simulate(config, LargeTable{}); });
  EXPECT_TRUE(finished.empty());
  ASSERT_EQ(saved.size(), 1U);
  EXPECT_GT(ModelReader(saved[0].folder).table("t").rows_in_shards(), 0U);
  EXPECT_LT(ModelReader(saved[0].folder).table("t").rows_in_shards(), LargeTable::kRows);

  expect_error(ErrorCode::out_of_memory,
               [&] { simulate(resuming(with_memory(folder, 1, 1, 1)), LargeTable{}); });
  simulate(resuming(with_memory(folder, 5, 8, 1)), LargeTable{});
  EXPECT_EQ(pushes_in(folder), std::pair(1.0F, 1.0F));
}

TEST(MemoryLimit, A_job_without_room_for_the_rows_of_a_failed_node_stops_and_can_resume) {
  const test::TempFolder folder;
  Config config = with_memory(folder, 3, 16, 2);
  config.simulation.ns_per_example = 3e6;
  config.simulation.kills = {{1, 0.5}};
  expect_error(ErrorCode::out_of_memory, [&] { simulate(config, LargeTable{.sparse = false}); });
  simulate(resuming(with_memory(folder, 4, 16, 2)), LargeTable{.sparse = false});
  EXPECT_EQ(pushes_in(folder).first, 1);
}

TEST(MemoryLimit, The_backups_of_tables_count_in_a_job_that_also_averages_a_replica) {
  const auto work = [](hemiola::Run& run) {
    std::vector<float> weights(10);
    run.replica("weights", weights);
    run.table("t", {.rows = 30'000, .dim = 100});
    run.finish();
  };
  Config config = silent({.nodes = 2, .scheme = "local(8)", .settings = {"cluster.memory_mb=10"}});
  expect_error(ErrorCode::out_of_memory, [&] { simulate(config, work); });
  config.settings.push_back("sync.copies=1");
  EXPECT_NO_THROW(simulate(config, work));
}

}  // namespace
}  // namespace hemiola::runtime
