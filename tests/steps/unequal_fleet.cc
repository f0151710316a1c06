#include "tests/steps/unequal_fleet.h"

#include <gtest/gtest.h>

#include <cstdio>
#include <cstring>
#include <semaphore>
#include <thread>

#include "hemiola/core/random.h"
#include "hemiola/unstable/core/hash.h"

namespace hemiola::test {
namespace {

struct ScriptHasEnded {};
struct JobHasEnded {};

// Tells the cluster after some time that the process is prepared, as a real node does. It takes the
// place of a state machine that simulated nodes do not have.
struct WarmUp : StateMachine {
  WarmUp(StateMachine& its, Duration time) : cluster(its), length(time) {}
  void on(Event& event, Instant now, Outbox& out) override {
    if (!std::exchange(has_begun, true)) out.wake_at(StateMachineId::link, now + length, 0);
    Event prepared = Prepared{};
    if (std::holds_alternative<TimerFired>(event)) cluster.on(prepared, now, out);
  }
  StateMachine& cluster;
  Duration length;
  bool has_begun = false;
};

}  // namespace

UnequalFleet::UnequalFleet(FleetJob job) : job_(std::move(job)), computed_(job_.machines.size()) {
  for (size_t m = 0; m < job_.machines.size(); ++m) {
    const FleetMachine& machine = job_.machines[m];
    machine_of_.insert(machine_of_.end(), machine.nodes, m);
    is_there_.push_back(!machine.comes_later);
    first_nodes_ += machine.comes_later ? 0 : machine.nodes;
  }
  setup_ = runtime::setup_of(config());
  world_.emplace(world_options());
  for (NodeId node{0}; node.value < first_nodes_; ++node.value) {
    auto [core, serve] = start_process(node);
    world_->add_node(std::move(core), std::move(serve));
  }
  for (size_t node = first_nodes_; node < machine_of_.size(); ++node) world_->add_absent();
}

// The script and the world take turns, so the simulation stays deterministic.
void UnequalFleet::run(FleetJob job, const std::function<void(UnequalFleet&)>& script) {
  UnequalFleet fleet(std::move(job));
  std::binary_semaphore scripts_turn(0), worlds_turn(0);
  bool has_ended = false;
  fleet.is_done_waiting_ = [] { return true; };
  fleet.resume_script_ = [&] {
    scripts_turn.release();
    worlds_turn.acquire();
    if (has_ended) throw ScriptHasEnded();
  };
  fleet.suspend_script_ = [&] {
    worlds_turn.release();
    scripts_turn.acquire();
    if (has_ended) throw JobHasEnded();
  };
  std::jthread thread([&] {
    scripts_turn.acquire();
    try {
      script(fleet);
    } catch (const JobHasEnded&) {
    }
    has_ended = true;
    worlds_turn.release();
  });
  try {
    const sim::Outcome outcome = fleet.world_->run();
    ADD_FAILURE() << "the job has ended: " << outcome.stuck_reason << outcome.over.reason;
  } catch (const ScriptHasEnded&) {
    return;
  } catch (const std::exception& error) {
    ADD_FAILURE() << error.what();
  }
  has_ended = true;
  scripts_turn.release();
}

Config UnequalFleet::config() {
  std::vector<std::string> settings = job_.settings;
  settings.push_back("cluster.max_nodes=" + std::to_string(machine_of_.size()));
  const auto listener = [this](const RunEvent& event) {
    if (const auto* verdict = std::get_if<MachineJudged>(&event)) verdicts.push_back(*verdict);
    if (const auto* end = std::get_if<RunFinished>(&event)) has_stopped = end->ended_early;
  };
  return {.nodes = static_cast<int>(first_nodes_),
          .scheme = job_.scheme,
          .settings = settings,
          .writes_files = false,
          .output = {.quiet = true, .log = nullptr},
          .listener = listener,
          .simulation = {.ns_per_example = 1e9 * job_.micro_batch_seconds}};
}

sim::WorldOptions UnequalFleet::world_options() {
  sim::WorldOptions options{.seed = job_.seed};
  for (const FleetMachine& m : job_.machines)
    options.network.access.push_back({{}, m.up, m.down, m.latency});
  for (NodeId node{0}; node.value < machine_of_.size(); ++node.value) {
    options.network.access[machine_of_[node.value]].nodes.push_back(node);
    options.computer.speeds.push_back(job_.machines[machine_of_[node.value]].speed);
  }
  options.computer.spread = job_.noise;
  options.deadline = Instant{} + seconds(100'000);
  options.hashes_messages = false;
  options.membership_store = true;
  options.create_process = [this](NodeId node) { return start_process(node); };
  options.after_event = [this] { after_event(); };
  if (!job_.is_verbose) return options;
  options.log = [](Instant now, NodeId node, Level, std::string_view line) {
    std::printf("%9.2f node %u: %s\n", (now - Instant{}).seconds(), node.value,
                std::string(line).c_str());
  };
  return options;
}

std::pair<std::unique_ptr<NodeCore>, std::function<void(WorkerPort&)>> UnequalFleet::start_process(
    NodeId node) {
  const size_t machine = machine_of_[node.value];
  ClusterOptions cluster = runtime::simulated_cluster(setup_.engine(), node, processes_.size() + 1);
  cluster.address = std::to_string(machine) + "/" + cluster.address;
  cluster.domain = {machine, machine};
  cluster.is_launchers = job_.machines[machine].is_launchers;
  const bool has_only_exact_steps = !job_.has_table && job_.scheme.empty();
  cluster.replacement_time = has_only_exact_steps ? kSilenceInExactSteps : kShortestReplacementTime;
  cluster.sabotage = job_.sabotage;
  const Duration warm_up = seconds(job_.machines[machine].warm_up_seconds);
  cluster.loads_data_first = warm_up > Duration{};
  const bool joins_later = processes_.size() >= first_nodes_;
  auto& process = *processes_.emplace_back(std::make_unique<runtime::SimulatedNode>(
      setup_,
      [this, machine](Run& run) {
        job_.has_table ? train_table(run, machine) : train(run, machine);
      },
      runtime::SimulatedNode::Options{
          .cluster = cluster,
          .attachment = {.flags = setup_.flags, .joins_later = joins_later, .steps = job_.tuning},
          .transfer = job_.transfer}));
  auto core = process.take_core();
  if (cluster.loads_data_first) {
    core->add(StateMachineId::link,
              std::make_unique<WarmUp>(*core->machine(StateMachineId::cluster), warm_up));
  }
  return {std::move(core), [&process](WorkerPort& port) { process.serve(port); }};
}

// Only the first few values change, because the others are there to load the links.
void UnequalFleet::train(Run& run, size_t machine) {
  constexpr size_t kChanging = 16;
  std::vector<float> weights(job_.values), gradient(job_.values);
  for (size_t i = 0; i < gradient.size(); ++i)  // zeros would be compressed to nothing
    gradient[i] = static_cast<float>(mix(i) % 2001) / 1000 - 1;
  std::vector<std::byte> ballast(job_.ballast_bytes);
  ExactSteps exact = run.exact_steps(
      {.tensors = {{"weights", weights.size()}},
       .save =
           [&] {
             job_.before_work(run, machine, FleetWork::saving);
             return std::vector{std::as_bytes(std::span(weights)),
                                std::as_bytes(std::span(ballast))};
           },
       .load =
           [&](auto saved) {
             job_.before_work(run, machine, FleetWork::loading);
             std::memcpy(weights.data(), saved.data(), weights.size() * sizeof(float));
           },
       .hash = [&] { return hash_bytes(std::as_bytes(std::span(weights).first(kChanging))); },
       .is_deterministic =
           [this] {
             return std::ranges::max(job_.machines, {}, &FleetMachine::most_at_once).most_at_once ==
                    1;
           },
       .averaged = {weights}});
  job_.declare(run);
  for (const uint64_t step : exact.steps(UINT32_MAX)) {
    const bool ends_epoch = job_.epoch_steps > 0 && (step + 1) % job_.epoch_steps == 0;
    for (const uint32_t index : exact.micro_batches(ends_epoch ? 1 : job_.micro_batches,
                                                    job_.machines[machine].most_at_once)) {
      const uint32_t count = exact.at_once();
      if (job_.call_seconds > 0) run.spend(job_.call_seconds);
      job_.before_work(run, machine, FleetWork::micro_batch);
      Random random(mix(step, index));
      for (size_t i = 0; i < kChanging; ++i)
        gradient[i] = weights[i] - 1 - static_cast<float>(random.normal());
      computed_[machine] += count * exact.contribute({.tensors = {gradient}, .examples = count});
    }
    job_.before_work(run, machine, FleetWork::update);
    const std::span<const float> total = exact.is_local() ? gradient : exact.result(0);
    for (size_t i = 0; i < kChanging; ++i) weights[i] -= 0.1F * total[i];
    if (step == step_ends_.size()) step_ends_.push_back(world_->now());
    evaluate_if_due(run, step);
    if (exact.is_local()) continue;
    const uint64_t hash = hash_bytes(std::as_bytes(std::span(weights).first(kChanging)));
    EXPECT_EQ(hashes.emplace(step, hash).first->second, hash) << "after step " << step;
  }
}

void UnequalFleet::train_table(Run& run, size_t machine) {
  constexpr uint32_t kDim = 100;
  const auto rows = static_cast<uint32_t>(job_.values / kDim);
  Table table = run.table("rows", {.rows = rows, .dim = kDim});
  std::vector<uint64_t> keys(50);
  std::vector<float> values(keys.size() * kDim);
  for (const int epoch : run.epochs()) {
    for (const Examples block : run.blocks(job_.micro_batches, 1)) {
      Random random(mix(static_cast<uint64_t>(epoch), block.front()));
      for (uint64_t& key : keys) key = random.below(rows);
      table.pull(keys);
      table.push(keys, values);
      run.step(1);
      ++computed_[machine];
    }
    if (epoch == std::ssize(step_ends_)) step_ends_.push_back(world_->now());
    evaluate_if_due(run, static_cast<uint64_t>(epoch));
  }
}

void UnequalFleet::evaluate_if_due(Run& run, uint64_t step) const {
  if (job_.evaluates_every > 0 && step % job_.evaluates_every == 0) run.spend(15);
  if (job_.sums_every > 0 && step % job_.sums_every == 0) run.sum(1);
}

void UnequalFleet::after_event() {
  if (world_->now() >= next_restarts_) {
    next_restarts_ = world_->now() + seconds(3);
    for (NodeId node{0}; node.value < machine_of_.size(); ++node.value) {
      if (is_there_[machine_of_[node.value]]) world_->inject(sim::restart(world_->now(), node));
    }
  }
  if (is_done_waiting_()) resume_script_();
}

double UnequalFleet::measure(double least_seconds, uint64_t least_steps) {
  first_measured_ = std::max<size_t>(step_ends_.size(), 1) - 1;
  const auto lasted = [this] {
    return (step_ends_.back() - step_ends_[first_measured_]).seconds();
  };
  is_done_waiting_ = [&] {
    return step_ends_.size() > first_measured_ + least_steps && lasted() >= least_seconds;
  };
  suspend_script_();
  return lasted() / static_cast<double>(step_ends_.size() - 1 - first_measured_);
}

uint64_t UnequalFleet::steps_in(double time) {
  const size_t before = step_ends_.size();
  first_measured_ = std::max<size_t>(before, 1) - 1;
  is_done_waiting_ = [this, end = world_->now() + seconds(time)] { return world_->now() >= end; };
  suspend_script_();
  return step_ends_.size() - before;
}

double UnequalFleet::longest_step() const {
  double longest = 0;
  for (size_t step = first_measured_ + 1; step < step_ends_.size(); ++step)
    longest = std::max(longest, (step_ends_[step] - step_ends_[step - 1]).seconds());
  return longest;
}

void UnequalFleet::lose(size_t machine) {
  is_there_[machine] = false;
  for (const NodeId node : world_->options().network.access[machine].nodes)
    world_->inject(sim::kill(world_->now(), node));
}

void UnequalFleet::ask_to_leave(size_t machine) {
  is_there_[machine] = false;
  for (const NodeId node : world_->options().network.access[machine].nodes)
    world_->inject(sim::leave(world_->now(), node));
}

void UnequalFleet::set_bandwidth(size_t machine, double bytes_per_second) {
  world_->network().set_bandwidth(machine, bytes_per_second);
}

void UnequalFleet::cut_off(size_t machine, Duration span) {
  for (const NodeId node : world_->options().network.access[machine].nodes)
    world_->inject(sim::freeze(world_->now(), node, span));
}

void UnequalFleet::slow_down(size_t machine, double factor, Duration span) {
  for (const NodeId node : world_->options().network.access[machine].nodes)
    world_->inject(sim::slow(world_->now(), node, span, factor));
}

bool UnequalFleet::takes_part(size_t machine) const {
  return std::ranges::any_of(world_->membership_in_store().members,
                             [&](const Member& m) { return m.domain.machine == machine; });
}

}  // namespace hemiola::test
