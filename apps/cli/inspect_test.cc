#include "cli/inspect.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <sstream>

#include "hemiola/storage/checkpoint_for_test.h"

namespace hemiola {
namespace {

using test::TempFolder;

TEST(Inspect, A_checkpoint_is_listed_with_its_files_and_whether_it_is_intact) {
  const TempFolder folder;
  CheckpointedJob job(folder.path("run/checkpoints"), 2);
  job.epoch();
  job.epoch();
  std::ostringstream out;
  EXPECT_EQ(inspect({folder.path("run")}, out), 0);
  const std::string text = out.str();
  for (const char* part :
       {"ckpt-000001\n  job: mf, written", "  epoch 2", "seed 3", "2 nodes x 1 worker",
        "words  23 x 3, optimizer state 2", "words.1.safetensors", "intact: all checksums match"}) {
    EXPECT_NE(text.find(part), std::string::npos) << part << "\n" << text;
  }
}

TEST(Inspect, Damage_is_reported_and_the_newest_checkpoint_decides_the_exit_status) {
  const TempFolder folder;
  CheckpointedJob job(folder.path("c"), 1);
  job.epoch();
  job.epoch();
  std::string bytes = folder.read("c/ckpt-000001/words.0.safetensors");
  bytes.back() = static_cast<char>(bytes.back() ^ 1);
  folder.write("c/ckpt-000001/words.0.safetensors", bytes);
  std::ostringstream first;
  EXPECT_EQ(inspect({folder.path("c")}, first), 0);
  EXPECT_NE(first.str().find("INVALID: " + folder.path("c/ckpt-000001/words.0.safetensors") +
                             " is damaged: its checksum"),
            std::string::npos)
      << first.str();
  std::ostringstream fast;
  EXPECT_EQ(inspect({folder.path("c"), true}, fast), 0);
  EXPECT_EQ(fast.str().find("INVALID"), std::string::npos);
  std::filesystem::remove(folder.path("c/ckpt-000002/manifest.json"));
  std::ostringstream second;
  EXPECT_EQ(inspect({folder.path("c")}, second), 1);
  EXPECT_NE(second.str().find("it has no manifest.json, which is written last"), std::string::npos);
}

}  // namespace
}  // namespace hemiola
