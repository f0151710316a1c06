// The oracle of exact steps. Simulated jobs of unequal nodes suffer random faults, and every
// process must see, after every step, the same bits as one worker that trains alone (training.h).
// Each micro-batch also counts itself in a tensor of its own, which must sum to exactly one.
//
// The oracle of local steps runs the same jobs under the averaging schemes. All processes must then
// agree with each other on the schedule and on the model in each collective operation, no
// micro-batch may be trained twice, and the model must learn.
#include <gtest/gtest.h>

#include <cstdio>
#include <list>
#include <set>

#include "hemiola/core/memory/shared_memory_for_test.h"
#include "hemiola/core/random.h"
#include "hemiola/runtime/node/simulated_node.h"
#include "hemiola/sim/world.h"
#include "tests/steps/training.h"
#include "tests/support/seeds.h"

namespace hemiola::test {
namespace {

using steps::Sabotage;

constexpr uint32_t kMaxNodes = 6;
constexpr Duration kFaultWindow = milliseconds(1200);
constexpr Duration kTimeLimit = seconds(120);

struct Tally {
  uint64_t finished = 0, stopped = 0, model_lost = 0, kills = 0, joins = 0, duplicates = 0;
};

class FaultyJob {
 public:
  FaultyJob(uint64_t seed, Sabotage sabotage, bool verbose, Training training = {})
      : training_(std::move(training)),
        seed_(seed),
        sabotage_(sabotage),
        verbose_(verbose),
        random_(seed),
        nodes_(static_cast<uint32_t>(2 + random_.below(4))),
        setup_(runtime::setup_of(config())) {}

  // Makes the leader lease whole shares of micro-batches, as it would in a large job.
  FaultyJob& with_leases() {
    time_between_assignments_ = seconds(1);
    return *this;
  }

  // In three jobs of four, some or all processes sum on devices whose downloads are late.
  FaultyJob& with_devices() {
    device_share_ = static_cast<double>(seed_ % 4) / 3;
    return *this;
  }
  FaultyJob& with_hung_device() {
    hung_instance_ = 1 + seed_ % nodes_;
    return *this;
  }

  // In four jobs of five, the processes are spread over one to four machines.
  FaultyJob& with_machines() {
    machines_ = seed_ % 5;
    return *this;
  }

  // Runs the job and describes the first violation, or returns an empty string.
  std::string run(Observations expected, Tally& tally) {
    world_.emplace(world_options());
    for (NodeId node{0}; node.value < nodes_; ++node.value) {
      auto [core, serve] = start_process(node);
      world_->add_node(std::move(core), std::move(serve));
    }
    for (uint32_t node = nodes_; node < kMaxNodes; ++node) world_->add_absent();
    sim::Outcome outcome;
    try {
      outcome = world_->run();
    } catch (const Error& error) {
      return error.what();
    }
    const bool model_is_lost = !any_member_has_model();
    world_.reset();
    for (Process& process : processes_) process.node.reset();

    bool finished = false;
    for (const Process& process : processes_) {
      if (!training_.scheme.empty()) {
        expected.hashes.insert(process.seen.hashes.begin(), process.seen.hashes.end());
      }
      if (auto wrong = first_difference(process.seen, expected); !wrong.empty()) return wrong;
      finished = finished || process.seen.hashes.contains("the end");
      tally.joins += process.instance > nodes_ && process.seen.has_model;
      tally.duplicates += process.seen.rejected;
    }
    if (auto wrong = check_local_steps(); !wrong.empty()) return wrong;
    tally.kills += kills_;
    if (finished && outcome.finished) return ++tally.finished, "";
    if (outcome.finished && was_stopped_) return ++tally.stopped, "";
    if (model_is_lost) return ++tally.model_lost, "";
    return "the job has not finished: " + outcome.stuck_reason + outcome.over.reason;
  }

 private:
  struct Process {
    NodeId id;
    uint64_t instance = 0;
    Observations seen = {};
    std::unique_ptr<runtime::SimulatedNode> node = nullptr;
  };

  // The work of a node that has failed may be planned again, so only the processes that
  // finish are checked.
  std::string check_local_steps() const {
    constexpr double kErrorAtStart = 37;
    std::set<std::pair<uint64_t, uint32_t>> trained;
    for (const Process& process : processes_) {
      if (training_.scheme.empty() || !process.seen.hashes.contains("the end")) continue;
      if (process.seen.last_error > kErrorAtStart / 2) return "the model has not learnt";
      for (const auto& micro_batch : process.seen.trained_locally) {
        if (!trained.insert(micro_batch).second) return "a micro-batch was trained twice";
      }
    }
    return "";
  }

  Config config() {
    return {.nodes = static_cast<int>(nodes_),
            .scheme = training_.scheme,
            .settings = settings_for(training_, {"cluster.max_nodes=" + std::to_string(kMaxNodes),
                                                 "cluster.hang_limit_s=60"}),
            .writes_files = false,
            .output = {.quiet = true, .log = nullptr},
            .listener =
                [this](const RunEvent& event) {
                  if (const auto* end = std::get_if<RunFinished>(&event))
                    was_stopped_ |= end->ended_early;
                },
            .faults = {.stall_chance = random_.chance(0.5) ? 0.03 : 0, .stall_seconds = 0.2},
            .simulation = {.ns_per_example = 1e6}};
  }

  // The links are slow enough that a large share of the faults hits a sum, a commit or a transfer.
  sim::WorldOptions world_options() {
    sim::WorldOptions options{.seed = seed_, .faults = draw_faults()};
    options.network.latency = microseconds(static_cast<int64_t>(200 + random_.below(2000)));
    options.network.jitter = options.network.latency;
    options.computer.spread = 0.3;
    for (uint32_t n = 0; n < kMaxNodes; ++n)
      options.computer.speeds.push_back(random_.uniform(0.2, 1));
    options.deadline = Instant{} + kTimeLimit;
    options.hashes_messages = false;
    options.membership_store = true;
    options.create_process = [this](NodeId node) { return start_process(node); };
    options.after_event = [this] { kill_if_due(); };
    if (!verbose_) return options;
    for (const sim::Fault& fault : options.faults) std::puts(to_string(fault).c_str());
    options.log = [](Instant now, NodeId node, Level, std::string_view line) {
      std::printf("%9.4f node %u: %s\n", (now - Instant{}).seconds(), node.value,
                  std::string(line).c_str());
    };
    return options;
  }

  Instant random_fault_time() {
    return Instant{} + seconds(random_.uniform(0.03, kFaultWindow.seconds()));
  }

  std::vector<sim::Fault> draw_faults() {
    // A long fault makes the job remove a node that is still running.
    const Duration longest = random_.chance(0.25) ? seconds(6) : milliseconds(100);
    auto faults = sim::random_faults(
        seed_,
        {.nodes = nodes_, .horizon = kFaultWindow, .longest = longest, .faults_per_node = 1});
    const auto any_node = [&] { return NodeId{static_cast<uint32_t>(random_.below(kMaxNodes))}; };
    for (uint64_t n = random_.below(6); n > 0; --n)
      faults.push_back(sim::restart(random_fault_time(), any_node()));
    if (random_.chance(0.3)) {
      faults.push_back(
          sim::leave(random_fault_time(), NodeId{static_cast<uint32_t>(random_.below(nodes_))}));
    }
    for (uint64_t n = random_.below(4); n > 0; --n) {
      kill_times_.push_back(random_fault_time());
      // Sometimes a second failure hits the recovery from the first.
      if (random_.chance(0.4))
        kill_times_.push_back(kill_times_.back() + seconds(random_.uniform(0, 0.03)));
    }
    std::ranges::sort(kill_times_, std::greater<>());
    return faults;
  }

  std::shared_ptr<SharedMemory> draw_shared_memory() {
    if (machines_ == 0) return nullptr;
    return std::make_shared<SimulatedMemory>(segments_, 1 + random_.below(machines_),
                                             [this] { return random_.chance(0.03); });
  }

  Training training_of(const Process& process) const {
    Training training = training_;
    const uint64_t seed = mix(seed_, process.instance);
    training.device_hangs = process.instance == hung_instance_;
    if (training.device_hangs || Random(seed).chance(device_share_)) training.device_seed = seed;
    return training;
  }

  std::pair<std::unique_ptr<NodeCore>, std::function<void(WorkerPort&)>> start_process(NodeId id) {
    Process& process = processes_.emplace_back(id, processes_.size() + 1);
    process.node = std::make_unique<runtime::SimulatedNode>(
        setup_,
        [this, &process](Run& run) {
          run_training_program(run, training_of(process), process.seen);
        },
        runtime::SimulatedNode::Options{
            .cluster = runtime::simulated_cluster(setup_.engine(), id, process.instance),
            .attachment = {.flags = setup_.flags,
                           .joins_later = process.instance > nodes_,
                           .steps = {.chunk_values = 8,
                                     .state_chunk_bytes = 48,
                                     .window_bytes = 128,
                                     .time_between_assignments = time_between_assignments_,
                                     .sabotage = sabotage_},
                           .host = {.memory = draw_shared_memory()}}});
    return {process.node->take_core(), [&process](WorkerPort& port) { process.node->serve(port); }};
  }

  bool any_member_has_model(std::optional<NodeId> except = {}) const {
    const Membership& membership = world_->membership_in_store();
    return std::ranges::any_of(processes_, [&](const Process& process) {
      const auto is_later = [&](const Process& other) {
        return other.id == process.id && other.instance > process.instance;
      };
      return process.id != except && process.seen.has_model && membership.rank_of(process.id) &&
             membership.has(process.id, process.instance) && world_->alive(process.id) &&
             std::ranges::none_of(processes_, is_later);
    });
  }

  // Half of the kills hit the leader. The last node with the model is spared.
  void kill_if_due() {
    if (kill_times_.empty() || kill_times_.back() > world_->now()) return;
    kill_times_.pop_back();
    const auto& members = world_->membership_in_store().members;
    if (members.empty()) return;
    const NodeId victim = members[random_.chance(0.5) ? 0 : random_.below(members.size())].node;
    if (!world_->alive(victim) || !any_member_has_model(victim)) return;
    if (verbose_)
      std::printf("%9.4f kill node %u\n", (world_->now() - Instant{}).seconds(), victim.value);
    ++kills_;
    world_->inject(sim::kill(world_->now(), victim));
    if (random_.chance(0.3)) return;
    world_->inject(sim::restart(world_->now() + seconds(random_.uniform(0.01, 0.3)), victim));
  }

  const Training training_;
  const uint64_t seed_;
  const Sabotage sabotage_;
  const bool verbose_;
  Random random_;
  const uint32_t nodes_;
  const runtime::NodeSetup setup_;
  std::vector<Instant> kill_times_;  // the next one is last
  Duration time_between_assignments_ = steps::Tuning{}.time_between_assignments;
  double device_share_ = 0;
  uint64_t hung_instance_ = 0;
  uint64_t machines_ = 0;
  SimulatedMemory::Segments segments_;
  uint64_t kills_ = 0;
  bool was_stopped_ = false;  // because its last node was asked to leave
  std::list<Process> processes_;
  std::optional<sim::World> world_;  // declared last, so it is destroyed before the processes
};

TEST(StepFaults, Every_node_is_bit_identical_to_a_single_worker_whatever_fails) {
  const Observations expected = train_alone({});
  const Seeds all_seeds = seeds(300, 10'000);
  Tally tally;
  int failures = 0;
  for (const uint64_t seed : all_seeds) {
    const std::string replay_hint = replay(seed);
    const std::string wrong = FaultyJob(seed, Sabotage::none, all_seeds.size() == 1)
                                  .with_devices()
                                  .with_machines()
                                  .run(expected, tally);
    EXPECT_EQ(wrong, "") << replay_hint;
    if (!wrong.empty() && ++failures == 10) return;
  }
  std::printf(
      "  %lu jobs finished, %lu stopped, %lu lost the model; %lu kills, %lu joins, %lu "
      "duplicates\n",
      tally.finished, tally.stopped, tally.model_lost, tally.kills, tally.joins, tally.duplicates);
  if (all_seeds.size() < 100) return;
  // Check that the faults really cause the situations that this test is meant to cover.
  EXPECT_GT(tally.finished, all_seeds.size() * 97 / 100);
  EXPECT_GT(tally.kills, all_seeds.size() / 2);
  EXPECT_GT(tally.joins, all_seeds.size() / 2);
  EXPECT_GT(tally.duplicates, all_seeds.size());
}

TEST(StepFaults, So_it_is_with_compression) {
  for (const std::string compress : {"quantise(8)", "quantise(4)"}) {
    const Training training{.compress = compress};
    const Observations expected = train_alone(training);
    ASSERT_EQ(expected.violation, "");
    const Seeds all_seeds = seeds(100, 3'000);
    Tally tally;
    for (const uint64_t seed : all_seeds) {
      const std::string replay_hint = replay(seed);
      FaultyJob job(seed, Sabotage::none, all_seeds.size() == 1, training);
      ASSERT_EQ(job.with_devices().with_machines().run(expected, tally), "")
          << compress << ", " << replay_hint;
    }
    if (all_seeds.size() < 100) continue;
    EXPECT_GE(tally.finished, all_seeds.size() * 95 / 100);
    EXPECT_GT(tally.joins, all_seeds.size() / 2);
  }
}

TEST(StepFaults, Each_defect_in_keeping_the_grid_is_caught) {
  const Training training{.compress = "quantise(8)"};
  const Observations expected = train_alone(training);
  for (const Sabotage sabotage : {Sabotage::forgets_grid, Sabotage::ignores_fall}) {
    Tally tally;
    bool is_caught = false;
    for (uint64_t seed = 1; seed <= 50 && !is_caught; ++seed)
      is_caught = !FaultyJob(seed, sabotage, false, training).run(expected, tally).empty();
    EXPECT_TRUE(is_caught) << static_cast<int>(sabotage);
  }
}

// Regression test: a node went on to the next step, and waited there for nodes that had finished.
TEST(StepFaults, A_failure_at_the_end_of_a_stopped_job_leaves_no_node_waiting_in_a_step) {
  Tally tally;
  EXPECT_EQ(FaultyJob(1658, Sabotage::none, false).run(train_alone({}), tally), "");
  EXPECT_EQ(tally.stopped, 1u) << "this seed no longer stops the job";
  EXPECT_GT(tally.kills, 0u);
}

TEST(StepFaults, A_process_that_joins_while_the_weights_are_swapped_trains_on_the_real_ones) {
  const Training training{.swaps_weights = true};
  const Observations expected = train_alone(training);
  const Seeds all_seeds = seeds(100, 400);
  Tally tally;
  for (const uint64_t seed : all_seeds) {
    const std::string replay_hint = replay(seed);
    FaultyJob job(seed, Sabotage::none, all_seeds.size() == 1, training);
    ASSERT_EQ(job.run(expected, tally), "") << replay_hint;
  }
  EXPECT_GE(tally.finished, all_seeds.size() * 95 / 100);
}

TEST(StepFaults, Each_deliberate_defect_is_caught) {
  const Observations expected = train_alone({});
  for (const Sabotage sabotage : {Sabotage::accepts_duplicates, Sabotage::forgets_added,
                                  Sabotage::commits_early, Sabotage::ignores_overflow}) {
    Tally tally;
    bool is_caught = false;
    for (uint64_t seed = 1; seed <= 50 && !is_caught; ++seed) {
      is_caught = !FaultyJob(seed, sabotage, false).run(expected, tally).empty();
    }
    EXPECT_TRUE(is_caught) << static_cast<int>(sabotage);
  }
}

TEST(StepFaults, Each_defect_in_fetching_sums_from_devices_is_caught) {
  const Observations expected = train_alone({});
  for (const Sabotage sabotage :
       {Sabotage::repeats_onto_old_sum, Sabotage::sums_before_download, Sabotage::reuses_download,
        Sabotage::overlaps_downloads, Sabotage::never_downloads}) {
    Tally tally;
    bool is_caught = false;
    for (uint64_t seed = 1; seed <= 1000 && !is_caught; ++seed) {
      is_caught = !FaultyJob(seed, sabotage, false).with_devices().run(expected, tally).empty();
    }
    EXPECT_TRUE(is_caught) << static_cast<int>(sabotage);
  }
}

// Sabotage::finishes_before_readers needs a rare coincidence here, so chunked_sum_test.cc catches
// it.
TEST(StepFaults, Each_defect_in_sharing_memory_is_caught) {
  const Observations expected = train_alone({});
  for (const Sabotage sabotage : {Sabotage::keeps_stale_sums, Sabotage::ignores_late_neighbours,
                                  Sabotage::offers_slice_early, Sabotage::hides_failed_mapping}) {
    Tally tally;
    bool is_caught = false;
    for (uint64_t seed = 1; seed <= 50 && !is_caught; ++seed) {
      is_caught = !FaultyJob(seed, sabotage, false).with_machines().run(expected, tally).empty();
    }
    EXPECT_TRUE(is_caught) << static_cast<int>(sabotage);
  }
}

TEST(StepFaults, A_device_that_hangs_costs_only_its_node) {
  const Observations expected = train_alone({});
  Tally tally, of_control;
  bool is_caught = false;
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    EXPECT_EQ(FaultyJob(seed, Sabotage::none, false).with_hung_device().run(expected, tally), "")
        << seed;
    FaultyJob control(seed, Sabotage::hides_hung_device, false);
    is_caught = is_caught || !control.with_hung_device().run(expected, of_control).empty();
  }
  EXPECT_GE(tally.finished, 18u);
  EXPECT_TRUE(is_caught);
}

const Training kManyMicroBatches{.micro_batches = 19};

TEST(StepFaults, Leased_micro_batches_count_once_whatever_fails) {
  const Observations expected = train_alone(kManyMicroBatches);
  const Seeds all_seeds = seeds(100, 1'500);
  Tally tally;
  for (const uint64_t seed : all_seeds) {
    const std::string replay_hint = replay(seed);
    FaultyJob job(seed, Sabotage::none, all_seeds.size() == 1, kManyMicroBatches);
    ASSERT_EQ(job.with_leases().with_devices().with_machines().run(expected, tally), "")
        << replay_hint;
  }
  EXPECT_GE(tally.finished, all_seeds.size() * 95 / 100);
}

TEST(StepFaults, A_node_that_ignores_the_revocation_of_its_lease_is_caught) {
  const Observations expected = train_alone(kManyMicroBatches);
  Tally tally;
  bool is_caught = false;
  for (uint64_t seed = 1; seed <= 10 && !is_caught; ++seed) {
    FaultyJob job(seed, Sabotage::keeps_revoked_lease, false, kManyMicroBatches);
    is_caught = !job.with_leases().run(expected, tally).empty();
  }
  EXPECT_TRUE(is_caught);
}

Training local_training(uint64_t seed) {
  const std::vector<std::string> schemes = {"diloco(4)",      "gossip",    "groups(2, 2)", "groups",
                                            "backup_workers", "allreduce", "gossip(2)"};
  return {.steps_per_epoch = 14, .scheme = schemes[seed % schemes.size()]};
}

TEST(LocalStepFaults, All_nodes_agree_on_the_averaged_model_whatever_fails) {
  const Seeds all_seeds = seeds(140, 2'100);
  Tally tally;
  int failures = 0;
  for (const uint64_t seed : all_seeds) {
    const std::string replay_hint = replay(seed);
    const Training training = local_training(seed);
    const std::string wrong =
        FaultyJob(seed, Sabotage::none, all_seeds.size() == 1, training).run({}, tally);
    EXPECT_EQ(wrong, "") << training.scheme << ", " << replay_hint;
    if (!wrong.empty() && ++failures == 10) return;
  }
  if (all_seeds.size() < 100) return;
  EXPECT_GT(tally.finished, all_seeds.size() * 95 / 100);
  EXPECT_GT(tally.kills, all_seeds.size() / 2);
  EXPECT_GT(tally.joins, all_seeds.size() / 2);
}

TEST(LocalStepFaults, A_leader_that_forgets_the_plans_of_its_predecessor_is_caught) {
  Tally tally;
  bool is_caught = false;
  for (uint64_t seed = 1; seed <= 50 && !is_caught; ++seed) {
    is_caught =
        FaultyJob(seed, Sabotage::forgets_plans, false, local_training(seed)).run({}, tally) ==
        "a micro-batch was trained twice";
  }
  EXPECT_TRUE(is_caught);
}

}  // namespace
}  // namespace hemiola::test
