#include "hemiola/control/output.h"

#include <fcntl.h>
#include <limits.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>

#include "hemiola/unstable/core/text/failure_text.h"
#include "hemiola/unstable/io/untrusted.h"

namespace hemiola::fleet {
namespace {

constexpr size_t kMaxQueuedOutputBytes = 16 << 20;

}  // namespace

// A sequence that is split between two calls is defused by the first.
std::string safe_for_terminal(std::string_view text) {
  std::string safe;
  while (!text.empty()) {
    size_t size = std::min(text.find_first_of("\r\x1b", 1), text.size());
    if (text[0] == '\r') {
      size = 1;
      safe += '\r';
    } else if (text.starts_with("\x1b[")) {  // colours, for example, which would litter the text
      size = std::min(text.find_first_not_of("0123456789;?", 2), size - 1) + 1;
      if (text.starts_with("\x1b[K")) safe += text.substr(0, size);
    } else {
      safe += replace_control_characters(std::string(text.substr(0, size)));
    }
    text.remove_prefix(size);
  }
  return safe;
}

void WriteQueue::write(std::string_view bytes) {
  if (fd_ >= 0 && bytes_.size() < kMaxQueuedOutputBytes) bytes_ += bytes;
  write_while_ready(0);
}

void WriteQueue::watch(std::vector<pollfd>& fds) const {
  if (!bytes_.empty()) fds.push_back({fd_, POLLOUT, 0});
}

// A pipe that is ready takes PIPE_BUF bytes without blocking.
void WriteQueue::write_while_ready(int timeout_ms) {
  size_t done = 0;
  for (pollfd ready{fd_, POLLOUT, 0}; done < bytes_.size() && ::poll(&ready, 1, timeout_ms) > 0;) {
    const ssize_t n = ::write(fd_, &bytes_[done], std::min<size_t>(bytes_.size() - done, PIPE_BUF));
    if (n < 0 && (errno == EINTR || errno == EAGAIN)) continue;
    done = n < 0 ? bytes_.size() : done + static_cast<size_t>(n);
  }
  bytes_.erase(0, done);
}

NodeOutput::Fifo::Fifo(std::string at) : path(std::move(at)) {
  ::mkfifo(path.c_str(), 0600);
  reader = net::Fd(::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
  if (reader) writer = net::Fd(::open(path.c_str(), O_WRONLY | O_CLOEXEC));
  if (!writer) throw Error("cannot make " + path + ": " + errno_text(errno));
}

std::string NodeOutput::Fifo::read() const {
  char bytes[64 << 10];  // all that a pipe holds
  return {bytes,
          static_cast<size_t>(std::max<ssize_t>(::read(reader.get(), bytes, sizeof bytes), 0))};
}

NodeOutput::NodeOutput(const std::string& folder)
    : output_(folder + "/output"), errors_(folder + "/errors"), events_(folder + "/events") {}

void NodeOutput::watch(std::vector<pollfd>& fds) const {
  for (const Fifo* fifo : {&output_, &errors_, &events_})
    fds.push_back({fifo->reader.get(), POLLIN, 0});
}

Printed NodeOutput::take(const std::vector<Alias>& aliases) {
  partial_event_ += events_.read();
  Printed printed{output_.read(), errors_.read(),
                  partial_event_.substr(0, partial_event_.rfind('\n') + 1)};
  partial_event_.erase(0, printed.events.size());
  for (std::string* text : {&printed.output, &printed.errors, &printed.events}) {
    for (const auto& [own, launchers] : aliases) {
      for (size_t at = 0; (at = text->find(own, at)) != text->npos; at += launchers.size())
        text->replace(at, own.size(), launchers);
    }
  }
  return printed;
}

}  // namespace hemiola::fleet
