#include <fcntl.h>
#include <pthread.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <utility>

#include "hemiola/events.h"
#include "hemiola/unstable/core/text/failure_text.h"

namespace hemiola {
namespace {

constexpr int64_t kProgressIntervalNs = 200'000'000;

int64_t steady_nanoseconds() {
  return std::chrono::nanoseconds(std::chrono::steady_clock::now().time_since_epoch()).count();
}

class EventFile {
 public:
  explicit EventFile(const std::string& path)
      : path_(path), fd_(::open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0666)) {
    if (fd_ < 0) throw Error("cannot write events to " + path + ": " + errno_text(errno));
  }
  ~EventFile() { ::close(fd_); }
  EventFile(const EventFile&) = delete;
  EventFile& operator=(const EventFile&) = delete;

  // Writing to a FIFO whose reader has gone raises SIGPIPE, which would end the run. The signal is
  // therefore blocked during the write, and discarded. Any other error gives one warning,
  // because the run is worth more than its events.
  void append(std::string_view line) {
    sigset_t broken_pipe, before;
    sigemptyset(&broken_pipe);
    sigaddset(&broken_pipe, SIGPIPE);
    pthread_sigmask(SIG_BLOCK, &broken_pipe, &before);
    while (!line.empty()) {
      const ssize_t written = ::write(fd_, line.data(), line.size());
      if (written > 0) {
        line.remove_prefix(static_cast<size_t>(written));
      } else if (errno != EINTR) {
        const timespec no_wait{};
        if (errno == EPIPE) {
          sigtimedwait(&broken_pipe, nullptr, &no_wait);
        } else if (!has_warned_.exchange(true)) {
          const std::string warning =
              "hemiola: cannot write all events to " + path_ + ": " + errno_text(errno) + "\n";
          std::fputs(warning.c_str(), stderr);
        }
        break;
      }
    }
    pthread_sigmask(SIG_SETMASK, &before, nullptr);
  }

 private:
  const std::string path_;
  const int fd_;
  std::atomic<bool> has_warned_ = false;
};

}  // namespace

EventListener json_lines_listener(const std::string& path) {
  return [file = std::make_shared<EventFile>(path)](const RunEvent& event) {
    file->append(to_json_line(event));
  };
}

EventStream::EventStream(const Output& output, EventListener listener)
    : lowest_level_(output.verbose ? Level::debug : Level::warning),
      follows_progress_((output.terminal && !output.quiet) || !output.events_file.empty() ||
                        listener != nullptr),
      file_(output.events_file.empty() ? nullptr : json_lines_listener(output.events_file)),
      terminal_(terminal_listener(output)),
      listener_(std::move(listener)) {}

void EventStream::emit(const RunEvent& event) {
  const auto* message = std::get_if<LogMessage>(&event);
  if (message && message->level < lowest_level_) return;
  const bool is_progress = std::holds_alternative<Progress>(event);
  if (is_progress)
    next_progress_ns_.store(steady_nanoseconds() + kProgressIntervalNs, std::memory_order_relaxed);
  const std::lock_guard lock(mutex_);
  // The file comes first, so that an event is in it when its line appears on the terminal.
  if (file_) file_(event);
  if (!is_progress || shows_progress_bar_) terminal_(event);
  if (listener_) listener_(event);
}

void EventStream::erase_progress_bar() {
  const std::lock_guard lock(mutex_);
  terminal_(ActivityEnded{});
}

void EventStream::log(Level level, std::string_view line) {
  if (level >= lowest_level_) emit(LogMessage{level, std::string(line)});
}

bool EventStream::wants_progress() const {
  return follows_progress_ &&
         steady_nanoseconds() >= next_progress_ns_.load(std::memory_order_relaxed);
}

}  // namespace hemiola
