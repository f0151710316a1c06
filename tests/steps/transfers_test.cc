// How long a snapshot takes to reach a machine behind a slow link, in simulated time.
#include <gtest/gtest.h>

#include "hemiola/runtime/node/remote_resume.h"
#include "hemiola/storage/checkpoint.h"
#include "hemiola/transfer/nodes_for_test.h"
#include "hemiola/unstable/io/temp_folder.h"
#include "hemiola/unstable/storage/checkpoint_folder.h"
#include "tests/steps/unequal_fleet.h"

namespace hemiola::test {
namespace {

constexpr size_t kStateBytes = 20'000'000;
constexpr FleetMachine kBehindLink{
    .down = 100 * kMegabit, .latency = milliseconds(50), .nodes = 4, .comes_later = true};
constexpr double kOneCrossing = kStateBytes / kBehindLink.down;

// From the admission of the last machine until it has the state. `meanwhile` is called shortly
// before that.
double seconds_of_join(transfer::Sabotage sabotage,
                       const std::function<void(UnequalFleet&)>& meanwhile = {}) {
  double waited = 0;
  uint32_t loaded = 0;
  const FleetJob job{
      .machines = {{}, {}, {}, kBehindLink},
      .values = 1000,
      .micro_batches = 7,
      .settings = {"cluster.admit=all"},
      .transfer = {.sabotage = sabotage},
      .ballast_bytes = kStateBytes,
      .before_work = [&](Run&, size_t, FleetWork work) { loaded += work == FleetWork::loading; }};
  UnequalFleet::run(job, [&](UnequalFleet& fleet) {
    fleet.measure(0, 3);
    fleet.add(3);
    while (!fleet.takes_part(3)) fleet.steps_in(0.01);
    const Instant admitted = fleet.now();
    fleet.steps_in(0.8 * kOneCrossing);
    if (meanwhile) meanwhile(fleet);
    while (loaded < kBehindLink.nodes) fleet.steps_in(0);
    waited = (fleet.now() - admitted).seconds();
  });
  return waited;
}

double seconds_of_resume(transfer::Sabotage sabotage) {
  const TempFolder folder;
  Manifest manifest;
  manifest.program_file.name = "state.bin";
  const Bytes state = Bytes::copy_of(std::string(kStateBytes, 'x'));
  Flags flags;
  flags.resume.path = write_checkpoint_alone(folder.path("checkpoints"), manifest,
                                             {.parts = {Part::in_memory("state.bin", {state})}});
  flags.resume.manifest_hash = hash_of_manifest_in(flags.resume.path);
  sim::WorldOptions options;
  options.network.access = {{{NodeId{0}}, 1000 * kMegabit, 1000 * kMegabit, microseconds(50)},
                            {{}, kBehindLink.up, kBehindLink.down, kBehindLink.latency}};
  for (NodeId n{1}; n.value <= kBehindLink.nodes; ++n.value)
    options.network.access[1].nodes.push_back(n);
  TransferNodes nodes(1 + kBehindLink.nodes, options, {.sabotage = sabotage});
  nodes.machines[0]->hold(runtime::kResumedSnapshot, runtime::snapshot_to_resume(flags));
  flags.resume.path = "on another machine";
  std::vector<runtime::RemoteRun> runs;
  EXPECT_TRUE(nodes.run([&](uint32_t rank, WorkerPort& port) {
    if (rank == 0) return;
    if (rank == 1) port.sleep(milliseconds(500));  // processes do not start together
    auto run = runtime::fetch_run({}, flags, nodes.membership.members, port, folder.path("copies"));
    EXPECT_NO_THROW(verify(run.flags.resume.path, read_manifest(run.flags.resume.path)));
    runs.push_back(std::move(run));
  }));
  return (nodes.world.now() - Instant{}).seconds();
}

TEST(Transfers, A_founder_that_cannot_send_the_checkpoint_is_not_taken_for_lost) {
  for (const bool sees_manifest : {false, true}) {
    const TempFolder folder;
    Manifest manifest;
    manifest.program_file.name = "state.bin";
    const std::string path =
        write_checkpoint_alone(folder.path("checkpoints"), manifest,
                               {.parts = {Part::in_memory("state.bin", {Bytes::copy_of("x")})}});
    Flags flags;
    flags.resume.path = path;
    flags.resume.manifest_hash = hash_of_manifest_in(path);
    std::remove((path + (sees_manifest ? "/state.bin" : "/manifest.json")).c_str());
    TransferNodes nodes(2);
    nodes.machines[0]->hold(runtime::kResumedSnapshot, runtime::snapshot_to_resume(flags));
    flags.resume.path = "on another machine";
    EXPECT_TRUE(nodes.run([&](uint32_t rank, WorkerPort& port) {
      if (rank == 0) return;
      const std::string why =
          runtime::fetch_run({}, flags, {}, port, folder.path("copies")).refusal;
      EXPECT_NE(why.find(sees_manifest ? "state.bin" : "does not see"), why.npos) << why;
    }));
  }
}

TEST(Transfers, The_loss_of_a_bystander_does_not_restart_a_join) {
  const auto lose_bystander = [](UnequalFleet& fleet) { fleet.lose(2); };
  const double undisturbed = seconds_of_join({});
  EXPECT_LT(seconds_of_join({}, lose_bystander), undisturbed + kOneCrossing / 2);
  EXPECT_GT(seconds_of_join(transfer::Sabotage::forgets_downloads, lose_bystander),
            undisturbed + kOneCrossing / 2);
}

TEST(Transfers, A_resume_crosses_a_slow_link_once_and_is_about_as_fast_as_a_join) {
  const double resume = seconds_of_resume({}), join = seconds_of_join({});
  std::printf("  resume %.2f s, join %.2f s, the bytes alone %.2f s\n", resume, join, kOneCrossing);
  EXPECT_LT(resume, 1.2 * join);
  EXPECT_LT(resume, 2 * kOneCrossing);
  EXPECT_GT(seconds_of_resume(transfer::Sabotage::ignores_relays), 3 * kOneCrossing);
}

}  // namespace
}  // namespace hemiola::test
