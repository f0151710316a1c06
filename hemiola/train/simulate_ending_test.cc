#include <gtest/gtest.h>

#include <deque>

#include "hemiola/cluster/state_machine.h"
#include "hemiola/io/temp_folder.h"
#include "hemiola/sim/world.h"
#include "hemiola/train/node_life.h"
#include "hemiola/train/run_settings.h"
#include "hemiola/train/simulate.h"
#include "hemiola/train/worker_files.h"
#include "job/job_text.h"

namespace hemiola {
namespace {

struct CountsResults : RunListener {
  bool wants_live() override { return false; }
  void live(const LiveState&) override {}
  void epoch(const EpochRecord&) override {}
  void done_before(const std::vector<EpochRecord>&) override {}
  void finished(const RunTotals&, double) override {}
  void saved(const std::string&, uint64_t) override {}
  void print_result() override { ++printed; }

  int printed = 0;
};

TEST(WorkerFiles, A_leader_that_sleeps_over_the_summary_leaves_the_result_to_the_next) {
  const Job job = make_job({"data.examples=800", "data.users=30", "data.items=20", "train.epochs=1",
                            "cluster.nodes=3", "cluster.workers=1", "train.save=false"});
  const LoadedTask loaded = load_task(job, in_order);
  for (int ms = 100; ms < 5000; ms += 200) {
    const test::TempFolder folder;
    std::vector<NodeId> writers;
    CountsResults results;
    std::deque<NodeLife> lives;
    sim::WorldOptions options;
    options.membership_store = true;
    sim::World world(std::move(options));
    for (NodeId node{0}; node.value < 3; ++node.value) {
      NodeLife& life = lives.emplace_back(job, loaded, run_settings(job, {}, loaded), Sampling{},
                                          node, std::vector<CodecSpeed>());
      life.listener = [&] { return &results; };
      ClusterOptions cluster = simulated_cluster(job, node.value, lives.size());
      cluster.state_machines = NodeLife::state_machines(job);
      auto core = std::make_unique<NodeCore>(node);
      core->add(StateMachineId::cluster, std::make_unique<ClusterStateMachine>(cluster));
      life.live_in(*core);
      world.add_node(std::move(core), [&, &life = life, node](WorkerPort& port) {
        auto nap = [&, sleeps = node == NodeId{0}]() mutable {
          if (!std::exchange(sleeps, false)) return;
          world.inject(sim::freeze(world.now(), node, milliseconds(ms)));
          try {
            port.sleep(milliseconds(1));
          } catch (const JobEnded&) {  // a real write is not interrupted
          }
        };
        life.share()->draft = [&] {
          if (ms % 400 == 100) nap();
          return [&, commit = draft_summary(folder.path(""), {})] {
            nap(), commit(), writers.push_back(node);
          };
        };
        life.run(port);
      });
    }
    ASSERT_TRUE(world.run().finished);
    EXPECT_EQ(results.printed, 1) << ms << " ms";
    ASSERT_TRUE(!writers.empty() && std::ranges::is_sorted(writers)) << ms << " ms";
  }
}

}  // namespace
}  // namespace hemiola
