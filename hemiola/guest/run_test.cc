#include "hemiola/guest/run.h"

#include <gtest/gtest.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <filesystem>
#include <thread>

#include "hemiola/guest/counting_for_test.h"

namespace hemiola {
namespace {

// A number that copies of this process share.
std::atomic<int>& common_number() {
  return *static_cast<std::atomic<int>*>(
      ::mmap(nullptr, 4096, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0));
}

int open_files(std::string_view kind = "") {
  int count = 0;
  std::error_code gone;
  for (const auto& entry : std::filesystem::directory_iterator("/proc/self/fd")) {
    count += std::filesystem::read_symlink(entry, gone).string().starts_with(kind);
  }
  return count;
}

TEST(Run, Jobs_follow_each_other_and_leave_nothing) {
  const int files = open_files();
  testing::internal::CaptureStderr();
  for (const int nodes : {1, 3, 1, 2}) {
    Counting counting;
    run({.nodes = nodes, .workers = 2}, std::ref(counting));
    counting.expect_exact();
    EXPECT_EQ(counting.plain, counting.exact);
  }
  EXPECT_EQ(testing::internal::GetCapturedStderr(), "");
  EXPECT_EQ(open_files(), files);
  EXPECT_EQ(::waitpid(-1, nullptr, WNOHANG), -1);
  EXPECT_EQ(::signal(SIGTERM, SIG_DFL), SIG_DFL);
}

TEST(Run, A_copy_is_killed_in_a_block_and_each_push_counts_once) {
  for (const char* scheme : {"ssp(3)", "bsp", "async"}) {
    auto& ticks = common_number();
    Counting counting;
    counting.after_tick = [&](Worker& w, int) {
      ::usleep(2000);
      if (w.id() > 1 && ++ticks == 150) ::raise(SIGKILL);
    };
    EXPECT_GE(run({4, 2, scheme}, std::ref(counting)).nodes_lost, 1U);
    counting.expect_exact();
  }
}

TEST(Run, The_others_go_on_after_a_death_while_a_worker_computes) {
  auto &computes = common_number(), &dead = common_number(), &done = common_number();
  run({.nodes = 3, .scheme = "async"}, [&](Worker& w) {
    const Table table = w.table("t", {.rows = 100});
    for (const Examples block : w.blocks(100, 1)) {
      if (w.id() == 0) computes = 1;
      // Worker 0 has this block, and after the death its next one too.
      while (!computes || (w.id() == 1 && !dead) || (w.id() == 0 && done < 98)) ::usleep(1000);
      if (w.id() == 2 && !dead.exchange(1)) ::raise(SIGKILL);
      table.push(block, {1});
      ++done;
    }
  });
  EXPECT_EQ(done, 100);
}

TEST(Run, An_exception_or_a_crash_ends_the_job) {
  for (const bool begun : {false, true}) {
    const auto in = [&](int worker, void (*trouble)()) {
      run({.nodes = 3, .workers = 2}, [&](Worker& w) {
        if (begun) w.barrier();
        if (w.id() == worker) trouble();
        w.barrier();
        while (worker == 4) w.barrier();
      });
    };
    EXPECT_THROW(in(1, [] { throw std::out_of_range("mine"); }), std::out_of_range);
    expect_error("mine", [&] { in(3, [] { throw std::out_of_range("mine"); }); });
    expect_error("exit code 0", [&] { in(4, [] { ::_exit(0); }); });
    expect_error("node 2 ended with exit code 7", [&] { in(4, [] { ::_exit(7); }); });
  }
}

TEST(Run, A_stop_ends_a_wait) {
  std::stop_source stop;
  std::jthread later;
  const auto work = [&](Worker& w) {
    w.barrier();
    if (w.id() > 0) ::pause();
    later = std::jthread([&] { ::usleep(50'000), stop.request_stop(); });
    w.barrier();
  };
  EXPECT_THROW(run({.nodes = 2, .stop = stop.get_token()}, work), Interrupted);
}

TEST(Run, Alone_it_has_no_socket_and_a_forked_child_never_has_one) {
  const int before = open_files("socket");
  for (const int nodes : {1, 2}) {
    run({.nodes = nodes}, [&](Worker& w) {
      w.once([&] {
        EXPECT_EQ(open_files("socket") > before, nodes > 1);
        const pid_t child = ::fork();
        if (child == 0) ::_exit(open_files("socket") - before);
        int status = -1;
        ::waitpid(child, &status, 0);
        EXPECT_EQ(status, 0);
      });
    });
  }
}

TEST(Run, The_listener_hears_of_each_epoch_once) {
  std::vector<int> heard;
  run({.workers = 3, .listener = [&](const News& n) { heard.push_back(n.epochs); }}, Counting());
  EXPECT_EQ(heard, (std::vector{1, 2, 3}));
}

}  // namespace
}  // namespace hemiola
