#include "hemiola/control/output_buffer.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <termios.h>
#include <unistd.h>

#include <condition_variable>
#include <cstdio>
#include <filesystem>
#include <mutex>
#include <ranges>
#include <thread>

#include "hemiola/control/output.h"
#include "hemiola/control/this_process.h"
#include "hemiola/unstable/core/text/human.h"
#include "hemiola/unstable/io/file_store.h"

namespace hemiola::fleet {
namespace {

// For what no descriptor announces: the size of the window, and a reader that has caught up.
constexpr int kPumpIdleMs = 500, kPumpEndingMs = 2;
constexpr size_t kPumpedAtOnce = 64 << 10;

bool can_block(int fd) {
  struct stat file{};
  return ::isatty(fd) == 1 ||
         (::fstat(fd, &file) == 0 && (S_ISFIFO(file.st_mode) || S_ISSOCK(file.st_mode)));
}

bool are_one_file(int a, int b) {
  struct stat x{};
  struct stat y{};
  return ::fstat(a, &x) == 0 && ::fstat(b, &y) == 0 && x.st_dev == y.st_dev && x.st_ino == y.st_ino;
}

void copy_window_size(int from, int to) {
  if (winsize size{}; ::ioctl(from, TIOCGWINSZ, &size) == 0) ::ioctl(to, TIOCSWINSZ, &size);
}

// The reader and the writer. The writer is empty after a failure.
std::pair<net::Fd, net::Fd> stand_in_for(int fd) {
  termios modes{};
  if (::tcgetattr(fd, &modes) != 0) {
    int ends[2] = {-1, -1};
    std::ignore = ::pipe2(ends, O_CLOEXEC);
    return {net::Fd(ends[0]), net::Fd(ends[1])};
  }
  net::Fd reader(::posix_openpt(O_RDWR | O_NOCTTY | O_CLOEXEC));
  char name[64] = {};
  if (::unlockpt(reader.get()) != 0 || ::ptsname_r(reader.get(), name, sizeof name) != 0) return {};
  net::Fd writer(::open(name, O_RDWR | O_NOCTTY | O_CLOEXEC));
  modes.c_oflag &= ~OPOST;  // the real terminal does that
  ::tcsetattr(writer.get(), TCSANOW, &modes);
  copy_window_size(fd, reader.get());
  return {std::move(reader), std::move(writer)};
}

// One thread reads, and another does the writing that may block.
class Pump {
 public:
  struct Ends {
    int from = -1, to = -1, control = -1, notices = -1;
  };

  Pump(Ends ends, size_t limit, std::string log)
      : ends_(ends), limit_(limit), log_(std::move(log)) {}

  // The owner sends a byte when it ends, gets one back if the reader catches up, and then closes.
  [[noreturn]] void run() {
    // The thread may take the last memory, and a pump must still pass on the news of that.
    queue_.reserve(kPumpedAtOnce), writing_.reserve(kPumpedAtOnce);
    std::thread([this] { write_for_ever(); }).detach();
    ::send(ends_.control, "!", 1, MSG_NOSIGNAL);  // only now, because a thread may fail to start
    ::fcntl(ends_.from, F_SETFL, O_NONBLOCK);
    pollfd fds[] = {{ends_.from, POLLIN, 0}, {ends_.control, POLLIN, 0}};
    auto& [input, control] = fds;
    for (bool owes_answer = false;;) {
      ::poll(fds, 2, owes_answer || input.fd < 0 ? kPumpEndingMs : kPumpIdleMs);
      copy_window_size(ends_.to, ends_.from);
      char bytes[kPumpedAtOnce];
      const ssize_t got = ::read(ends_.from, bytes, sizeof bytes);
      if (got == 0 || (got < 0 && errno != EAGAIN)) input.fd = -1;
      std::unique_lock lock(mutex_);
      if (got > 0) add({bytes, static_cast<size_t>(got)});
      if (control.revents != 0) {
        owes_answer = ::recv(control.fd, bytes, 1, 0) == 1;
        if (owes_answer) continue;
        control.fd = -1;
        keep(writing_ + queue_);
      }
      if (owes_answer && got <= 0 && is_idle()) {
        ::send(control.fd, "y", 1, MSG_NOSIGNAL);
        owes_answer = false;
      }
      if (input.fd >= 0 || control.fd >= 0) continue;
      changed_.wait(lock, [this] { return is_idle(); });
      ::_exit(0);
    }
  }

 private:
  bool is_idle() const { return queue_.empty() && writing_.empty(); }

  void keep(std::string_view text) const {
    if (!log_.empty() && !text.empty())
      append_to_log(log_.parent_path(), log_.filename().string(), text);
  }

  // The first line stays, because its beginning may have been written.
  void add(std::string_view text) {
    if (has_no_reader_) return keep(text);
    queue_ += text;
    changed_.notify_all();
    if (queue_.size() <= limit_) return;
    const size_t half = queue_.size() / 2;
    const size_t from = std::string_view(queue_).substr(0, half).find('\n') + 1;
    const size_t size = std::min(queue_.find('\n', half), queue_.size() - 1) + 1 - from;
    keep(std::string_view(queue_).substr(from, size));
    queue_.erase(from, size);
    missed_ += size;
  }

  // It takes whole lines, and no more than those before a gap.
  [[noreturn]] void write_for_ever() {
    for (std::unique_lock lock(mutex_);;) {
      changed_.wait(lock, [this] { return !queue_.empty(); });
      const uint64_t missed = std::exchange(missed_, 0);
      const size_t end = queue_.find('\n', missed > 0 ? 0 : limit_ / 256);
      writing_.assign(queue_, 0, std::min(end, queue_.size() - 1) + 1);
      queue_.erase(0, writing_.size());
      lock.unlock();
      const bool has_written = write_all(ends_.to, writing_);
      if (has_written && missed > 0) write_all(ends_.notices, notice_of_gap(missed));
      lock.lock();
      if (!has_written) keep(writing_ + std::exchange(queue_, {}));
      has_no_reader_ = !has_written;
      writing_.clear();
      changed_.notify_all();
    }
  }

  std::string notice_of_gap(uint64_t bytes) const {
    return fmt::format("hemiola: {} of output were not read in time, and are left out; see {}\n",
                       human_bytes(bytes),
                       log_.empty() ? "`hemiola logs` at the launcher" : log_.string());
  }

  const Ends ends_;
  const size_t limit_;
  const std::filesystem::path log_;
  std::mutex mutex_;  // guards the rest
  std::condition_variable changed_;
  std::string queue_, writing_;
  uint64_t missed_ = 0;  // bytes, after the first line of the queue
  bool has_no_reader_ = false;
};

// No signal that is meant for the job may end or suspend a pump.
[[noreturn]] void become_pump(Pump::Ends ends, size_t limit, const std::string& log) try {
  ::prctl(PR_SET_NAME, "hemiola-output");
  sigset_t all;
  sigfillset(&all);
  ::sigprocmask(SIG_SETMASK, &all, nullptr);
  for (const std::string& name : names_in("/proc/self/fd")) {
    const int fd = std::stoi(name);
    if (fd != ends.from && fd != ends.to && fd != ends.control && fd != ends.notices) ::close(fd);
  }
  Pump(ends, limit, log).run();
} catch (const std::exception&) {
  ::_exit(1);
}

}  // namespace

OutputBuffer::OutputBuffer(OutputBufferOptions options) : options_(std::move(options)) {
  std::fflush(nullptr);
  if (are_one_file(STDOUT_FILENO, STDERR_FILENO)) {  // one pump keeps their order
    take_over({STDOUT_FILENO, STDERR_FILENO}, "output");
  } else {
    take_over({STDERR_FILENO}, "errors");
    take_over({STDOUT_FILENO}, "output");
  }
}

OutputBuffer::~OutputBuffer() {
  std::fflush(nullptr);
  const Instant end = steady_now() + options_.wait_at_end;
  for (const Stream& stream : streams_ | std::views::reverse) {
    ::send(stream.control.get(), "?", 1, MSG_NOSIGNAL);
    pollfd answer{stream.control.get(), POLLIN, 0};
    const double left = std::max((end - steady_now()).seconds(), 0.1);
    if (::poll(&answer, 1, static_cast<int>(left * 1e3)) <= 0) continue;
    for (const int fd : stream.replaced) ::dup2(stream.original.get(), fd);
  }
}

void OutputBuffer::take_over(std::vector<int> fds, const std::string& name) {
  if (!can_block(fds[0])) return;
  net::Fd original(::fcntl(fds[0], F_DUPFD_CLOEXEC, STDERR_FILENO + 1));
  const auto [reader, writer] = stand_in_for(fds[0]);
  if (!original || !writer) return;
  net::Fd control = start_pump(reader.get(), original.get(), name, fds.back() == STDERR_FILENO);
  if (!control) return;
  for (const int fd : fds) ::dup2(writer.get(), fd);
  streams_.push_back({std::move(original), std::move(control), std::move(fds)});
}

std::string OutputBuffer::for_events(const std::string& path) try {
  // Without O_NONBLOCK, opening a FIFO whose reader has gone would wait for another.
  const net::Fd original(::open(path.c_str(), O_WRONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC));
  if (!can_block(original.get())) return path;
  const std::string own = folder_.emplace().path() + "/events";
  ::mkfifo(own.c_str(), 0600);
  const net::Fd reader(::open(own.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
  net::Fd writer(::open(own.c_str(), O_WRONLY | O_NONBLOCK | O_CLOEXEC));
  net::Fd control = writer ? start_pump(reader.get(), original.get(), "events", false) : net::Fd();
  if (!control) return path;
  streams_.push_back({.control = std::move(control), .writer = std::move(writer)});
  return own;
} catch (const Error&) {
  return path;
}

// It is a grandchild, because nobody may be left to wait for it.
net::Fd OutputBuffer::start_pump(int from, int to, const std::string& name,
                                 bool has_notices) const {
  auto [own, other] = net::socket_pair();
  const pid_t child = ::fork();
  if (child == 0) {
    if (::fork() != 0) ::_exit(0);
    become_pump({from, to, other.get(), has_notices ? to : STDERR_FILENO}, options_.bytes,
                options_.logs.empty() ? "" : options_.logs + "/unread-" + name);
  }
  other.reset();
  if (child > 0) ::waitpid(child, nullptr, 0);
  pollfd started{own.get(), POLLIN, 0};
  while (::poll(&started, 1, -1) < 0 && errno == EINTR) {
  }
  char byte = 0;
  return ::recv(own.get(), &byte, 1, 0) == 1 ? std::move(own) : net::Fd();
}

}  // namespace hemiola::fleet
