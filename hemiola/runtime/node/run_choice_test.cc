#include "hemiola/runtime/node/run_choice.h"

#include <gtest/gtest.h>

#include <filesystem>

#include "hemiola/control/run_identity.h"
#include "hemiola/core/fields.h"
#include "hemiola/run.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/hash.h"
#include "hemiola/unstable/io/temp_folder.h"

namespace hemiola::runtime {
namespace {

namespace fs = std::filesystem;

TEST(RunChoice, A_node_finds_the_checkpoint_of_node_0_in_its_own_folder) {
  const EngineSettings settings = settings_of({});
  const std::string choice =
      encode_as_text(ResumeFlags{"runs/a/7/checkpoints/ckpt-000002", 1, 8, 2, 3});
  Flags own{.run_folder = "mine"};
  EXPECT_TRUE(adopt_checkpoint(settings.config(), choice, true, own));
  EXPECT_EQ(own.resume.path, "mine/checkpoints/ckpt-000002");
  EXPECT_EQ(own.resume.planned_workers, 8U);
  EXPECT_FALSE(adopt_checkpoint(settings.config(), choice, true, own));
  EXPECT_THROW(adopt_checkpoint(settings.config(), choice.substr(1), true, own), Error);
}

TEST(RunChoice, Another_machine_cannot_make_a_node_load_a_model_from_a_path_of_its_choice) {
  const test::TempFolder folder;
  folder.write("manifest.json", "private");
  const std::string choice =
      encode_as_text(ResumeFlags{.path = folder.path("."), .manifest_hash = hash_bytes("private")});
  const auto loads = [&](bool spans_machines, Flags own) {
    EXPECT_TRUE(adopt_checkpoint(settings_of({}).config(), choice, spans_machines, own));
    return sees_checkpoint(own.resume);
  };
  EXPECT_FALSE(loads(true, {.run_folder = "mine"}));
  EXPECT_TRUE(loads(true, {.fetched_checkpoint = folder.path(".")}));
  EXPECT_TRUE(loads(false, {}));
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
