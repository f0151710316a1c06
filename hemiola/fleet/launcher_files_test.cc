#include "hemiola/fleet/launcher_files.h"

#include <gtest/gtest.h>

#include "hemiola/io/temp_folder.h"
#include "hemiola/launch/secret.h"

namespace hemiola::fleet {
namespace {

TEST(LauncherFiles, One_launcher_at_a_time_inherits_the_token_and_the_attempt) {
  const test::TempFolder folder;
  const std::string run = folder.path("");
  std::optional<LauncherFiles> files(run);
  const std::string token = read_secret_file(files->token_file());
  files->save({.id = 7});
  EXPECT_TRUE(has_launcher(run));
  EXPECT_THROW(LauncherFiles{run}, Error);

  files.reset();
  EXPECT_TRUE(has_open_attempt(run) && !has_launcher(run));
  EXPECT_EQ(files.emplace(run).load().id, 7u);
  files->close(false);
  EXPECT_FALSE(has_open_attempt(run));
  EXPECT_EQ(read_secret_file(files.emplace(run).token_file()), token);
  files->close(true);
  EXPECT_TRUE(std::filesystem::is_empty(run));
}

TEST(LauncherFiles, A_copied_folder_brings_neither_its_token_nor_its_attempt) {
  const test::TempFolder original, copy;
  LauncherFiles files(original.path(""));
  const std::string token = read_secret_file(files.token_file());
  files.save({.id = 7});
  std::filesystem::copy(original.path(""), copy.path(""), std::filesystem::copy_options::recursive);
  EXPECT_TRUE(sees_launcher_files(original.path(""), files.mark()));
  EXPECT_FALSE(sees_launcher_files(copy.path(""), files.mark()));

  const LauncherFiles copied(copy.path(""));
  EXPECT_NE(read_secret_file(copied.token_file()), token);
  EXPECT_EQ(copied.load().id, 0u);
}

}  // namespace
}  // namespace hemiola::fleet
