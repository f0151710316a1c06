// Prints events for people: plain lines everywhere, and on a terminal also one status line that is
// redrawn in place.

#include <pthread.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <csignal>
#include <fstream>
#include <future>
#include <thread>
#include <utility>

#include "hemiola/events.h"
#include "hemiola/events/text_lines.h"
#include "hemiola/unstable/core/text/failure_text.h"
#include "hemiola/unstable/core/text/human.h"
#include "hemiola/unstable/io/untrusted.h"

namespace hemiola {
namespace {

// The kernel counts the bytes that a process reads and writes, so no reader or writer has to report
// its progress.
uint64_t bytes_transferred(ActivityStarted::Kind kind) {
  std::string name;
  uint64_t read = 0, written = 0;
  std::ifstream("/proc/self/io") >> name >> read >> name >> written;
  return kind == ActivityStarted::Kind::loading ? read : written;
}

// A thread that shows the progress of an activity five times a second, until it is destroyed.
class ActivityTicker {
 public:
  ActivityTicker(ActivityStarted activity, std::function<void(const std::string&)> show) {
    // The thread inherits this mask. It must not take signals that another thread waits for.
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, &before);
    thread_ = std::thread([activity, show = std::move(show), ended = end_.get_future(),
                           bytes_before = bytes_transferred(activity.kind)] {
      const auto start = std::chrono::steady_clock::now();
      while (ended.wait_for(std::chrono::milliseconds(200)) == std::future_status::timeout) {
        const std::chrono::duration<double> taken = std::chrono::steady_clock::now() - start;
        const uint64_t done = bytes_transferred(activity.kind) - bytes_before;
        show(activity_line(activity, done, taken.count()));
      }
      show("");
    });
    pthread_sigmask(SIG_SETMASK, &before, nullptr);
  }
  ~ActivityTicker() {
    end_.set_value();
    thread_.join();
  }

 private:
  std::promise<void> end_;
  std::thread thread_;
};

// Its methods are not called concurrently, because EventStream delivers one event at a time.
class TerminalPrinter {
 public:
  explicit TerminalPrinter(const Output& output)
      : output_(output), text_file_(output.json ? output.log : output.out) {}
  ~TerminalPrinter() {
    ticker_.reset();
    show_status("");
  }

  void operator()(const RunStarted&) {}
  void operator()(const CheckpointSaved&) {}
  void operator()(const MetricsPlotted&) {}
  void operator()(const NodesChanged&) {}  // the leader's log message also gives the reason
  // The code that emits the following events prints a more detailed line of its own.
  void operator()(const NodeKilled&) {}  // the launcher reports how it responds
  void operator()(const WaitingForDiskSpace&) {}
  void operator()(const StopRequested&) {}

  void operator()(const TextOutput& event) { print(event.text); }
  void operator()(const MachineJudged& event) { (*this)(LogMessage{Level::warning, event.text}); }
  void operator()(const BottleneckFound& event) { print("advice:  " + event.text + "\n"); }
  void operator()(const ActivityEnded&) {
    ticker_.reset();
    show_status("");
  }

  void operator()(const Progress& event) {
    if (shows_status()) show_status(live_line(event.state));
  }

  void operator()(const EpochFinished& event) {
    print(epoch_line(event.record, event.epochs) + "\n");
  }

  void operator()(const ActivityStarted& event) {
    ticker_.reset();
    if (!shows_status()) return;
    ticker_.emplace(event, [this](const std::string& line) { show_status(line); });
  }

  // The model's line belongs below the result, which usually comes later.
  void operator()(const ModelSaved& event) {
    model_line_ = "model:   " + event.folder + "  " + human_bytes(event.bytes) + "\n";
    if (finished_) print(std::exchange(model_line_, {}));
  }

  void operator()(const ReportWritten& event) { report_lines_ = report_lines(event); }

  void operator()(const RunFinished& event) {
    ticker_.reset();
    finished_ = true;
    const std::string lines = event.summary ? result_lines(*event.summary, event.folder) : "";
    print(lines + std::exchange(model_line_, {}) + std::exchange(report_lines_, {}),
          output_.colour && event.summary);
    // The job is done and its results are saved, so a failure here does not change the exit code.
    if (output_.json && event.summary && !write(output_.out, to_json(*event.summary))) {
      const std::string reason = errno_text(errno);
      print_log("cannot print the summary: " + reason +
                (event.folder.empty() ? "" : "; it is in " + event.folder + "/summary.json"));
    }
  }

  void operator()(const RunFailed& event) {
    ticker_.reset();
    print_log(event.text);
  }

  void operator()(const LogMessage& event) {
    if (event.level >= Level::warning || output_.verbose) print_log(event.text);
  }

 private:
  // Returns false, with errno set, if the text could not be written.
  static bool write(std::FILE* file, std::string_view text) {
    return std::fwrite(text.data(), 1, text.size(), file) == text.size() && std::fflush(file) == 0;
  }

  bool shows_status() const { return output_.terminal && !output_.quiet && text_file_; }

  // REQUIRES: mutex_ is held.
  void erase_status() {
    if (std::exchange(status_shown_, false)) write(text_file_, kEraseLine);
  }

  // An empty line erases the status line.
  void show_status(const std::string& line) {
    const std::lock_guard lock(mutex_);
    if (line.empty()) return erase_status();
    write(text_file_, redrawn(line, ::fileno(text_file_)));
    status_shown_ = true;
  }

  // Any event may quote a peer or a file, so this and print_log() replace control characters.
  void print(std::string lines, bool is_first_bold = false) {
    if (output_.quiet || !text_file_) return;
    lines = replace_control_characters(std::move(lines));
    if (is_first_bold) lines = "\x1b[1m" + lines.insert(lines.find('\n'), "\x1b[0m");
    const std::lock_guard lock(mutex_);
    erase_status();
    write(text_file_, lines);
  }

  void print_log(const std::string& line) {
    if (!output_.log) return;
    const std::lock_guard lock(mutex_);
    erase_status();
    if (text_file_) std::fflush(text_file_);
    // Another process of the job may have drawn a status line on the same terminal.
    const bool erases = shows_status() && ::isatty(::fileno(output_.log)) == 1;
    write(output_.log, std::string(erases ? kEraseLine : "") +
                           "hemiola: " + replace_control_characters(line) + "\n");
  }

  const Output output_;
  std::FILE* const text_file_;
  std::string model_line_, report_lines_;
  bool finished_ = false;
  std::mutex mutex_;  // guards the files and status_shown_ against the ticker's thread
  bool status_shown_ = false;
  std::optional<ActivityTicker> ticker_;
};

}  // namespace

EventListener terminal_listener(const Output& output) {
  return [printer = std::make_shared<TerminalPrinter>(output)](const RunEvent& event) {
    std::visit(*printer, event);
  };
}

}  // namespace hemiola
