// Rotation in jobs so large that the workers reserve the moving partitions themselves
// (table/rotation/reservations.h), checked through the public API.
//
// Each partition is a single row. Block (i, j) of the grid adds 1 to cell j of the staying row i,
// and to cell i of the moving row j, so every cell counts how often its block was trained. The
// oracle also knows which workers are in which column at any time.
#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

#include "hemiola/runtime/programs_for_test.h"
#include "tests/runs/table_conditions.h"
#include "tests/support/seeds.h"

namespace hemiola {
namespace {

// One more node than reservations need, so that they are also used after a failure.
constexpr int kNodes = 65, kEpochs = 2;

struct GridJob {
  Config config = runtime::silent(
      {.nodes = kNodes, .scheme = "rotate", .simulation = {.ns_per_example = 1e5, .spread = 0.3}});
  uint32_t height = 2 * kNodes, width = 3 * kNodes;
  uint32_t examples = 4, examples_in_first_column = 4;  // per block
  double stray_chance = 0;  // probability that a block also accesses a random moving partition
  bool network_faults = false;
  std::vector<Simulation::NodeAt> leaves = {};  // only with `network_faults`
};

struct Observed {
  float fewest_visits = 0, most_visits = 0;  // of any block
  uint64_t shared_columns = 0;  // blocks that began while another worker was in their column
  double seconds = 0;
  int finished_workers = 0;
};

Observed run_grid(const GridJob& job) {
  std::vector<uint32_t> examples(size_t{job.height} * job.width, job.examples);
  for (size_t b = 0; b < examples.size(); b += job.width)
    examples[b] = job.examples_in_first_column;
  Observed observed;
  std::vector<int> workers_in_column(job.width);
  Random random(job.config.seed);
  const auto program = [&](Run& run) {
    const Table staying =
        run.table("staying", {.rows = job.height, .dim = job.width, .partitions = job.height});
    const Table moving =
        run.table("moving", {.rows = job.width, .dim = job.height, .partitions = job.width});
    const auto train = [&](Block& block) {
      const uint32_t row = block.index() / job.width, column = block.index() % job.width;
      observed.shared_columns += workers_in_column[column]++ > 0;
      float* const staying_cells = block.partition(staying)[0];
      float* const moving_cells = block.partition(moving)[0];
      if (random.chance(job.stray_chance)) {
        const Key other{random.below(job.width)};
        float* unused = nullptr;
        block.parameters().rows(moving.id(), {&other, 1}, Access::write, {&unused, 1});
      }
      ++staying_cells[column];
      ++moving_cells[row];
      run.step();
      --workers_in_column[column];
    };
    for ([[maybe_unused]] const int epoch : run.epochs(kEpochs)) {
      run.for_each_block(run.grid(staying, moving, examples), train);
    }
    observed.seconds = run.now();
    ++observed.finished_workers;
    std::vector<float> visits = staying.values();
    std::ranges::copy(moving.values(), std::back_inserter(visits));
    observed.fewest_visits = std::ranges::min(visits);
    observed.most_visits = std::ranges::max(visits);
  };
  test::TableConditions{
      .faults = job.network_faults, .loses_connections = false, .leaves = job.leaves}
      .simulate(job.config, program);
  return observed;
}

GridJob random_job(uint64_t seed) {
  Random random(seed);
  GridJob job;
  job.config.seed = seed;
  job.config.workers = random.chance(0.3) ? 2 : 1;
  job.config.simulation.speeds.assign(kNodes, 1);
  job.config.simulation.speeds[random.below(kNodes)] = random.uniform(0.1, 1);
  job.height = static_cast<uint32_t>(1 + random.below(job.height));
  job.width = static_cast<uint32_t>(kNodes * job.config.workers + random.below(kNodes));
  job.stray_chance = seed % 2 == 1 ? 0.3 : 0;
  return job;
}

TEST(LargeRotation, Each_block_counts_once_on_a_faulty_network) {
  for (const uint64_t seed : seeds(1, 6)) {
    SCOPED_TRACE(replay(seed));
    GridJob job = random_job(seed);
    job.network_faults = true;
    if (seed % 3 == 0) job.config.settings = {"sync.copies=1"};
    const Observed observed = run_grid(job);
    EXPECT_EQ(observed.fewest_visits, kEpochs);
    EXPECT_EQ(observed.most_visits, kEpochs);
    EXPECT_TRUE(observed.shared_columns == 0 || job.stray_chance > 0);
  }
}

TEST(LargeRotation, No_block_is_lost_with_a_failed_node) {
  for (const uint64_t seed : seeds(2, 4)) {
    SCOPED_TRACE(replay(seed));
    GridJob job = random_job(seed);
    job.examples = 400;  // so that an epoch has several rounds of backups
    Random random(mix(seed));
    const auto node = static_cast<uint32_t>(random.chance(0.3) ? 0 : random.below(kNodes));
    const double at = random.uniform(0.01, 0.04 * kEpochs * job.width);
    job.config.simulation.kills = {{node, at}};
    if (random.chance(0.5)) job.config.simulation.restarts = {{node, at + 0.2}};
    EXPECT_GE(run_grid(job).fewest_visits, kEpochs);
  }
}

// Without backups, the partitions that the node holds or has reserved exist nowhere else.
TEST(LargeRotation, A_node_that_leaves_hands_over_its_partitions) {
  for (const uint64_t seed : seeds(2, 4)) {
    SCOPED_TRACE(replay(seed));
    GridJob job = random_job(seed);
    job.examples = 40;  // so that the node leaves during the first epoch or soon after
    job.network_faults = true;
    job.config.settings = {"sync.copies=1"};
    Random random(mix(seed));
    const auto node = static_cast<uint32_t>(seed % 4 == 0 ? 0 : random.below(kNodes));
    job.leaves = {{node, random.uniform(0.01, 0.1)}};
    const Observed observed = run_grid(job);
    EXPECT_EQ(observed.finished_workers, (kNodes - 1) * job.config.workers);
    EXPECT_GE(observed.fewest_visits, kEpochs);
  }
}

// The second job is also the negative control of the oracle's count of shared columns.
TEST(LargeRotation, Workers_share_a_column_only_if_its_work_exceeds_the_mean_per_worker) {
  EXPECT_EQ(run_grid({.height = kNodes, .examples_in_first_column = 12}).shared_columns, 0u);
  EXPECT_GT(run_grid({.height = kNodes, .examples_in_first_column = 100}).shared_columns, 0u);
}

// The job would take ten times as long if partitions moved in a fixed ring, or if no other node
// took over the rows of the slow one.
TEST(LargeRotation, A_slow_node_does_not_set_the_pace) {
  GridJob job;
  const double healthy = run_grid(job).seconds;
  job.config.simulation.speeds.assign(kNodes, 1);
  job.config.simulation.speeds[5] = 0.1;
  EXPECT_LT(run_grid(job).seconds, 2.5 * healthy);
}

}  // namespace
}  // namespace hemiola
