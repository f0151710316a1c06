// Simulated jobs whose machines have separate disks, of which some are full and all are slow, while
// nodes fail and join. Each step adds 1 to all weights and rows, and to a registered variable. So
// all numbers in a process, a checkpoint or a saved model must be equal.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <list>
#include <numeric>

#include "hemiola/core/exit_status.h"
#include "hemiola/io/faulty_disk_for_test.h"
#include "hemiola/runtime/node/simulated_node.h"
#include "hemiola/sim/world.h"
#include "hemiola/storage/checkpoint_reader.h"
#include "hemiola/unstable/io/temp_folder.h"
#include "hemiola/unstable/storage/model_reader.h"
#include "tests/support/seeds.h"

namespace hemiola::swarm {
namespace {

constexpr uint32_t kDiskNodes = 4, kDiskSteps = 60, kDiskRows = 64;

struct DiskTrial {
  uint64_t seed = 1;
  std::vector<uint32_t> disks = {0, 1, 2, 3};  // by node; also its machine
  std::set<uint32_t> full = {};
  bool has_table = false, has_faults = false;
  size_t weights = 100;
  double seconds_to_write = 0.03;  // the weights
  std::vector<std::string> settings = {"checkpoint.every=0.1 s"};
  std::string scheme = {};
  transfer::Sabotage sabotage = {};
  std::vector<sim::Fault> faults = {};  // unless they are random
};

class DiskJob {
 public:
  explicit DiskJob(DiskTrial trial)
      : trial_(std::move(trial)), setup_(runtime::setup_of(config())) {
    setup_.settings.config().checkpoint.simulated_bytes_per_second =
        static_cast<double>(trial_.weights * sizeof(float)) / trial_.seconds_to_write;
    sim::World world(world_options());
    for (NodeId node{0}; node.value < kDiskNodes; ++node.value) {
      auto [core, serve] = start_process(node);
      world.add_node(std::move(core), std::move(serve));
    }
    const sim::Outcome outcome = world.run();
    seconds = (outcome.end - Instant{}).seconds();
    if (!job_finished(outcome.over)) failure = outcome.over.reason + outcome.stuck_reason;
  }

  std::string violation, failure;
  std::vector<std::string> warnings;
  std::vector<float> checkpoints;  // their steps
  uint32_t models = 0, joins = 0;
  double seconds = 0;

 private:
  Config config() {
    Config config{.nodes = kDiskNodes,
                  .scheme = trial_.scheme,
                  .settings = trial_.settings,
                  .output = {.quiet = true, .log = nullptr},
                  .listener = std::bind_front(&DiskJob::on_event, this),
                  .simulation = {.ns_per_example = 1e7, .checkpoints = true}};
    config.settings.insert(config.settings.end(), {"cluster.admit=all", "cluster.patience_s=3"});
    return config;
  }

  sim::WorldOptions world_options() {
    sim::WorldOptions options{.seed = trial_.seed};
    options.network.jitter = options.network.latency = microseconds(300);
    options.deadline = Instant{} + hemiola::seconds(200);
    options.membership_store = true;
    options.create_process = [this](NodeId node) { return start_process(node); };
    options.faults = trial_.faults;
    if (!trial_.has_faults) return options;
    options.faults = sim::random_faults(trial_.seed, {.nodes = kDiskNodes,
                                                      .horizon = hemiola::seconds(1),
                                                      .longest = milliseconds(50),
                                                      .faults_per_node = 1});
    Random random(trial_.seed);
    for (uint32_t n = 0; n < kDiskNodes; ++n)  // also those of the disks
      options.computer.speeds.push_back(random.chance(0.25) ? 0.1 : 1);
    const NodeId victim{static_cast<uint32_t>(random.below(kDiskNodes))};
    const Instant at = Instant{} + hemiola::seconds(random.uniform(0.2, 0.6));
    options.faults.push_back(sim::kill(at, victim));
    options.faults.push_back(sim::restart(at + milliseconds(50), victim));
    return options;
  }

  std::pair<std::unique_ptr<NodeCore>, std::function<void(WorkerPort&)>> start_process(NodeId id) {
    const uint32_t disk_of_node = trial_.disks[id.value];
    runtime::SimulatedNode::Options options{
        .cluster = runtime::simulated_cluster(setup_.engine(), id, nodes_.size() + 1),
        .attachment = {.flags = setup_.flags,
                       .joins_later = nodes_.size() >= kDiskNodes,
                       .spans_machines = true},
        .transfer = {.chunk_bytes = trial_.weights, .sabotage = trial_.sabotage}};
    if (id == NodeId{0}) options.transfer.sabotage = {};  // or the others would delete their files
    options.cluster.address = fmt::format("machine {}/", disk_of_node);
    options.cluster.domain.machine = disk_of_node;
    options.attachment.flags.run_folder = folder_.path(std::to_string(disk_of_node));
    make_folders(options.attachment.flags.run_folder, disk());
    if (trial_.full.contains(disk_of_node)) options.attachment.disk = &full_disk_;
    auto& node = nodes_.emplace_back(setup_, std::bind_front(&DiskJob::train, this), options);
    return {node.take_core(), [&node](WorkerPort& port) { node.serve(port); }};
  }

  void require_all(std::span<const float> values, float expected, const std::string& where) {
    if (std::ranges::count(values, expected) != std::ssize(values) && violation.empty())
      violation = fmt::format("{} mixes step {} with another", where, expected);
  }

  void train(Run& run) {
    std::vector<float> weights(trial_.weights);
    const auto bytes = std::as_writable_bytes(std::span(weights));
    float count = 0;
    run.state("count", count);
    ExactSteps exact = run.exact_steps(
        {.tensors = {{"one", 1}},
         .save = [&] { return std::vector{std::as_bytes(bytes)}; },
         .load = [&](auto saved) { std::ranges::copy(saved, bytes.begin()), ++joins; },
         .hash = [&] { return static_cast<uint64_t>(weights[0]); },
         .averaged = {trial_.scheme.empty() ? std::span<float>() : weights}});
    std::optional<Table> table;
    if (trial_.has_table) table = run.table("rows", {kDiskRows, 1, constant(0), sgd(1)});
    std::vector<int64_t> keys(kDiskRows);
    std::iota(keys.begin(), keys.end(), 0);
    const std::vector<float> gradients(kDiskRows, -1);
    for ([[maybe_unused]] const uint64_t step : exact.steps(kDiskSteps)) {
      for ([[maybe_unused]] const uint32_t index : exact.micro_batches(kDiskNodes)) {
        if (table) table->push(keys, gradients);
        exact.contribute({.tensors = {{gradients.data(), 1}}, .examples = 1});
      }
      for (float& weight : weights) ++weight;
      if (trial_.scheme.empty()) require_all(weights, ++count, "a process");
    }
    run.finish();
  }

  void on_event(const RunEvent& event) try {
    if (const auto* line = std::get_if<LogMessage>(&event); line && line->level == Level::warning)
      warnings.push_back(line->text);
    if (const auto* model = std::get_if<ModelSaved>(&event)) {
      const ModelReader reader(model->folder);
      const Matrix rows = reader.values(reader.table("rows"));
      for (uint32_t row = 0; row < kDiskRows; ++row)
        require_all(rows.row(row), kDiskSteps, model->folder);
      ++models;
    }
    const auto* saved = std::get_if<CheckpointSaved>(&event);
    if (!saved) return;
    const GoodCheckpoint good{saved->folder, read_manifest(saved->folder)};
    verify(good.path, good.manifest);
    const CheckpointReader reader(good);
    std::vector<float> values(trial_.weights + (trial_.has_table ? kDiskRows : 0));
    reader.program_state().read(0, std::as_writable_bytes(std::span(values).first(trial_.weights)));
    for (Key key{0}; key.value + trial_.weights < values.size(); ++key.value)
      reader.row(TableId{0}, key, std::span(values).subspan(trial_.weights + key.value, 1));
    require_all(values, values[0], good.path);
    checkpoints.push_back(values[0]);
  } catch (const Error& error) {
    violation = error.what();
  }

  const DiskTrial trial_;
  const test::TempFolder folder_;
  const test::FaultyDisk full_disk_{{.at = 0, .fault = test::Fault::stays_full}};
  runtime::NodeSetup setup_;
  std::list<runtime::SimulatedNode> nodes_;
};

// Without a table, all disks but two may be full, of which a fault can cost one.
DiskTrial random_disk_trial(uint64_t seed) {
  Random random(mix(seed, 1));
  DiskTrial trial{.seed = seed, .has_table = seed % 2 == 0, .has_faults = true};
  for (uint32_t& disk : trial.disks) disk = trial.has_table && random.chance(0.3) ? 0 : disk;
  for (int n = 0; n < 2 && !trial.has_table; ++n)
    trial.full.insert(static_cast<uint32_t>(random.below(kDiskNodes)));
  trial.seconds_to_write = random.uniform(0.001, 0.08);
  return trial;
}

class Disks : public testing::Test {
 protected:
  // On a disk, most of the time would go into fsync().
  static void SetUpTestSuite() {
    if (::access("/dev/shm", W_OK) == 0) ::setenv("TMPDIR", "/dev/shm", /*overwrite=*/0);
  }
  static long count_of(const DiskJob& job, std::string_view words) {
    return std::ranges::count_if(job.warnings,
                                 [&](const auto& line) { return line.find(words) != line.npos; });
  }
};

TEST_F(Disks, Every_checkpoint_and_model_is_of_one_step_and_the_last_ones_exist_whatever_fails) {
  const Seeds all_seeds = seeds(100, 2000);
  uint64_t joins = 0, checkpoints = 0;
  for (const uint64_t seed : all_seeds) {
    SCOPED_TRACE(replay(seed));
    const DiskTrial trial = random_disk_trial(seed);
    const DiskJob job(trial);
    ASSERT_EQ(job.violation + job.failure, "");
    ASSERT_EQ(std::ranges::max(job.checkpoints), kDiskSteps);
    ASSERT_EQ(job.models > 0, trial.has_table);
    joins += job.joins;
    checkpoints += job.checkpoints.size();
  }
  EXPECT_GT(joins, all_seeds.size() / 2);
  EXPECT_GT(checkpoints, all_seeds.size() * 4);
}

TEST_F(Disks, A_checkpoint_that_mixes_the_parts_of_two_snapshots_is_caught) {
  bool is_caught = false;
  for (uint64_t seed = 2; seed <= 40 && !is_caught; seed += 2) {
    DiskTrial trial = random_disk_trial(seed);
    trial.disks = {0, 0, 0, 0};
    trial.sabotage = transfer::Sabotage::ignores_ids;
    is_caught = DiskJob(trial).violation.contains("mixes");
  }
  EXPECT_TRUE(is_caught);
}

TEST_F(Disks, A_machine_that_cannot_write_is_named_once_and_costs_no_checkpoint) {
  for (const char* scheme : {"", "local(4)"}) {
    const DiskJob healthy({.seconds_to_write = 0.001, .scheme = scheme});
    const DiskJob job({.full = {0, 1, 3}, .seconds_to_write = 0.001, .scheme = scheme});
    EXPECT_EQ(job.violation + job.failure, "");
    EXPECT_GE(job.checkpoints.size() + 1, healthy.checkpoints.size());
    EXPECT_LT(job.seconds, 1.2 * healthy.seconds);
    EXPECT_EQ(count_of(job, "on machine 0"), 1);
    EXPECT_EQ(count_of(job, "on machine 1"), 1);
    EXPECT_EQ(job.warnings.size(), 2U);
  }
}

TEST_F(Disks, Checkpoints_go_on_after_a_node_has_left_while_one_was_written) {
  for (const bool has_table : {false, true}) {
    for (uint32_t at_ms = 100; at_ms < 300; at_ms += 10) {
      const NodeId leaver{at_ms / 10 % 2};  // the collector, or another
      const DiskJob job({.has_table = has_table,
                         .seconds_to_write = 0.08,
                         .faults = {sim::leave(Instant{} + milliseconds(at_ms), leaver)}});
      ASSERT_EQ(job.violation + job.failure, "") << at_ms;
      EXPECT_GE(job.checkpoints.size(), 3U) << at_ms;
      EXPECT_EQ(std::ranges::max(job.checkpoints), kDiskSteps) << at_ms;
      EXPECT_LT(job.seconds, 2) << at_ms;
    }
  }
}

TEST_F(Disks, A_checkpoint_whose_collector_is_lost_is_due_again_at_once) {
  const DiskJob job({.full = {0},  // so that the leader, whose clock decides, survives
                     .seconds_to_write = 0.05,
                     .settings = {"checkpoint.every=0.2 s"},
                     .faults = {sim::kill(Instant{} + milliseconds(420), NodeId{1})}});
  ASSERT_EQ(job.violation + job.failure, "");
  EXPECT_LT(job.checkpoints.at(0), 30);
  EXPECT_EQ(count_of(job, "will be written again"), 1);
}

TEST_F(Disks, A_node_whose_disk_hangs_is_removed_after_the_hang_limit) {
  const DiskJob job(
      {.seconds_to_write = 1e6, .settings = {"checkpoint.every=0.1 s", "cluster.hang_limit_s=5"}});
  EXPECT_NE(job.failure.find("its program hung"), std::string::npos) << job.failure;
  EXPECT_EQ(count_of(job, "on machine 0 is still writing"), 1);
}

TEST_F(Disks, If_all_are_full_the_job_trains_to_its_end_and_fails) {
  const DiskJob job({.full = {0, 1, 2, 3}});
  EXPECT_NE(job.failure.find("the disk is full"), std::string::npos) << job.failure;
}

TEST_F(Disks, Training_waits_for_the_disk_only_without_the_memory_for_a_copy_and_says_so_once) {
  DiskTrial trial{.weights = 1 << 17, .seconds_to_write = 0.08};
  const DiskJob copying(trial);
  trial.settings.emplace_back("cluster.memory_mb=1");
  const DiskJob waiting(trial);
  trial.settings = {"checkpoint.every=1 h"};
  const DiskJob undisturbed(trial);
  EXPECT_EQ(copying.violation + waiting.violation, "");
  EXPECT_GE(copying.checkpoints.size(), 5U);
  EXPECT_LT(copying.seconds, 1.05 * undisturbed.seconds + trial.seconds_to_write);
  EXPECT_GT(waiting.seconds, undisturbed.seconds + 4 * trial.seconds_to_write);
  EXPECT_EQ(count_of(copying, "lacks the memory"), 0);
  EXPECT_EQ(count_of(waiting, "lacks the memory"), 1);
}

}  // namespace
}  // namespace hemiola::swarm
