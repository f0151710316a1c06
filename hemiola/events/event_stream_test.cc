#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <chrono>
#include <cstdlib>
#include <fstream>

#include "hemiola/events.h"
#include "hemiola/events/summary_for_test.h"
#include "hemiola/unstable/core/text/json.h"
#include "hemiola/unstable/io/temp_folder.h"

namespace hemiola {
namespace {

class CapturedOutput {
 public:
  CapturedOutput() : file_(open_memstream(&text_, &size_)) {}
  ~CapturedOutput() {
    std::fclose(file_);
    std::free(text_);
  }
  std::FILE* file() { return file_; }
  std::string text() {
    std::fflush(file_);
    return std::string(text_, size_);
  }

 private:
  char* text_ = nullptr;
  size_t size_ = 0;
  std::FILE* file_;
};

TEST(EventStream, On_a_terminal_the_live_line_is_erased_before_other_text) {
  CapturedOutput out;
  EventStream events({.terminal = true, .out = out.file()});
  EXPECT_TRUE(events.wants_progress());
  events.emit(Progress{});
  events.text("done\n");
  EXPECT_TRUE(out.text().ends_with("\x1b[K\r\x1b[Kdone\n")) << out.text();
}

TEST(EventStream, Progress_events_are_rate_limited) {
  EventStream events({.quiet = true}, [](const RunEvent&) {});
  const auto start = std::chrono::steady_clock::now();
  events.emit(Progress{});
  const bool wanted = events.wants_progress();
  EXPECT_TRUE(!wanted ||
              std::chrono::steady_clock::now() - start >= std::chrono::milliseconds(200));
}

TEST(EventStream, Without_a_terminal_there_is_no_live_line_and_no_escape_sequence) {
  CapturedOutput out;
  EventStream events({.out = out.file()});
  EXPECT_FALSE(events.wants_progress());
  const ScopedActivity loading(events, ActivityStarted::Kind::loading, 0);
  events.emit(Progress{});
  events.emit(EpochFinished{{1, 1, 1, 1, 1, {}}, 1});
  EXPECT_EQ(out.text(), "epoch 1/1  loss 1  1 s  1 samples/s\n");
}

TEST(EventStream, A_name_from_a_peer_cannot_control_the_terminal) {
  const std::string name = "\x1b]0;a\a\xc2\x9b";
  CapturedOutput out;
  EventStream events({.out = out.file(), .log = out.file()});
  const EpochFinished epoch{{1, 1, 1, 1, 1, {{name, 1}}}, 1};
  events.emit(epoch);
  events.log(Level::warning, name);
  for (const std::string& text : {out.text(), to_json_line(epoch)}) {
    EXPECT_TRUE(text.contains("]0;a")) << text;
    EXPECT_EQ(text.find_first_of("\x1b\a\x9b"), text.npos) << text;
  }
}

TEST(EventStream, Quiet_prints_only_warnings_and_failures) {
  CapturedOutput out, log;
  EventStream events({.quiet = true, .terminal = true, .out = out.file(), .log = log.file()});
  EXPECT_FALSE(events.wants_progress());
  events.text("settings\n");
  events.emit(run_finished({}, "runs/x"));
  events.log(Level::info, "a detail");
  events.log(Level::warning, "a warning");
  events.emit(RunFailed{ErrorCode::diverged, "a failure"});
  EXPECT_EQ(out.text(), "");
  EXPECT_EQ(log.text(), "hemiola: a warning\nhemiola: a failure\n");
}

TEST(EventStream, With_json_the_standard_output_has_only_the_summary) {
  CapturedOutput out, log;
  EventStream events({.json = true, .out = out.file(), .log = log.file()});
  events.emit(ModelSaved{"runs/x/model", 2000});
  events.emit(run_finished(summary_for_test(), "runs/x"));
  EXPECT_EQ(out.text(), to_json(summary_for_test()));
  EXPECT_TRUE(log.text().starts_with("result:")) << log.text();
  EXPECT_NE(log.text().find("summary.json\nmodel:   runs/x/model"), std::string::npos);
}

TEST(EventStream, An_activity_on_a_terminal_ends_with_the_run) {
  CapturedOutput out;
  EventStream events({.terminal = true, .out = out.file(), .log = out.file()});
  events.emit(ActivityStarted{ActivityStarted::Kind::loading, 0});
  events.emit(ActivityStarted{ActivityStarted::Kind::saving, 10});
  events.emit(RunFailed{ErrorCode::disk_full, "full"});
  EXPECT_TRUE(out.text().ends_with("hemiola: full\n")) << out.text();
}

TEST(EventStream, A_listener_gets_the_events_that_are_not_printed_and_may_emit) {
  std::vector<RunEvent> seen;
  EventStream* stream = nullptr;
  EventStream events({.quiet = true}, [&](const RunEvent& event) {
    seen.push_back(event);
    if (std::holds_alternative<RunFinished>(event)) stream->text("thanks\n");
  });
  stream = &events;
  events.emit(run_finished(summary_for_test(), ""));
  ASSERT_EQ(seen.size(), 2u);
  const auto& finished = std::get<RunFinished>(seen[0]);
  EXPECT_EQ(finished.epochs, 2u);
  EXPECT_EQ(finished.loss, 0.5);
  EXPECT_EQ(finished.metrics.at(0).name, "rmse");
}

TEST(EventFile, Several_streams_append_whole_lines_of_json) {
  const test::TempFolder folder;
  CapturedOutput log;
  const Output output{.quiet = true, .events_file = folder.path("events"), .log = log.file()};
  EventStream first(output), second(output);
  first.emit(RunStarted{"runs/x", "", 2, 4, "bsp"});
  second.emit(Progress{});
  first.emit(EpochFinished{summary_for_test().epochs[0], 2});
  second.emit(NodesChanged{2, 1, 1, 0});
  {
    const ScopedActivity saving(first, ActivityStarted::Kind::saving, 8);
  }
  first.emit(ModelSaved{"m", 8});
  first.emit(CheckpointSaved{"c"});
  first.emit(NodeKilled{1, 9});
  first.emit(WaitingForDiskSpace{600});
  first.emit(StopRequested{});
  first.emit(run_finished(summary_for_test(), "runs/x"));
  second.emit(RunFailed{ErrorCode::cut_off, "two\nlines"});
  second.log(Level::debug, "left out");
  second.log(Level::warning, "careful");
  first.text("hello\n");
  std::ifstream file(output.events_file);
  std::string names;
  for (std::string line; std::getline(file, line);) {
    names += *parse_json(line, "events").find("event")->text() + " ";
  }
  EXPECT_EQ(names,
            "run_started progress epoch_finished nodes_changed activity_started activity_ended "
            "model_saved checkpoint_saved node_killed waiting_for_disk_space stop_requested "
            "run_finished run_failed log text ");
}

TEST(EventFile, A_failure_has_the_name_of_its_code) {
  EXPECT_EQ(to_json_line(RunFailed{ErrorCode::disk_full, "no room"}),
            "{\"event\":\"run_failed\",\"code\":\"disk_full\",\"text\":\"no room\"}\n");
}

TEST(EventFile, A_reader_that_closes_the_pipe_does_not_kill_the_process) {
  const test::TempFolder folder;
  const std::string fifo = folder.path("fifo");
  ASSERT_EQ(::mkfifo(fifo.c_str(), 0600), 0);
  const int reader = ::open(fifo.c_str(), O_RDONLY | O_NONBLOCK);
  const EventListener listener = json_lines_listener(fifo);
  ::close(reader);
  listener(ActivityEnded{});
}

TEST(EventFile, A_file_that_cannot_be_opened_is_an_error) {
  EXPECT_THROW(json_lines_listener("/dev/null/events"), Error);
}

}  // namespace
}  // namespace hemiola
