#include "hemiola/runtime/node/run_choice.h"

#include <gtest/gtest.h>

#include <filesystem>

#include "hemiola/control/run_identity.h"
#include "hemiola/run.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/hash.h"
#include "hemiola/unstable/io/temp_folder.h"

namespace hemiola::runtime {
namespace {

namespace fs = std::filesystem;

TEST(RunChoice, A_joining_node_adopts_the_folder_of_the_run_unless_it_was_given_its_own) {
  const EngineSettings settings = settings_of({});
  const EngineConfig& job = settings.config();
  Flags first;
  first.run_folder = "runs/a/7";
  first.run_id = "0a1b2c3d";
  first.resume = {"runs/a/7/checkpoints/ckpt-000002", 1, 8, 2, 3};
  const std::string identity = encode_run_identity(first);
  Flags flags;
  EXPECT_TRUE(join_run(job, identity, flags));
  EXPECT_EQ(flags.run_folder, "runs/a/7");
  EXPECT_EQ(flags.resume.path, "runs/a/7/checkpoints/ckpt-000002");
  EXPECT_EQ(flags.resume.planned_workers, 8U);
  EXPECT_FALSE(join_run(job, identity, flags));
  Flags own;
  own.run_folder = "mine";
  own.folder_is_explicit = true;
  EXPECT_TRUE(join_run(job, identity, own));
  EXPECT_EQ(own.run_folder, "mine");
  EXPECT_EQ(own.resume.path, "mine/checkpoints/ckpt-000002");
  EXPECT_THROW(join_run(job, identity.substr(1), own), Error);
}

TEST(RunChoice, A_run_that_cannot_begin_is_refused_by_all_nodes_for_the_same_reason) {
  Flags first, flags;
  first.refusal = "there is a run already";
  try {
    join_run(settings_of({}).config(), encode_run_identity(first), flags);
    FAIL();
  } catch (const Error& error) {
    EXPECT_STREQ(error.what(), "there is a run already");
  }
}

class BeginRun : public testing::Test {
 protected:
  BeginRun() : before_(fs::current_path()) { fs::current_path(folder_.path("")); }
  ~BeginRun() override { fs::current_path(before_); }

  std::string begin(const std::optional<std::string>& resume = std::nullopt,
                    const std::string& out = "") {
    NodeSetup setup =
        setup_of({.name = "a", .folder = out, .resume = resume, .output = {.quiet = true}});
    const RunFolder run = choose_run(setup).value();
    EXPECT_EQ(setup.flags.run_folder, run.path());
    std::ofstream(run.path() + "/metrics.jsonl") << "{}\n";
    return run.path();
  }

  const test::TempFolder folder_;
  const fs::path before_;
};

TEST_F(BeginRun, A_new_run_gets_the_next_numbered_folder_or_the_folder_that_was_named) {
  EXPECT_EQ(begin(), "runs/a/1");
  EXPECT_EQ(begin(), "runs/a/2");
  EXPECT_EQ(begin(std::nullopt, "mine"), "mine");
  EXPECT_THROW(begin(std::nullopt, "mine"), Error);
  EXPECT_THROW(begin(""), Error);  // there is no checkpoint
  EXPECT_FALSE(folder_.has("runs/a/3"));
}

TEST_F(BeginRun, Each_run_gets_its_own_folder_under_checkpoint_dir) {
  NodeSetup one = setup_of({.name = "a", .settings = {"checkpoint.dir=all"}}), two = one;
  const RunFolder first = choose_run(one).value(), second = choose_run(two).value();
  link_checkpoints(one.engine(), one.flags);
  link_checkpoints(two.engine(), two.flags);
  const fs::path place = fs::read_symlink("runs/a/1/checkpoints");
  EXPECT_EQ(place, fs::absolute("all/a-" + first.run_id()));
  EXPECT_NE(place, fs::read_symlink("runs/a/2/checkpoints"));
}

TEST_F(BeginRun, A_simulation_resumes_the_last_simulation_and_not_the_real_run) {
  const auto one_epoch = [](hemiola::Run& run) {
    const Table table = run.table("t", {.rows = 1});
    for ([[maybe_unused]] const int epoch : run.epochs(1)) table.push({0}, {1});
  };
  Config config{.name = "a", .output = {.quiet = true}, .simulation = {.checkpoints = true}};
  simulate(config, one_epoch);
  fs::copy("runs/a/sim/1", "runs/a/1", fs::copy_options::recursive);
  config.resume = "";
  NodeSetup setup = setup_of(config);
  EXPECT_EQ(choose_run(setup, true).value().path(), "runs/a/sim/1");
}

TEST(RunChoice, Another_checkpoint_at_the_same_path_is_not_taken_for_the_chosen_one) {
  const test::TempFolder folder;
  const ResumeFlags resume{.path = folder.path("."), .manifest_hash = hash_bytes("chosen")};
  EXPECT_FALSE(sees_checkpoint(resume));
  folder.write("manifest.json", "another");
  EXPECT_FALSE(sees_checkpoint(resume));
  folder.write("manifest.json", "chosen");
  EXPECT_TRUE(sees_checkpoint(resume));
}

}  // namespace
}  // namespace hemiola::runtime
