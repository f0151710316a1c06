#include "hemiola/launch/remote_events.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>

#include "hemiola/core/text/failure_text.h"
#include "hemiola/error.h"
#include "hemiola/launch/remote_link.h"

namespace hemiola {

// The FIFO is opened for writing too, because otherwise poll() would return immediately once the
// node has closed its end.
EventFifo::EventFifo(const std::string& path) {
  if (::mkfifo(path.c_str(), 0600) == 0) {
    fd_ = net::Fd(::open(path.c_str(), O_RDWR | O_NONBLOCK | O_CLOEXEC));
  }
  if (!fd_) throw Error("cannot relay events through " + path + ": " + errno_text(errno));
}

std::string EventFifo::take_lines() {
  char bytes[16 << 10];
  for (ssize_t n; (n = ::read(fd_.get(), bytes, sizeof bytes)) > 0;) {
    partial_line_.append(bytes, static_cast<size_t>(n));
  }
  const size_t last_break = partial_line_.rfind('\n');
  if (last_break == std::string::npos) return {};
  std::string lines = partial_line_.substr(0, last_break + 1);
  partial_line_.erase(0, lines.size());
  return lines;
}

// Without O_NONBLOCK, opening a FIFO whose reader has gone would wait for another reader.
RelayedEventFile::RelayedEventFile(const std::string& path)
    : fd_(::open(path.c_str(), O_WRONLY | O_APPEND | O_NONBLOCK | O_CLOEXEC)) {}

void RelayedEventFile::append(std::string_view lines) {
  if (!fd_) return;
  WriteQueue queue(fd_.get());
  queue.write(lines);
  queue.drain();
}

}  // namespace hemiola
