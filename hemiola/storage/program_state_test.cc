#include "hemiola/storage/program_state.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "hemiola/storage/checkpoint_for_test.h"
#include "hemiola/storage/checkpoint_reader.h"

namespace hemiola {
namespace {

// A job whose program state is larger than all write buffers together, and whose content shows in
// which epoch it was saved.
struct JobWithState : CheckpointedJob {
  JobWithState(const std::string& folder, uint32_t nodes, const FileStore& store = disk())
      : CheckpointedJob(folder, nodes, store,
                        {.every = {.epochs = 1}, .buffer_bytes = 512, .buffers = 2}) {
    program_state = [this] {
      model = model_of(++calls);
      const auto bytes = std::as_bytes(std::span(model));
      return ProgramState{file, {bytes.first(7), {}, bytes.subspan(7)}, note_of(calls)};
    };
  }

  static std::string model_of(uint32_t epoch) {
    return "header" + std::string(2000, static_cast<char>('0' + epoch));
  }
  static std::string note_of(uint32_t epoch) {
    return std::string("\0\xff\"", 3) + std::to_string(epoch);
  }

  std::string file = "state.bin";
  std::string model;
  uint32_t calls = 0;
};

// Returns the epoch of the newest intact checkpoint, and expects the state of that epoch in it.
uint32_t epoch_with_state(const std::string& folder) {
  const auto good = newest_good(folder, [](const std::string&) {});
  if (!good) return 0;
  const uint32_t epoch = good->manifest.epoch();
  const StoredProgramState state = CheckpointReader(*good).program_state().value();
  EXPECT_EQ(std::string_view(reinterpret_cast<const char*>(state.bytes.data()), state.bytes.size()),
            JobWithState::model_of(epoch));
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
      job.model.assign(job.model.size(), '?');  // training goes on
      job.wait_until_written();
      EXPECT_EQ(job.calls, epoch);
      EXPECT_EQ(epoch_with_state(folder.path("c")), epoch);
      ASSERT_EQ(job.saved.size(), epoch);
      EXPECT_EQ(job.saved.back(), folder.path("c/") + checkpoint_name(epoch));
    }
    EXPECT_FALSE(folder.has("c/ckpt-000001"));
  }
}

TEST(ProgramState, The_state_is_optional_may_be_empty_and_is_requested_only_for_a_checkpoint) {
  const test::TempFolder folder;
  CheckpointedJob job(folder.path("c"), 1, disk(), {.every = {.epochs = 2}});
  const auto stored = [&] {
    job.epoch_and_wait();
    job.epoch_and_wait();
    return CheckpointReader(newest_good(folder.path("c"), {}).value()).program_state();
  };
  EXPECT_FALSE(stored());
  int calls = 0;
  job.program_state = [&] { return ++calls, ProgramState{"state.bin"}; };
  EXPECT_TRUE(stored().value().bytes.empty());
  EXPECT_EQ(calls, 1);
}

TEST(ProgramState, A_damaged_missing_or_symlinked_file_causes_a_fallback_to_the_older_checkpoint) {
  namespace fs = std::filesystem;
  const test::TempFolder folder;
  JobWithState job(folder.path("c"), 2);
  job.epoch_and_wait();
  job.epoch_and_wait();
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
    job.epoch_and_wait();
    calls = std::max(calls, full.calls());
    const bool failed = job.saved.empty();
    lost += failed;
    EXPECT_EQ(epoch_with_state(folder.path("c")), failed ? 0U : 1U) << at;
    QuietPort port(WorkerId{0});
    EXPECT_EQ(job.checkpoints[0]->wait_until_written(job.sets[0]->place(), port,
                                                     [](auto own) { return own; }),
              failed)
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
  job.epoch_and_wait();
  Manifest forged = read_manifest(job.saved.at(0));
  forged.program_file.name = "../secret";
  EXPECT_THROW(parse_manifest(to_json(forged), "manifest.json"), Error);
}

}  // namespace
}  // namespace hemiola
