// Simulated jobs that lose all nodes at any moment, and resume from their checkpoints.
#include <gtest/gtest.h>

#include <list>
#include <optional>
#include <vector>

#include "hemiola/core/random.h"
#include "hemiola/runtime/node/run_choice.h"
#include "hemiola/runtime/node/simulated_node.h"
#include "hemiola/sim/world.h"
#include "hemiola/unstable/io/temp_folder.h"
#include "hemiola/unstable/storage/checkpoint_folder.h"
#include "job/job_text.h"
#include "trainer/trainer.h"

namespace hemiola {
namespace {

using test::TempFolder;

struct Trial {
  std::vector<std::string> settings;
  uint32_t epochs = 4;
  double jitter = 1e-3;  // changes the order of messages, on which training must not depend
  double power_cut_at = 0;
};

Job job_of(const Trial& trial) {
  JobText text({"data.examples=1200", "data.users=40", "data.items=30", "model.dim=3",
                "train.batch_size=40", "train.optimizer=adagrad", "checkpoint.every=1 epoch",
                "sync.strict=true"});
  for (const std::string& s : trial.settings) text.set(s);
  text.set("train.epochs=" + std::to_string(trial.epochs));
  return make_job(text);
}

Config config_of(const Trial& trial, const Job& job, const std::string& folder) {
  return config_for(job, {.folder = folder,
                          .resume = kResumeIfAny,
                          .output = {.quiet = true, .log = nullptr},
                          .simulation = {.ns_per_example = 1e5,
                                         .jitter = trial.jitter,
                                         .power_cut_at = trial.power_cut_at,
                                         .checkpoints = true}});
}

// Runs the job once, from its newest checkpoint if there is one. Returns false if the power was cut
// before it had finished, and throws after any other failure.
bool run_attempt(const Trial& trial, const std::string& folder) {
  const Job job = job_of(trial);
  const LoadedTask loaded = load_task(job, run_sequentially);
  try {
    simulate(config_of(trial, job, folder), [&](Run& run) { train(run, job, loaded); });
  } catch (const Error& error) {
    if (trial.power_cut_at == 0 || error.code() != ErrorCode::unavailable) throw;
    return false;
  }
  return true;
}

// Everything in a run's last checkpoint: all rows, and all workers' replicas.
std::vector<float> state_of(const Trial& trial, const std::string& folder) {
  const Job job = job_of(trial);
  auto good =
      newest_good(folder + "/checkpoints", [](const std::string& why) { ADD_FAILURE() << why; });
  EXPECT_EQ(good->manifest.epoch(), trial.epochs);
  const CheckpointReader reader(std::move(*good));
  const Manifest& m = reader.manifest();
  std::vector<float> all;
  for (uint32_t t = 0; t < m.tables.size(); ++t) {
    std::vector<float> row(m.tables[t].row_length());
    for (Key k{0}; k.value < m.tables[t].rows; ++k.value) {
      reader.row(TableId{t}, k, row);
      all.insert(all.end(), row.begin(), row.end());
      for (WorkerId w{0}; m.averages && w.value < m.nodes * m.workers; ++w.value) {
        reader.replica_row(w, TableId{t}, k, row);
        all.insert(all.end(), row.begin(), row.end());
      }
    }
  }
  return all;
}

TEST(ResumeMerging, Restored_AdaGrad_sums_count_once_and_not_once_for_each_node) {
  const TempFolder folder;
  const auto sums = [&](const std::string& name, uint32_t epochs) {
    const Trial trial{{"sync.strict=false", "sync.scheme=merge", "cluster.nodes=4"}, epochs};
    EXPECT_TRUE(run_attempt(trial, folder.path(name)));
    const CheckpointReader reader(
        *newest_good(folder.path(name) + "/checkpoints", [](const std::string&) {}));
    std::vector<float> row(5);
    double sum = 0;
    for (Key k{0}; k.value < reader.manifest().tables[0].rows; ++k.value) {
      reader.row(TableId{0}, k, row);
      sum += row.back();
    }
    return sum;
  };
  sums("resumed", 3);
  EXPECT_NEAR(sums("resumed", 4) / sums("fault_free", 4), 1, 0.25)
      << "blocks come in another order";
}

class Resume : public testing::TestWithParam<std::vector<std::string>> {};

TEST_P(Resume, The_result_is_bit_identical_after_power_cuts_at_random_times) {
  const TempFolder folder;
  Trial fault_free{.settings = GetParam()};
  ASSERT_TRUE(run_attempt(fault_free, folder.path("fault_free")));
  const auto expected = state_of(fault_free, folder.path("fault_free"));
  uint32_t total_attempts = 0;
  for (uint64_t seed = 1; seed <= 12; ++seed) {
    const std::string run_path = folder.path("run" + std::to_string(seed));
    Random random(seed);
    uint32_t attempts = 0;
    Trial trial = fault_free;
    do {
      ASSERT_LT(++attempts, 40U);
      trial.jitter = random.uniform(0.9e-3, 1.1e-3);
      trial.power_cut_at = random.uniform(0.02, 0.22);
    } while (!run_attempt(trial, run_path));
    EXPECT_EQ(state_of(trial, run_path), expected) << seed << ", after " << attempts << " attempts";
    total_attempts += attempts;
  }
  EXPECT_GT(total_attempts, 2 * 12U);
}

INSTANTIATE_TEST_SUITE_P(
    Schemes, Resume,
    testing::Values(std::vector<std::string>{"sync.scheme=bsp", "cluster.nodes=3", "sync.copies=1"},
                    std::vector<std::string>{"sync.scheme=bsp", "cluster.nodes=2",
                                             "cluster.workers=2"},
                    std::vector<std::string>{"sync.scheme=allreduce", "cluster.nodes=3"},
                    std::vector<std::string>{"sync.scheme=allreduce", "cluster.nodes=2",
                                             "cluster.workers=2", "sync.compress=topk(0.1)"},
                    std::vector<std::string>{"sync.scheme=local(5)", "cluster.nodes=3",
                                             "sync.compress=quantise(4)"},
                    std::vector<std::string>{"sync.scheme=outer(7)", "cluster.nodes=3"}));

// The job runs on 4 nodes, then on 3, then on 6. Training is the same except for the order of
// additions. At this learning rate the order changes the loss of an epoch by less than the bound
// below.
TEST(Resuming, A_job_resumes_with_fewer_and_with_more_nodes) {
  for (const char* scheme : {"bsp", "essp(2)", "allreduce", "gossip"}) {
    const TempFolder folder;
    Trial trial{{std::string("sync.scheme=") + scheme, "sync.strict=false",
                 "train.learning_rate=0.02", "train.scaling=none"}};
    uint32_t epochs = 0;
    for (const uint32_t nodes : {4U, 3U, 6U}) {
      trial.settings.push_back("cluster.nodes=" + std::to_string(nodes));
      trial.epochs = epochs += 3;
      ASSERT_TRUE(run_attempt(trial, folder.path("run"))) << scheme << " " << nodes;
      const auto state = state_of(trial, folder.path("run"));
      EXPECT_FALSE(state.empty());
    }
    const auto good = newest_good(folder.path("run/checkpoints"), [](const std::string&) {});
    const auto& history = good->manifest.epochs;
    ASSERT_EQ(history.size(), 9U);
    EXPECT_LT(history[8].loss, 0.97 * history[0].loss) << scheme;
    for (size_t e = 1; e < 9; ++e) {
      EXPECT_LT(history[e].loss, 1.03 * history[e - 1].loss) << scheme << " epoch " << e + 1;
      EXPECT_EQ(history[e].samples, history[0].samples);
      EXPECT_GE(history[e].elapsed, history[e - 1].elapsed);
    }
  }
}

TEST(Resuming, Nodes_that_start_from_different_epochs_fail_the_job_with_that_reason) {
  const TempFolder folder;
  Trial trial{{"sync.scheme=bsp", "cluster.nodes=3"}};
  trial.epochs = 2;
  ASSERT_TRUE(run_attempt(trial, folder.path("run")));
  trial.epochs = 4;
  const Job job = job_of(trial);
  const LoadedTask loaded = load_task(job, run_sequentially);
  runtime::NodeSetup setup = runtime::setup_of(config_of(trial, job, folder.path("run")));
  const auto run_folder = runtime::choose_run(setup, /*simulated=*/true);
  std::list<runtime::SimulatedNode> nodes;
  sim::World world({.membership_store = true});
  for (NodeId id{0}; id.value < 3; ++id.value) {
    runtime::SimulatedNode::Options options{
        .cluster = runtime::simulated_cluster(setup.engine(), id, id.value + 1),
        .attachment = {.flags = setup.flags}};
    if (id.value == 1) options.attachment.flags.resume = {};  // it does not see the checkpoint
    auto& node = nodes.emplace_back(
        setup, [&](hemiola::Run& run) { train(run, job, loaded); }, std::move(options));
    world.add_node(node.take_core(), [&node](WorkerPort& port) { node.serve(port); });
  }
  const sim::Outcome outcome = world.run();
  ASSERT_TRUE(outcome.finished && !outcome.over.ok);
  EXPECT_NE(outcome.over.reason.find("not all nodes resume from the same checkpoint"),
            std::string::npos)
      << outcome.over.reason;
}

}  // namespace
}  // namespace hemiola
