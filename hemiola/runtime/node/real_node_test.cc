#include <gtest/gtest.h>
#include <signal.h>

#include <filesystem>
#include <stdexcept>

#include "hemiola/net/stop_signals.h"
#include "hemiola/runtime/programs_for_test.h"

namespace hemiola::runtime {
namespace {

int open_files(std::string_view kind = "") {
  int count = 0;
  std::error_code ignored;
  for (const auto& entry : std::filesystem::directory_iterator("/proc/self/fd")) {
    count += std::filesystem::read_symlink(entry, ignored).string().starts_with(kind);
  }
  return count;
}

TEST(RealNode, Consecutive_jobs_leave_no_open_files_signal_handlers_or_output_behind) {
  net::StopSignals();  // its pipe is opened once, and stays for the life of the process
  const int files = open_files();
  testing::internal::CaptureStderr();
  for (const int workers : {1, 3, 1, 2}) {
    Counting counting;
    run({.workers = workers, .writes_files = false, .output = {.quiet = true}}, std::ref(counting));
    counting.expect_exact();
    EXPECT_EQ(counting.plain, counting.exact);
  }
  EXPECT_EQ(testing::internal::GetCapturedStderr(), "");
  EXPECT_EQ(open_files(), files);
  EXPECT_EQ(::signal(SIGTERM, SIG_DFL), SIG_DFL);
  sigset_t blocked;
  ::pthread_sigmask(SIG_BLOCK, nullptr, &blocked);
  EXPECT_FALSE(sigismember(&blocked, SIGTERM));
}

TEST(RealNode, An_exception_ends_the_job_and_reaches_the_caller) {
  for (const bool begun : {false, true}) {
    for (const int thrower : {0, 1}) {
      const auto work = [&](hemiola::Run& worker) {
        if (begun) worker.barrier();
        if (worker.id() == thrower) throw std::out_of_range("mine");
        worker.barrier();
      };
      EXPECT_THROW(run(silent({.workers = 2}), work), std::out_of_range);
    }
  }
}

TEST(RealNode, A_stop_ends_the_job_with_a_checkpoint_and_a_cancel_without) {
  for (const bool cancels : {false, true}) {
    const test::TempFolder folder;
    std::stop_source source;
    Config config = in_folder(folder, {.workers = 2});
    (cancels ? config.cancel : config.stop) = source.get_token();
    expect_error(cancels ? ErrorCode::job_failed : ErrorCode::interrupted, [&] {
      run(config, [&](hemiola::Run& worker) {
        for ([[maybe_unused]] const int epoch : worker.epochs()) source.request_stop();
      });
    });
    EXPECT_EQ(folder.has("run/summary.json"), !cancels);
    EXPECT_EQ(folder.has("run/checkpoints/ckpt-000001/manifest.json"), !cancels);
  }
}

TEST(RealNode, A_job_of_one_node_opens_no_socket) {
  const int before = open_files("socket");
  run(silent(),
      [&](hemiola::Run& worker) { worker.once([&] { EXPECT_EQ(open_files("socket"), before); }); });
}

TEST(RealNode, The_listener_receives_each_epoch_once) {
  std::vector<EpochFinished> epochs;
  Config config = silent({.workers = 3});
  collect(config, epochs);
  run(config, Counting());
  ASSERT_EQ(epochs.size(), 3u);
  for (uint32_t i = 0; i < 3; ++i) EXPECT_EQ(epochs[i].record.epoch, i + 1);
}

TEST(RealNode, A_joined_run_has_results_only_after_finish) {
  const int files = open_files();
  for (const bool finishes : {true, false}) {
    const test::TempFolder folder;
    {
      hemiola::Run handle = join(in_folder(folder));
      Counting counting;
      counting(handle);
      counting.expect_exact();
      if (finishes) {
        EXPECT_EQ(handle.finish().folder, folder.path("run"));
        EXPECT_TRUE(handle.finish().took_part);
        EXPECT_EQ(saved_values(folder, "exact"), counting.exact);
        expect_error(ErrorCode::job_over, [&] { handle.barrier(); });
      }
    }
    EXPECT_EQ(folder.has("run/summary.json"), finishes);
    EXPECT_EQ(folder.has("run/model/manifest.json"), finishes);
  }
  {
    const hemiola::Run unused = join(silent());
  }
  EXPECT_TRUE(join(silent()).finish().took_part);
  EXPECT_EQ(open_files(), files);
}

TEST(RealNode, Join_rejects_several_workers_and_several_nodes_without_a_launcher) {
  expect_error("hemiola::run()", [] { join(silent({.workers = 2})); });
  expect_error("no launcher", [] { join(silent({.nodes = 2})); });
}

}  // namespace
}  // namespace hemiola::runtime
