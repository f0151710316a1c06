#include "hemiola/storage/snapshot_parts.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "hemiola/storage/checkpoint_for_test.h"
#include "hemiola/storage/checkpoint_reader.h"

namespace hemiola {
namespace {

// A job whose program's state shows in which epoch it was saved.
struct JobWithState : CheckpointedJob {
  using CheckpointedJob::CheckpointedJob;

  void epoch() {
    const Bytes model = Bytes::copy_of(model_of(++epochs));
    program_state = {
        0,
        note_of(epochs),
        {Part::in_memory(file, {model.slice(0, 7), {}, model.slice(7, model.size() - 7)})}};
    CheckpointedJob::epoch();
  }

  static std::string model_of(uint32_t epoch) {
    return "header" + std::string(2000, static_cast<char>('0' + epoch));
  }
  static std::string note_of(uint32_t epoch) {
    return std::string("\0\xff\"", 3) + std::to_string(epoch);
  }

  std::string file = "state.bin";
  uint32_t epochs = 0;
};

// Returns the epoch of the newest intact checkpoint, and expects the state of that epoch in it.
uint32_t epoch_with_state(const std::string& folder) {
  const auto good = newest_good(folder, [](const std::string&) {});
  if (!good) return 0;
  const uint32_t epoch = good->manifest.epoch();
  const Snapshot state = CheckpointReader(*good).program_state();
  EXPECT_EQ(as_text(state.parts.at(0).pieces.at(0)), JobWithState::model_of(epoch));
  EXPECT_EQ(state.note, JobWithState::note_of(epoch));
  return epoch;
}

TEST(ProgramState, One_worker_writes_the_state_and_it_is_removed_with_its_checkpoint) {
  for (const char* file : {"state.bin", "model.safetensors"}) {
    const test::TempFolder folder;
    JobWithState job(folder.path("c"), 3);
    job.file = file;
    for (uint32_t epoch = 1; epoch <= 3; ++epoch) {
      job.epoch();
      EXPECT_EQ(epoch_with_state(folder.path("c")), epoch);
      ASSERT_EQ(job.saved.size(), epoch);
      EXPECT_EQ(job.saved.back(), folder.path("c/") + checkpoint_name(epoch));
    }
    EXPECT_FALSE(folder.has("c/ckpt-000001"));
  }
}

TEST(ProgramState, The_state_is_optional_and_may_be_empty) {
  const test::TempFolder folder;
  CheckpointedJob job(folder.path("c"), 1);
  const auto stored = [&] {
    job.epoch();
    return CheckpointReader(newest_good(folder.path("c"), {}).value()).program_state();
  };
  EXPECT_TRUE(stored().parts.empty());
  job.program_state.parts = {Part::in_memory("state.bin", {})};
  EXPECT_EQ(stored().parts.at(0).size, 0U);
}

TEST(ProgramState, A_damaged_missing_or_symlinked_file_causes_a_fallback_to_the_older_checkpoint) {
  namespace fs = std::filesystem;
  const test::TempFolder folder;
  JobWithState job(folder.path("c"), 2);
  job.epoch();
  job.epoch();
  const std::string path = folder.path("c/ckpt-000002/state.bin"), intact = folder.path("intact");
  fs::copy_file(path, intact);
  std::fstream(path, std::ios::in | std::ios::out).put('H');
  EXPECT_EQ(epoch_with_state(folder.path("c")), 1U);
  fs::resize_file(path, 100);
  EXPECT_EQ(epoch_with_state(folder.path("c")), 1U);
  fs::remove(path);
  EXPECT_EQ(epoch_with_state(folder.path("c")), 1U);
  fs::create_symlink(intact, path);
  EXPECT_EQ(epoch_with_state(folder.path("c")), 1U);
  fs::rename(intact, path);
  EXPECT_EQ(epoch_with_state(folder.path("c")), 2U);
}

TEST(ProgramState, A_disk_that_is_full_at_any_call_costs_only_that_checkpoint) {
  uint64_t calls = 1;
  uint32_t lost = 0;
  for (uint64_t at = 0; at < calls; ++at) {
    const test::TempFolder folder;
    const test::FaultyDisk full({.at = at, .fault = test::Fault::full});
    JobWithState job(folder.path("c"), 1, full);
    job.epoch();
    calls = std::max(calls, full.calls());
    const bool failed = job.saved.empty();
    lost += failed;
    EXPECT_EQ(epoch_with_state(folder.path("c")), failed ? 0U : 1U) << at;
    EXPECT_EQ(job.checkpoints[0]->state().has_found_disk_full, failed)
        << "the failure is not reported as a full disk at call " << at;
  }
  EXPECT_GT(lost, 10U);
}

TEST(ProgramState, The_state_file_cannot_be_outside_the_folder_or_replace_another_file) {
  for (const char* name : {"", "../state.bin", "a/b.safetensors", ".safetensors", "manifest.json",
                           "words.0.safetensors", "state.0.safetensors", "notes.txt"}) {
    EXPECT_THROW(require_valid_state_file(name), Error) << name;
  }
  const test::TempFolder folder;
  JobWithState job(folder.path("c"), 1);
  job.epoch();
  Manifest forged = read_manifest(job.saved.at(0));
  forged.program_file.name = "../secret";
  EXPECT_THROW(parse_manifest(to_json(forged), "manifest.json"), Error);
}

}  // namespace
}  // namespace hemiola
