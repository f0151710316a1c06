// A simulated job of unequal nodes that runs the program of training.h under random faults.
#pragma once

#include <cstdio>
#include <list>
#include <set>

#include "hemiola/core/exit_status.h"
#include "hemiola/core/memory/shared_memory_for_test.h"
#include "hemiola/core/random.h"
#include "hemiola/runtime/node/simulated_node.h"
#include "hemiola/sim/random_faults_for_test.h"
#include "hemiola/sim/world.h"
#include "tests/steps/training.h"

namespace hemiola::test {

using steps::Sabotage;

inline constexpr uint32_t kMaxNodes = 6;

struct Tally {
  uint64_t finished = 0, stopped = 0, model_lost = 0, kills = 0, joins = 0, duplicates = 0;
  uint64_t replayed_steps = 0, counted_together = 0;
};

// For jobs whose machines or faults are not random.
struct Hardware {
  std::vector<uint64_t> machines;  // of each of the kMaxNodes nodes
  uint32_t first_nodes = 0;
  bool has_crashes = true;  // and joins and partitions
  std::function<void(NodeId, Training&)> adapt;
  std::vector<std::string> settings = {};
  std::vector<sim::Fault> faults = {};  // if it has no crashes
  std::function<void(Instant, std::string_view)> on_log = {};
  bool is_steady = false;  // all processors have the speed 1, and nothing stalls
};

class FaultyJob {
 public:
  struct Process {
    NodeId id;
    uint64_t instance = 0;
    Observations seen = {};
    bool is_over = false;
    std::optional<ErrorCode> error = {};
    std::unique_ptr<runtime::SimulatedNode> node = nullptr;
  };

  FaultyJob(uint64_t seed, Sabotage sabotage, bool verbose, Training training = {},
            std::optional<Hardware> hardware = {})
      : training_(std::move(training)),
        hardware_(std::move(hardware)),
        seed_(seed),
        sabotage_(sabotage),
        verbose_(verbose),
        random_(seed),
        nodes_(hardware_ ? hardware_->first_nodes : static_cast<uint32_t>(2 + random_.below(4))),
        setup_(runtime::setup_of(config())) {}

  // Makes the leader lease whole shares of micro-batches, as it would in a large job.
  FaultyJob& with_leases() {
    time_between_assignments_ = seconds(1);
    return *this;
  }

  // In three jobs of four, some or all processes sum on devices that run behind their programs.
  FaultyJob& with_devices() {
    device_share_ = static_cast<double>(seed_ % 4) / 3;
    return *this;
  }
  FaultyJob& with_hung_device() {
    hung_instance_ = 1 + seed_ % nodes_;
    return *this;
  }

  // Each process takes up to 1, 2, 3 or 8 micro-batches at once. The bits then depend on the seed.
  FaultyJob& with_unequal_sizes() {
    has_unequal_sizes_ = true;
    return *this;
  }

  FaultyJob& with_repair_budget(double budget) {
    repair_budget_ = budget;
    return *this;
  }

  // The faults are spread over the longer time that this takes.
  FaultyJob& with_awkward_timing() {
    is_awkward_ = true;
    fault_window_ = seconds(30);
    time_limit_ = seconds(600);
    return *this;
  }

  // A new process needs up to ten steps to load the state. Half of the jobs have an audit whenever
  // they can, and half wait for a late member after three steps.
  FaultyJob& with_slow_loading() {
    longest_loading_ = 0.5;
    fault_window_ = seconds(2.5);
    audit_budget_ = seed_ % 2 == 0 ? 1 : steps::Tuning{}.audit_budget;
    if (seed_ / 2 % 2 == 0) most_late_steps_ = 3;
    return *this;
  }

  // In four jobs of five, the processes are spread over one to four machines.
  FaultyJob& with_machines() {
    machines_ = seed_ % 5;
    return *this;
  }

  // Runs the job and describes the first violation, or returns an empty string. With `hardware`,
  // the caller checks the observations.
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
    const bool model_is_lost = !any_member_has_model() ||
                               (training_.has_tables && outcome.over.code == ErrorCode::state_lost);
    // A process that starts as the job ends finds nobody. A launcher would end it.
    const auto is_running_member = [this](const Process& process) {
      return !process.is_over && world_->alive(process.id) &&
             world_->membership_in_store().has(process.id, process.instance);
    };
    outcome.finished |=
        job_finished(outcome.over) && std::ranges::none_of(processes_, is_running_member);
    world_.reset();
    for (Process& process : processes_) process.node.reset();

    bool finished = false;
    for (const Process& process : processes_) {
      // The others may repeat a lost leader's last step with other sizes, and so with other bits.
      const bool is_compared =
          !hardware_ && (!has_unequal_sizes_ || process.seen.hashes.contains("the end"));
      if (is_compared && (!training_.scheme.empty() || has_unequal_sizes_)) {
        expected.hashes.insert(process.seen.hashes.begin(), process.seen.hashes.end());
      }
      if (auto wrong = first_difference(process.seen, is_compared ? expected : process.seen);
          !wrong.empty())
        return wrong;
      if (!hardware_ && process.error && is_exclusion(*process.error))
        return "a healthy node is left out";
      finished = finished || process.seen.hashes.contains("the end");
      tally.joins += process.instance > nodes_ && process.seen.has_model;
      tally.replayed_steps += process.seen.replayed_steps;
      tally.counted_together += process.seen.counted_together;
      tally.duplicates += process.seen.rejected;
    }
    if (auto wrong = check_local_steps(); !wrong.empty()) return wrong;
    if (other_bits_ && !hardware_) return "the summary denies that the bits are equal";
    tally.kills += kills_;
    if (finished && outcome.finished) return ++tally.finished, "";
    if (outcome.finished && was_stopped_) return ++tally.stopped, "";
    if (model_is_lost) return ++tally.model_lost, "";
    return "the job has not finished: " + outcome.stuck_reason + outcome.over.reason;
  }

  double now() const { return (world_->now() - Instant{}).seconds(); }
  const std::vector<std::string>& state_warnings() const { return state_warnings_; }
  const std::list<Process>& processes() const { return processes_; }
  const std::vector<Conviction>& convictions_in_summary() const { return convictions_; }
  const std::optional<OtherBits>& other_bits_in_summary() const { return other_bits_; }

 private:
  // It takes the place of a state machine that simulated nodes do not have.
  struct EndObserver : StateMachine {
    explicit EndObserver(Process& its) : process(its) {}
    void on(Event& event, Instant, Outbox&) override {
      const auto* over = std::get_if<JobOver>(std::get_if<Notice>(&event));
      process.is_over = process.is_over || over;
      if (over && !over->ok) process.error = code_of(*over);
    }
    Process& process;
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

  bool is_steady() const { return hardware_ && hardware_->is_steady; }

  Config config() {
    std::vector<std::string> settings = {"cluster.max_nodes=" + std::to_string(kMaxNodes),
                                         "cluster.hang_limit_s=60"};
    if (hardware_) {
      settings.emplace_back("cluster.admit=all");
      settings.insert(settings.end(), hardware_->settings.begin(), hardware_->settings.end());
    }
    return {.nodes = static_cast<int>(nodes_),
            .scheme = training_.scheme,
            .settings = settings_for(training_, settings),
            .writes_files = false,
            .output = {.quiet = true, .log = nullptr},
            .listener =
                [this](const RunEvent& event) {
                  const auto* line = std::get_if<LogMessage>(&event);
                  if (line && line->text.contains("the registered state"))
                    state_warnings_.push_back(line->text);
                  const auto* end = std::get_if<RunFinished>(&event);
                  if (!end) return;
                  was_stopped_ |= end->ended_early;
                  convictions_ = end->summary->convictions;
                  other_bits_ = end->summary->other_bits;
                },
            .faults = {.stall_chance = random_.chance(0.5) && !is_steady() ? 0.03 : 0,
                       .stall_seconds = 0.2},
            .simulation = {.ns_per_example = 1e9 * kSecondsPerMicroBatch / kExamplesPerMicroBatch}};
  }

  // The links are slow enough that a large share of the faults hits a sum, a commit or a transfer.
  sim::WorldOptions world_options() {
    sim::WorldOptions options{.seed = seed_, .faults = draw_faults()};
    options.network.latency = microseconds(static_cast<int64_t>(200 + random_.below(2000)));
    options.network.jitter = options.network.latency;
    if (training_.has_tables) {  // a read must sometimes overtake the commit of its step
      options.network.tail_chance = seed_ % 2 == 0 ? 0.1 : 0;
      options.network.tail = milliseconds(20);
    }
    options.computer.spread = 0.3;
    for (uint32_t n = 0; n < kMaxNodes; ++n)
      options.computer.speeds.push_back(random_.uniform(0.2, 1));
    if (is_steady()) options.computer = {};
    options.deadline = Instant{} + time_limit_;
    options.hashes_messages = false;
    options.membership_store = true;
    options.create_process = [this](NodeId node) { return start_process(node); };
    options.after_event = [this] { kill_if_due(); };
    if (hardware_ && hardware_->on_log) {
      options.log = [this](Instant now, NodeId, Level, std::string_view line) {
        hardware_->on_log(now, line);
      };
    }
    if (!verbose_) return options;
    for (const sim::Fault& fault : options.faults) std::puts(to_string(fault).c_str());
    options.log = [](Instant now, NodeId node, Level, std::string_view line) {
      std::printf("%9.4f node %u: %s\n", (now - Instant{}).seconds(), node.value,
                  std::string(line).c_str());
    };
    return options;
  }

  Instant random_fault_time() {
    return Instant{} + seconds(random_.uniform(0.03, fault_window_.seconds()));
  }

  std::vector<sim::Fault> draw_faults() {
    if (hardware_ && !hardware_->has_crashes) return hardware_->faults;
    // A long fault makes the job remove a node that is still running.
    const Duration longest = random_.chance(0.25) ? seconds(6) : milliseconds(100);
    auto faults = sim::random_faults(
        seed_,
        {.nodes = nodes_, .horizon = fault_window_, .longest = longest, .faults_per_node = 1});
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
    DeviceTiming timing{seed, [this] { return now(); }};
    if (process.instance == hung_instance_) {
      timing.hangs_in_step = 2;
      timing.hangs_in_copy = seed_ / nodes_ % 2 == 0;
    }
    if (process.instance == hung_instance_ || Random(seed).chance(device_share_))
      training.device = timing;
    if (process.instance > nodes_ && longest_loading_ > 0)
      training.seconds_to_load = Random(mix(seed)).uniform(0, longest_loading_);
    if (has_unequal_sizes_) training.most_at_once = std::array{1, 2, 3, 8}[mix(seed, 2) % 4];
    if (is_awkward_) training.awkward.emplace(seed);
    if (hardware_ && hardware_->adapt) hardware_->adapt(process.id, training);
    return training;
  }

  std::pair<std::unique_ptr<NodeCore>, std::function<void(WorkerPort&)>> start_process(NodeId id) {
    Process& process = processes_.emplace_back(id, processes_.size() + 1);
    ClusterOptions cluster = runtime::simulated_cluster(setup_.engine(), id, process.instance);
    if (hardware_) cluster.domain.machine = hardware_->machines[id.value];
    process.node = std::make_unique<runtime::SimulatedNode>(
        setup_,
        [this, &process](Run& run) {
          run_training_program(run, training_of(process), process.seen);
        },
        runtime::SimulatedNode::Options{
            .cluster = cluster,
            .attachment = {.flags = setup_.flags,
                           .joins_later = process.instance > nodes_,
                           .steps = {.chunk_values = 8,
                                     .window_bytes = 128,
                                     .time_between_assignments = time_between_assignments_,
                                     .audit_budget = is_steady() ? 0 : audit_budget_,
                                     .repair_budget = repair_budget_,
                                     .most_late_steps = most_late_steps_,
                                     .row_piece_bytes = 500,
                                     .first_round_bytes = 20'000,
                                     .shortest_round = milliseconds(20),
                                     .sabotage = sabotage_},
                           .host = {.memory = draw_shared_memory()}},
            .transfer = {.chunk_bytes = 48}});
    auto core = process.node->take_core();
    core->add(StateMachineId::link, std::make_unique<EndObserver>(process));
    return {std::move(core), [&process](WorkerPort& port) { process.node->serve(port); }};
  }

  bool any_member_has_model(std::optional<NodeId> except = {}) const {
    const Membership& membership = world_->membership_in_store();
    return std::ranges::any_of(processes_, [&](const Process& process) {
      const auto is_later = [&](const Process& other) {
        return other.id == process.id && other.instance > process.instance;
      };
      if (process.instance == hung_instance_) return false;  // it cannot continue alone
      return process.id != except && process.seen.has_model && !process.error &&
             membership.rank_of(process.id) && membership.has(process.id, process.instance) &&
             world_->alive(process.id) && std::ranges::none_of(processes_, is_later);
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
  const std::optional<Hardware> hardware_;
  const uint64_t seed_;
  const Sabotage sabotage_;
  const bool verbose_;
  Random random_;
  const uint32_t nodes_;
  const runtime::NodeSetup setup_;
  std::vector<Instant> kill_times_;  // the next one is last
  Duration time_between_assignments_ = steps::Tuning{}.time_between_assignments;
  Duration fault_window_ = milliseconds(1200), time_limit_ = seconds(120);
  bool is_awkward_ = false, has_unequal_sizes_ = false;
  double device_share_ = 0, repair_budget_ = steps::Tuning{}.repair_budget;
  double longest_loading_ = 0, audit_budget_ = hardware_ ? 1 : steps::Tuning{}.audit_budget;
  uint32_t most_late_steps_ = steps::Tuning{}.most_late_steps;
  uint64_t hung_instance_ = 0;
  uint64_t machines_ = 0;
  SimulatedMemory::Segments segments_;
  uint64_t kills_ = 0;
  bool was_stopped_ = false;  // because its last node was asked to leave
  std::vector<std::string> state_warnings_;
  std::vector<Conviction> convictions_;
  std::optional<OtherBits> other_bits_;
  std::list<Process> processes_;
  std::optional<sim::World> world_;  // declared last, so it is destroyed before the processes
};

}  // namespace hemiola::test
