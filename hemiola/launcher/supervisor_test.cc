// The nodes are shell scripts, which send prepared messages on their control connection.
#include "hemiola/launcher/supervisor.h"

#include <fmt/format.h>
#include <gtest/gtest.h>
#include <signal.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <string>

#include "hemiola/control/node_outcome.h"
#include "hemiola/control/supervisor_link.h"
#include "hemiola/unstable/io/temp_folder.h"

namespace hemiola {
namespace {

// The scripts also run this test program as a node. That is decided
// during static initialisation, because main() belongs to the test framework.
[[maybe_unused]] const bool kIsTestRunner = [] {
  const char* setting = std::getenv("HEMIOLA_TEST_SETTING");
  if (setting == nullptr) return true;
  try {
    if (launcher_settings().at(0).text != setting) ::_exit(9);
    SupervisorLink::of_this_process()->report(JobOver{.ok = true});
  } catch (const Error&) {
    ::_exit(8);
  }
  ::_exit(0);
}();

constexpr const char* kHelpers = R"sh(
  send() { cat "$1" >&$HEMIOLA_CONTROL_FD; }
  await() { until [ -e "$1" ]; do sleep 0.02; done; }
  signal_launcher() { kill -TERM $(cut -d' ' -f4 /proc/$PPID/stat); }
)sh";

class Supervise : public testing::Test {
 protected:
  Supervise() {
    ::sigprocmask(SIG_SETMASK, nullptr, &signal_mask_);
    config_.cluster.nodes = 2;
    config_.named = {{"sync.scheme", "bsp", "the command line"}};
    flags_.run_folder = folder_.path("run");
    folder_.write("joined", {kJoinedMessage});
    folder_.write("advanced", {kJoinedMessage, kAdvancedMessage});
    prepare("done", {.status = kDoneStatus});
    prepare("left", {.status = kLeftStatus});
    // This script replaces the `hemiola` program. Its nodes propose no membership, so the
    // supervisor sees a job that has not begun, until a node has advanced it.
    options_.program = executable("hemiola", "exec bash " + folder_.path("node"));
  }
  ~Supervise() override { ::sigprocmask(SIG_SETMASK, &signal_mask_, nullptr); }

  std::string executable(const std::string& name, const std::string& script) {
    const std::string path = folder_.write(name, "#!/bin/sh\n" + script + "\n");
    std::filesystem::permissions(path, std::filesystem::perms::owner_all);
    return path;
  }

  // After this, `send NAME` in a script reports the outcome.
  void prepare(const std::string& name, const NodeOutcome& outcome) {
    folder_.write(name, kJoinedMessage + encode_outcome(outcome));
  }

  int run_program(const std::string& script) {
    options_.command = {"bash", "-c", in_folder(script)};
    return run();
  }

  int run_built_in(const std::string& script) {
    folder_.write("node", in_folder(script));
    return run();
  }

  int run() {
    testing::internal::CaptureStderr();
    fleet::Fleet machine(config_, flags_, options_, {});
    const int status = supervise(flags_, machine);
    printed_ = testing::internal::GetCapturedStderr();
    return status;
  }

  std::string in_folder(const std::string& script) const {
    return fmt::format("cd {}{}{}", folder_.path(""), kHelpers, script);
  }

  const test::TempFolder folder_;
  const std::string self_ = std::filesystem::read_symlink("/proc/self/exe");
  sigset_t signal_mask_;
  EngineConfig config_;
  Flags flags_;
  LaunchOptions options_;
  std::string printed_;
};

TEST_F(Supervise, Built_in_nodes_that_report_nothing_are_judged_by_their_exit_status) {
  EXPECT_EQ(run_built_in("exit 0"), 0);
  EXPECT_EQ(run_built_in("exit 1"), 1);
  EXPECT_NE(printed_.find(" ended with status 1\n"), std::string::npos) << printed_;
}

TEST_F(Supervise, A_reported_failure_decides_the_result_and_is_printed_once) {
  prepare("failed", {kRetryStatus, ErrorCode::unavailable, "the disk is gone"});
  EXPECT_EQ(run_built_in("send failed; exit 1"), kRetryStatus);
  EXPECT_EQ(printed_, "hemiola: the disk is gone\n");
  EXPECT_EQ(run_program("send failed; exit 0"), kRetryStatus);
}

TEST_F(Supervise, A_program_without_Hemiola_gets_no_rank_for_DDP_and_fails_at_its_end) {
  EXPECT_EQ(run_program(R"(
    if [ $HEMIOLA_NODE = 1 ]; then await 0; sleep 0.3; fi
    echo $LOCAL_RANK $LOCAL_WORLD_SIZE $HEMIOLA_RESTARTS $WORLD_SIZE ${RANK-none} >$HEMIOLA_NODE)"),
            kFailedStatus);
  EXPECT_EQ(folder_.read("1"), "1 2 0 1 none\n");
  EXPECT_NE(printed_.find("has not joined the job"), std::string::npos) << printed_;
}

TEST_F(Supervise, A_program_that_fails_ends_the_others_and_passes_on_its_exit_code) {
  // Exit code 4 equals kLeftStatus, but must not be taken to mean that the node has left.
  EXPECT_EQ(run_program("[ $HEMIOLA_NODE = 1 ] && exit 4; sleep 1000"), 4);
  EXPECT_EQ(printed_, "hemiola: node 1 ended with exit code 4\n");
}

TEST_F(Supervise, The_error_for_a_program_that_cannot_be_started_names_the_program) {
  options_.command = {"./none"};
  EXPECT_EQ(run(), 127);
  EXPECT_NE(printed_.find("cannot start ./none"), std::string::npos) << printed_;
}

TEST_F(Supervise, Exit_0_in_the_middle_of_the_job_is_a_failure) {
  EXPECT_EQ(run_program("send joined"), 1);
}

TEST_F(Supervise, A_program_may_continue_after_the_job_and_may_still_fail) {
  EXPECT_EQ(run_program("send done; [ $HEMIOLA_NODE = 0 ] || { sleep 3; touch late; }"), 0);
  EXPECT_TRUE(folder_.has("late"));
  EXPECT_EQ(run_program("send done; exit $((HEMIOLA_NODE * 7))"), 7);
}

TEST_F(Supervise, A_node_that_has_left_or_came_too_late_may_exit_with_any_code) {
  prepare("late", {kFailedStatus, ErrorCode::job_over, "the job is over"});
  config_.cluster.survives_failures = false;
  EXPECT_EQ(run_program("[ $HEMIOLA_NODE = 1 ] && send left && exit 9; send done"), 0);
  EXPECT_EQ(run_program("[ $HEMIOLA_NODE = 1 ] && send late && exit 9; send done"), 0);
}

TEST_F(Supervise, A_killed_program_is_restarted_without_restarting_the_others) {
  EXPECT_EQ(run_program(R"(
    echo $HEMIOLA_RESTARTS >> starts$HEMIOLA_NODE
    [ $HEMIOLA_NODE$HEMIOLA_RESTARTS != 10 ] || kill -KILL $$)"),
            kFailedStatus);  // it never joins
  EXPECT_EQ(folder_.read("starts0"), "0\n");
  EXPECT_EQ(folder_.read("starts1"), "0\n1\n");
}

TEST_F(Supervise, A_crash_and_failed_restarts_cost_only_their_node) {
  EXPECT_EQ(run_program(R"(
    case $HEMIOLA_NODE$HEMIOLA_RESTARTS in
      00) await back; send done;;
      10) send advanced; ulimit -c 0; kill -SEGV $$;;
      11) exit 1;;
      12) exit 0;;
      *) touch back; sleep 1000;;
    esac)"),
            0);
  EXPECT_TRUE(printed_.contains("node 1 has ended without joining the job")) << printed_;
  EXPECT_TRUE(printed_.contains("must keep the PYTHONPATH")) << printed_;
}

TEST_F(Supervise, A_job_that_loses_its_state_is_restarted_a_few_times) {
  prepare("lost", {kRetryStatus, ErrorCode::state_lost, "any words"});
  config_.cluster.nodes = 1;
  config_.cluster.max_nodes = 2;
  EXPECT_EQ(run_built_in("echo $HEMIOLA_RESTARTS >> starts; send lost"), kRetryStatus);
  EXPECT_EQ(folder_.read("starts"), "0\n1\n2\n");
}

// Whether another process is still running when the last member fails is a matter of timing, so it
// must not affect the result.
TEST_F(Supervise, An_error_in_the_last_member_fails_the_job_although_another_process_runs) {
  prepare("alone", {kNodeOnlyFailureStatus, ErrorCode::job_failed, "any words"});
  EXPECT_EQ(run_built_in(R"(
    if mkdir first 2>/dev/null; then await replaced; send alone; exit 5; fi
    if mkdir second 2>/dev/null; then kill -KILL $$; fi
    echo once >> replaced; exec sleep 1000)"),
            kFailedStatus);
  EXPECT_EQ(folder_.read("replaced"), "once\n");
}

TEST_F(Supervise, The_job_fails_if_a_node_that_it_needs_to_begin_keeps_failing) {
  // One node waits for the other, whose replacements are killed too, or fail with an error.
  for (const char* end : {"kill -KILL $$", "exit 1"}) {
    EXPECT_NE(run_built_in(fmt::format(R"(
      if mkdir first 2>/dev/null; then touch waits; exec sleep 1000; fi
      await waits
      if mkdir second 2>/dev/null; then kill -KILL $$; fi
      {})",
                                       end)),
              kDoneStatus);
    for (const char* name : {"first", "second", "waits"})
      std::filesystem::remove(folder_.path(name));
  }
}

TEST_F(Supervise, The_children_of_a_script_end_with_it) {
  config_.cluster.nodes = 1;
  // The child holds the lock for as long as it lives.
  EXPECT_EQ(run_program("flock lock sh -c 'touch held; sleep 1000' & await held"), 0);
  EXPECT_EQ(run_program("flock lock true"), 0);
}

TEST_F(Supervise, A_signal_is_forwarded_to_a_program_that_has_not_joined_the_job) {
  EXPECT_EQ(run_program("[ $HEMIOLA_NODE = 1 ] && signal_launcher; sleep 1000"), 128 + SIGTERM);
}

TEST_F(Supervise, A_signal_becomes_a_request_for_a_program_that_has_joined_the_job) {
  prepare("stopped", {.status = kStoppedEarlyStatus});
  config_.cluster.nodes = 1;
  EXPECT_EQ(run_program(R"(
    size=$(dd bs=4 count=1 status=none <&$HEMIOLA_CONTROL_FD | od -An -tu4)
    dd bs=1 count=$((size)) status=none of=startup <&$HEMIOLA_CONTROL_FD
    send joined; signal_launcher
    dd bs=1 count=1 status=none of=request <&$HEMIOLA_CONTROL_FD
    send stopped)"),
            kStoppedEarlyStatus);
  EXPECT_EQ(folder_.read("request"), "e");
}

TEST_F(Supervise, The_supervisor_link_provides_the_settings_and_can_be_used_only_once) {
  const std::string node = "HEMIOLA_TEST_SETTING=bsp " + self_;
  EXPECT_EQ(run_program(node), 0);
  EXPECT_EQ(run_program(node + "; " + node), 8);
  EXPECT_EQ(SupervisorLink::of_this_process(), nullptr);
}

}  // namespace
}  // namespace hemiola
