#include "hemiola/storage/gradual_verifier.h"

#include <gtest/gtest.h>

#include <filesystem>

#include "hemiola/storage/checkpoint_for_test.h"

namespace hemiola {
namespace {

TEST(GradualVerifier, Reads_in_portions_and_finds_a_changed_or_missing_file) {
  const test::TempFolder folder;
  CheckpointedJob job(folder.path("c"), 2);
  job.epoch();
  const std::string path = folder.path("c/ckpt-000001"), file = "c/ckpt-000001/words.0.safetensors";
  const auto portions = [&] {
    GradualVerifier verifier(path, read_manifest(path));
    uint64_t count = 1;
    while (!verifier.proceed(100)) ++count;
    return count;
  };
  EXPECT_EQ(portions(), (read_manifest(path).bytes() + 99) / 100);
  std::string bytes = folder.read(file);
  bytes.back() = static_cast<char>(bytes.back() ^ 1);
  folder.write(file, bytes);
  EXPECT_THROW(portions(), Error);
  std::filesystem::remove(folder.path(file));
  EXPECT_THROW(portions(), Error);
}

}  // namespace
}  // namespace hemiola
