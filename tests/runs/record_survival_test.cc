// The oracle of the protocol that collects a run's record (record/state_machine.h). Nodes fail one
// after another, the leader most often, and no file is written. In the end the last leader must
// have a record of every process that has ever trained, which must contain nearly everything that
// the process had recorded itself.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <list>

#include "hemiola/runtime/node/simulated_node.h"
#include "hemiola/runtime/programs_for_test.h"
#include "hemiola/sim/world.h"
#include "tests/support/seeds.h"

namespace hemiola::runtime {
namespace {

using record::RecordSabotage;

constexpr double kSecondsBetweenFailures = 1.5;

void count_for_ten_seconds(Run& run) {
  const Table table = run.table("counts", {.rows = 8});
  for ([[maybe_unused]] const int epoch : run.epochs(10)) {
    for (const Examples block : run.blocks(4000, 50)) table.push({block[0] % 8}, {1});
  }
}

// Returns what is wrong with the collected record, or an empty string if it is correct.
std::string find_violation(const std::vector<record::ProcessRecord>& own_records,
                           const record::RunRecord& collected, size_t failures) {
  for (const record::ProcessRecord& own : own_records) {
    const auto found = std::ranges::find_if(collected.processes, [&](const auto& process) {
      return process.node == own.node && process.began == own.began;
    });
    const std::string name = fmt::format("the process of node {} from {} s", own.node, own.began);
    if (found == collected.processes.end()) return name + " is missing";
    const double unsent_seconds = own.ended - found->ended;
    if (unsent_seconds > 1.05) return fmt::format("{} lacks its last {} s", name, unsent_seconds);
    const double seconds = found->total().total_seconds();
    if (std::abs(seconds - (found->ended - found->began)) > 0.02) return name + " has gaps";
    const double missing_examples = own.total().examples - found->total().examples;
    if (std::abs(missing_examples) > 1000 * unsent_seconds + 60)
      return name + " has other examples";
  }
  if (collected.processes.size() != own_records.size()) return "a process is there twice";
  const auto recorded_failures = std::ranges::count(
      collected.incidents(), record::Incident::Kind::failed, &record::Incident::kind);
  return static_cast<size_t>(recorded_failures) == failures
             ? ""
             : fmt::format("{} failures are noted", recorded_failures);
}

std::string trial(uint64_t seed, RecordSabotage sabotage) {
  Random random(seed);
  const auto nodes = static_cast<uint32_t>(3 + random.below(3));
  const NodeSetup setup = setup_of(silent(
      {.nodes = static_cast<int>(nodes), .seed = seed, .simulation = {.ns_per_example = 1e6}}));
  std::list<SimulatedNode> processes;
  std::optional<sim::World> world;
  Instant now;
  const auto start = [&](NodeId id) {
    SimulatedNode& process = processes.emplace_back(
        setup, count_for_ten_seconds,
        SimulatedNode::Options{
            .cluster = simulated_cluster(setup.engine(), id, processes.size() + 1),
            .now = [&] { return world ? world->now() : now; },
            .record_sabotage = sabotage,
            .attachment = {.joins_later = processes.size() >= nodes}});
    return std::pair(
        process.take_core(),
        std::function<void(WorkerPort&)>([&process](WorkerPort& port) { process.serve(port); }));
  };
  constexpr size_t kFailures = 4;
  size_t failures = 0;
  sim::WorldOptions options{.seed = seed, .membership_store = true, .create_process = start};
  options.after_event = [&] {
    now = world->now();
    if (failures == kFailures || now.ns < seconds(kSecondsBetweenFailures * (failures + 1.0)).ns)
      return;
    ++failures;
    const std::vector<Member>& members = world->membership_in_store().members;
    const NodeId victim = members[random.chance(0.7) ? 0 : random.below(members.size())].node;
    const Instant at = now + seconds(random.uniform(0, 0.1));
    world->inject(sim::kill(at, victim));
    world->inject(sim::restart(at + seconds(random.uniform(0.01, 0.3)), victim));
  };
  world.emplace(std::move(options));
  for (NodeId id{0}; id.value < nodes; ++id.value) {
    auto [core, serve] = start(id);
    world->add_node(std::move(core), std::move(serve));
  }
  if (!world->run().over.ok) return "the job has failed";
  const uint64_t leader = world->membership_in_store().members[0].instance;
  world.reset();

  std::vector<record::ProcessRecord> own_records;
  record::RunRecord collected;
  uint64_t instance = 0;
  for (SimulatedNode& process : processes) {
    record::NodeRecorder& recorder = *process.node().recorder();
    own_records.push_back(recorder.own_process());
    if (++instance == leader) collected.processes = recorder.processes();
  }
  return find_violation(own_records, collected, failures);
}

TEST(RecordSurvival, The_last_leader_has_a_record_of_every_process) {
  for (const uint64_t seed : seeds(10, 100)) {
    EXPECT_EQ(trial(seed, RecordSabotage::none), "") << "seed " << seed;
  }
}

TEST(RecordSurvival, The_oracle_notices_a_missing_second_collector_and_missing_handovers) {
  for (const auto sabotage :
       {RecordSabotage::single_collector, RecordSabotage::nothing_passed_on}) {
    size_t caught = 0;
    for (uint64_t seed = 1; seed <= 4; ++seed)
      caught += trial(seed, sabotage).ends_with("is missing");
    EXPECT_GT(caught, 0u);
  }
}

}  // namespace
}  // namespace hemiola::runtime
