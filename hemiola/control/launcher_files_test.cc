#include "hemiola/control/launcher_files.h"

#include <gtest/gtest.h>

#include "hemiola/control/secret.h"
#include "hemiola/unstable/io/temp_folder.h"

namespace hemiola::fleet {
namespace {

TEST(LauncherFiles, One_launcher_at_a_time_inherits_the_token_and_the_attempt) {
  const test::TempFolder folder;
  const std::string run = folder.path("");
  std::optional<LauncherFiles> files(run);
  const std::string token = files->choose_token("");
  files->save({.id = 7});
  EXPECT_TRUE(has_launcher(run));
  EXPECT_THROW(LauncherFiles{run}, Error);

  files.reset();
  EXPECT_TRUE(has_open_attempt(run) && !has_launcher(run));
  EXPECT_EQ(files.emplace(run).load().id, 7u);
  files->close(false);
  EXPECT_FALSE(has_open_attempt(run));
  EXPECT_EQ(files.emplace(run).choose_token(""), token);
  files->close(true);
  EXPECT_TRUE(std::filesystem::is_empty(run));
}

TEST(LauncherFiles, The_token_changes_only_while_no_node_may_be_running_and_then_for_good) {
  const test::TempFolder folder;
  LauncherFiles files(folder.path(""));
  const std::string first = files.choose_token("");
  files.save({.processes = {{}}});
  EXPECT_THROW(files.choose_token("second"), Error);
  EXPECT_EQ(files.choose_token(first), first);
  EXPECT_EQ(read_secret_file(files.token_file()), first);
  files.close(false);
  EXPECT_EQ(files.choose_token("second"), "second");
  EXPECT_NE(files.choose_token(""), first);
}

TEST(LauncherFiles, A_copied_folder_brings_neither_its_token_nor_its_attempt) {
  const test::TempFolder original, copy;
  LauncherFiles files(original.path(""));
  const std::string token = files.choose_token("");
  files.save({.id = 7});
  std::filesystem::copy(original.path(""), copy.path(""), std::filesystem::copy_options::recursive);
  EXPECT_TRUE(sees_launcher_files(original.path(""), files.mark()));
  EXPECT_FALSE(sees_launcher_files(copy.path(""), files.mark()));

  const LauncherFiles copied(copy.path(""));
  EXPECT_NE(copied.choose_token(""), token);
  EXPECT_EQ(copied.load().id, 0u);
}

TEST(LauncherFiles, A_faulty_machine_cannot_bar_others_with_lines_in_its_name) {
  const test::TempFolder run;
  const LauncherFiles files(run.path(""));
  const std::string name = "evil\nother at 10.0.0.2\nevil at 10.0.0.1";
  files.add_faulty("evil", name);
  EXPECT_TRUE(files.is_faulty(name));
  EXPECT_FALSE(files.is_faulty("other at 10.0.0.2"));
}

}  // namespace
}  // namespace hemiola::fleet
