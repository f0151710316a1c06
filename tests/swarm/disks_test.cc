// Simulated jobs whose machines have separate disks, of which some are full or hang and all are
// slow, while nodes fail, join and lose the launcher. Each step adds 1 to all weights and rows, and
// to a registered variable. So all numbers in a process, a checkpoint or a saved model must be
// equal, and they say how old it is.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <list>
#include <numeric>

#include "hemiola/core/exit_status.h"
#include "hemiola/io/disk_calls.h"
#include "hemiola/io/faulty_disk_for_test.h"
#include "hemiola/runtime/node/simulated_node.h"
#include "hemiola/sim/random_faults_for_test.h"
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
  uint32_t steps = kDiskSteps;
  double step_seconds = 0.01;  // with all nodes
  // During this time, each sync on these disks takes `seconds`, or until the time is over.
  struct Stall {
    std::set<uint32_t> disks = {};
    double from = 0, to = 1e6, seconds = 1e6;
  } stall = {};
  double seconds_per_megabyte = 0;  // unlike seconds_to_write, these are spent in the disk's calls
  ClusterSabotage cluster_sabotage = {};
};

// Its calls take virtual time, and it never syncs.
class SimulatedDisk final : public FileStore {
 public:
  SimulatedDisk(const DiskTrial& trial, uint32_t number, sim::World& world)
      : trial_(trial), stalls_(trial.stall.disks.contains(number)), world_(world) {}

  int create(const std::string& path, std::unique_ptr<File>& file) const override {
    auto slow = std::make_unique<SlowFile>(*this);
    const int error = disk().create(path, slow->real);
    if (error == 0) file = std::move(slow);
    return error;
  }
  int rename(const std::string& from, const std::string& to) const override {
    return disk().rename(from, to);
  }
  int remove(const std::string& path) const override { return disk().remove(path); }
  int make_folder(const std::string& path) const override { return disk().make_folder(path); }
  int sync_folder(const std::string&) const override { return 0; }

  mutable DiskCalls calls;

 private:
  struct SlowFile final : File {
    explicit SlowFile(const SimulatedDisk& its_disk) : owner(its_disk) {}
    int write(std::span<const std::byte> bytes) override {
      owner.block(owner.trial_.seconds_per_megabyte * static_cast<double>(bytes.size()) / 1e6);
      return real->write(bytes);
    }
    int sync() override {
      const DiskTrial::Stall& stall = owner.trial_.stall;
      const double now = (owner.world_.now() - Instant{}).seconds();
      if (owner.stalls_ && now >= stall.from) owner.block(std::min(stall.seconds, stall.to - now));
      return 0;
    }

    const SimulatedDisk& owner;
    std::unique_ptr<File> real;
  };

  void block(double time) const {
    const DiskCalls::Scope call(calls);
    if (WorkerPort* caller = world_.running_worker()) caller->spend(seconds(time));
  }

  const DiskTrial& trial_;
  const bool stalls_;
  sim::World& world_;
};

class DiskJob {
 public:
  explicit DiskJob(DiskTrial trial)
      : trial_(std::move(trial)), setup_(runtime::setup_of(config())) {
    setup_.settings.config().checkpoint.simulated_bytes_per_second =
        static_cast<double>(trial_.weights * sizeof(float)) / trial_.seconds_to_write;
    sim::World world(world_options());
    world_ = &world;
    for (NodeId node{0}; node.value < kDiskNodes; ++node.value) {
      auto [core, serve] = start_process(node);
      world.add_node(std::move(core), std::move(serve));
    }
    const sim::Outcome outcome = world.run();
    seconds = (outcome.end - Instant{}).seconds();
    if (!job_finished(outcome.over)) failure = outcome.over.reason + outcome.stuck_reason;
    has_stopped = outcome.finished && outcome.over.ok && outcome.over.early;
    members = world.membership_in_store().nodes();
  }

  std::string violation, failure;
  std::vector<std::string> warnings;
  std::vector<float> checkpoints;  // their steps
  uint32_t models = 0, joins = 0;
  double seconds = 0;
  bool has_stopped = false;
  size_t members = 0;  // at the end
  // In steps. A checkpoint is *delivered* if it is complete on a machine that reaches the launcher.
  float reached = 0, delivered = 0, most_undelivered = 0;

 private:
  Config config() {
    Config config{.nodes = kDiskNodes,
                  .scheme = trial_.scheme,
                  .settings = trial_.settings,
                  .output = {.quiet = true, .log = nullptr},
                  .listener = std::bind_front(&DiskJob::on_event, this),
                  .simulation = {.ns_per_example = 1e9 * trial_.step_seconds, .checkpoints = true}};
    config.settings.emplace_back("cluster.admit=all");
    if (trial_.steps == kDiskSteps) config.settings.emplace_back("cluster.patience_s=3");
    return config;
  }

  sim::WorldOptions world_options() {
    sim::WorldOptions options{.seed = trial_.seed};
    options.network.jitter = options.network.latency = microseconds(300);
    options.deadline = Instant{} + hemiola::seconds(400);
    options.membership_store = true;
    options.create_process = [this](NodeId node) { return start_process(node); };
    options.log = [this](Instant, NodeId, Level level, std::string_view line) {
      if (level == Level::warning && line.contains("disk")) warnings.emplace_back(line);
    };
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
    options.cluster.sabotage = trial_.cluster_sabotage;
    options.attachment.disk = &disks_.emplace_back(trial_, disk_of_node, *world_);
    options.attachment.disk_calls = &disks_.back().calls;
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
    for ([[maybe_unused]] const uint64_t step : exact.steps(trial_.steps)) {
      for ([[maybe_unused]] const uint32_t index : exact.micro_batches(kDiskNodes)) {
        if (table) table->push(keys, gradients);
        exact.contribute({.tensors = {{gradients.data(), 1}}, .examples = 1});
      }
      for (float& weight : weights) ++weight;
      if (trial_.scheme.empty()) require_all(weights, ++count, "a process");
      reached = std::max(reached, weights[0]);
      most_undelivered = std::max(most_undelivered, reached - delivered);
    }
    run.finish();
  }

  bool reaches_launcher(const std::string& path) const {
    return std::ranges::none_of(trial_.faults, [&](const sim::Fault& fault) {
      return fault.kind == sim::Fault::Kind::cut_from_store && fault.at <= world_->now() &&
             path.starts_with(folder_.path(std::to_string(trial_.disks[fault.a.value])));
    });
  }

  void on_event(const RunEvent& event) try {
    if (const auto* line = std::get_if<LogMessage>(&event); line && line->level == Level::warning)
      warnings.push_back(line->text);
    if (const auto* model = std::get_if<ModelSaved>(&event)) {
      const ModelReader reader(model->folder);
      const Matrix rows = reader.values(reader.table("rows"));
      for (uint32_t row = 0; row < kDiskRows; ++row)
        require_all(rows.row(row), reached, model->folder);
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
    if (reaches_launcher(good.path)) delivered = std::max(delivered, values[0]);
  } catch (const Error& error) {
    violation = error.what();
  }

  const DiskTrial trial_;
  const test::TempFolder folder_;
  const test::FaultyDisk full_disk_{{.at = 0, .fault = test::Fault::stays_full}};
  runtime::NodeSetup setup_;
  sim::World* world_ = nullptr;  // during the run
  std::list<SimulatedDisk> disks_;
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

// The jobs that follow last for half a minute or more.
constexpr double kStepSeconds = 0.2, kInterval = 1.5, kSilence = 3;
constexpr uint32_t kLongJob = 150;

DiskTrial long_trial(double patience = 600) {
  return {.settings = {fmt::format("checkpoint.every={} s", kInterval),
                       fmt::format("cluster.silence_limit_s={}", kSilence),
                       fmt::format("cluster.patience_s={}", patience)},
          .steps = kLongJob,
          .step_seconds = kStepSeconds};
}

// What a machine's agent does without the launcher.
void cut_off(DiskTrial& trial, uint32_t machine, double at, double patience) {
  for (NodeId node{0}; node.value < kDiskNodes; ++node.value) {
    if (trial.disks[node.value] != machine) continue;
    trial.faults.push_back(sim::cut_from_store(Instant{} + seconds(at), node, seconds(1e5)));
    trial.faults.push_back(sim::leave(Instant{} + seconds(at + patience), node,
                                      {.may_wait = true, .has_lost_launcher = true}));
  }
}

// One machine's disk hangs, or some or all machines lose the launcher. Unless all do, the machine
// of the last node stays good, and the user may stop the job.
struct Outage {
  enum Kind : uint8_t { hung_disk, some_cut_off, all_cut_off };

  explicit Outage(uint64_t seed) : kind(static_cast<Kind>(seed % 3)) {
    Random random(mix(seed, 2));
    patience = kind == hung_disk ? 25 : 8;
    trial = long_trial(patience);
    trial.seed = seed;
    trial.has_table = seed / 3 % 3 == 1;
    if (seed / 3 % 3 == 2) trial.scheme = "local(4)";
    if (random.chance(0.3)) trial.disks = {0, 0, 1, 1};
    trial.seconds_to_write = random.uniform(0.01, 0.4);
    const uint32_t good = trial.disks.back();
    const auto victim = static_cast<uint32_t>(random.chance(0.7) ? 0 : random.below(good));
    const double at = random.uniform(1, 12);
    if (kind == hung_disk) trial.stall = {{victim}, at, random.chance(0.3) ? at + 20 : 1e6};
    for (uint32_t machine = 0; machine <= good && kind != hung_disk; ++machine) {
      if (kind == all_cut_off || machine == victim || (machine != good && random.chance(0.3)))
        cut_off(trial, machine, at + random.uniform(0, 1), patience);
    }
    if (kind == all_cut_off) stop = at + patience;
    if (kind == all_cut_off || random.chance(0.5)) return;
    stop = at + random.uniform(1, 12);
    trial.faults.push_back(
        sim::leave(Instant{} + seconds(*stop), NodeId{kDiskNodes - 1}, {.whole_job = true}));
  }

  // Returns the first promise that the job breaks.
  std::string judge() const {
    const DiskJob job(trial);
    if (!job.violation.empty()) return job.violation;
    // A disk may hang at the end of one attempt, which takes two more heartbeats to notice. Each of
    // the three pauses, for that attempt, its failure and the next, may come two steps late.
    const double to_write =
        2 * trial.seconds_to_write + 2 * ClusterOptions().heartbeat.seconds() + 6 * kStepSeconds;
    // With a table, each node of a machine must find out for itself that it cannot write its rows.
    const bool hang_in_turn = kind == hung_disk && trial.has_table && trial.disks[1] == 0;
    const double oldest =
        (hang_in_turn ? 2 : 1) * (2 * kInterval + kSilence + to_write) / kStepSeconds;
    if (kind != all_cut_off && job.most_undelivered > oldest)
      return fmt::format("stale: the launcher was {} steps behind", job.most_undelivered);
    if (!job.has_stopped && !job.failure.empty()) return job.failure;
    if (job.has_stopped != stop.has_value())
      return "stopped: nobody has asked for that, or in vain";
    if (stop && job.seconds > *stop + patience + kSilence + to_write) return "slow: the stop";
    if (!stop && kind == some_cut_off && job.members == kDiskNodes) return "nobody has left";
    // Replicas may be a round apart, and the last checkpoint has their mean.
    const float last = job.reached - (trial.scheme.empty() ? 0.0F : 4.0F);
    if (kind != all_cut_off) return job.delivered >= last ? "" : "lost: the last step";
    if (job.checkpoints.empty() || job.checkpoints.back() < last) return "lost: the last step";
    return std::ranges::count(job.checkpoints, job.reached) > 1 ? "it has saved twice" : "";
  }

  const Kind kind;
  double patience = 0;
  DiskTrial trial;
  std::optional<double> stop;  // when the job is first asked to
};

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

TEST_F(Disks, Checkpoints_stay_fresh_and_a_stop_saves_the_last_step_in_any_outage) {
  for (const uint64_t seed : seeds(45, 900)) EXPECT_EQ(Outage(seed).judge(), "") << replay(seed);
}

// Whether the oracle finds that problem in any of the first outages of this kind.
bool finds(Outage::Kind kind, std::string_view problem,
           const std::function<void(DiskTrial&)>& spoil) {
  for (uint64_t seed = kind; seed < 60; seed += 3) {
    Outage outage(seed);
    spoil(outage.trial);
    if (outage.judge().starts_with(problem)) return true;
  }
  return false;
}

TEST_F(Disks, A_collector_that_is_cut_off_or_whose_disk_hangs_is_caught) {
  EXPECT_TRUE(finds(Outage::some_cut_off, "stale", [](DiskTrial& trial) {
    trial.cluster_sabotage = ClusterSabotage::hides_lost_store;
  }));
  EXPECT_TRUE(finds(Outage::hung_disk, "stale", [](DiskTrial& trial) {
    trial.cluster_sabotage = ClusterSabotage::hides_hung_disk;
  }));
}

TEST_F(Disks, An_agent_that_ends_a_job_which_others_could_continue_is_caught) {
  EXPECT_TRUE(finds(Outage::some_cut_off, "stopped", [](DiskTrial& trial) {
    for (sim::Fault& fault : trial.faults) fault.request.whole_job = true;
  }));
}

TEST_F(Disks, The_membership_changes_while_only_the_leader_is_cut_off) {
  for (const bool has_table : {false, true}) {
    DiskTrial trial = long_trial();
    trial.has_table = has_table;
    const DiskJob undisturbed(trial);
    cut_off(trial, 0, 1, 600);
    trial.faults.push_back(sim::kill(Instant{} + seconds(5), NodeId{1}));
    trial.faults.push_back(sim::restart(Instant{} + seconds(6), NodeId{1}));
    const DiskJob job(trial);
    EXPECT_EQ(job.violation + job.failure, "");
    EXPECT_EQ(job.members, kDiskNodes);
    EXPECT_EQ(job.joins, 1U);
    EXPECT_LT(job.seconds, undisturbed.seconds + 3);
  }
}

TEST_F(Disks, A_node_that_has_lost_the_launcher_stays_while_the_job_needs_it) {
  DiskTrial trial = long_trial(5);
  trial.settings.emplace_back("cluster.min_nodes=4");
  cut_off(trial, 0, 1, 5);
  const DiskJob job(trial);
  EXPECT_EQ(job.violation + job.failure, "");
  EXPECT_EQ(job.delivered, kLongJob);
}

TEST_F(Disks, A_machine_that_is_cut_off_collects_if_the_others_are_full) {
  DiskTrial trial = long_trial();
  trial.full = {1, 2, 3};
  cut_off(trial, 0, 1, 600);
  const DiskJob job(trial);
  EXPECT_EQ(job.violation + job.failure, "");
  EXPECT_GE(job.checkpoints.size(), 8U);
  EXPECT_EQ(job.checkpoints.back(), kLongJob);
}

TEST_F(Disks, A_hung_disk_is_named_once_and_its_machine_trains_until_the_end) {
  DiskTrial trial = long_trial();
  const DiskJob healthy(trial);
  trial.stall = {{0}, 5};
  const DiskJob job(trial);
  EXPECT_EQ(job.violation + job.failure, "");
  EXPECT_EQ(count_of(job, "the disk of node 0 on machine 0 has not answered"), 1);
  EXPECT_LT(job.seconds, healthy.seconds + kStopGrace.seconds() + 2);
}

TEST_F(Disks, A_node_that_waits_for_a_hung_disk_with_borrowed_memory_leaves) {
  DiskTrial trial = long_trial();
  trial.weights = 1 << 17;
  trial.settings.emplace_back("cluster.memory_mb=1");
  trial.stall = {{0}, 5};
  const DiskJob job(trial);
  EXPECT_EQ(job.violation + job.failure, "");
  EXPECT_EQ(job.members, kDiskNodes - 1);
  EXPECT_EQ(job.delivered, kLongJob);
  EXPECT_LT(job.seconds, 2 * kLongJob * kStepSeconds + kStopGrace.seconds() + 2);
}

TEST_F(Disks, A_checkpoint_that_takes_far_longer_than_the_silence_limit_is_no_hang) {
  DiskTrial trial = long_trial();
  trial.weights = 2 << 20;  // in 8 calls
  trial.steps = 20;
  trial.seconds_per_megabyte = 0.6 * kSilence;
  const DiskJob job(trial);
  EXPECT_EQ(job.violation + job.failure, "");
  EXPECT_EQ(job.checkpoints.size(), 2U);
  EXPECT_EQ(job.members, kDiskNodes);
  EXPECT_EQ(count_of(job, "has not answered"), 0);
}

TEST_F(Disks, If_every_sync_takes_longer_than_that_limit_the_job_still_gets_its_checkpoints) {
  for (const bool has_table : {false, true}) {
    for (const std::vector<uint32_t>& disks : {std::vector{0U, 0U, 0U, 0U}, {0U, 1U, 2U, 3U}}) {
      DiskTrial trial = long_trial();
      trial.has_table = has_table;
      trial.disks = disks;
      trial.steps = 4 * kLongJob;
      trial.stall = {.disks = {0, 1, 2, 3}, .seconds = 2 * kSilence};
      const DiskJob job(trial);
      EXPECT_EQ(job.violation + job.failure, "");
      EXPECT_GE(job.checkpoints.size(), 3U);
      EXPECT_EQ(job.delivered, trial.steps);
      EXPECT_EQ(job.members, kDiskNodes);
    }
  }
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
