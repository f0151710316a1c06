#include "hemiola/control/output.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>

#include "hemiola/unstable/core/text/failure_text.h"
#include "hemiola/unstable/core/text/human.h"
#include "hemiola/unstable/io/untrusted.h"

namespace hemiola::fleet {
namespace {

constexpr std::string_view kGapInLog =
    "hemiola: this log has grown too large; lines are left out\n";

size_t text_bytes_of(const Printed& printed) {
  return printed.output.size() + printed.errors.size() + printed.events.size();
}

std::string read_at(const net::Fd& file, size_t offset, size_t size) {
  std::string bytes(size, '\0');
  bytes.resize(std::max<ssize_t>(::pread(file.get(), bytes.data(), size, offset), 0));
  return bytes;
}

// Returns the new size.
size_t replace_from(const net::Fd& file, size_t offset, std::string_view text) {
  offset += std::max<ssize_t>(::pwrite(file.get(), text.data(), text.size(), offset), 0);
  std::ignore = ::ftruncate(file.get(), offset);
  return offset;
}

std::string without_redrawn_text(std::string_view text) {
  std::string kept;
  size_t line = 0;
  for (const char c : text) {
    if (c != '\r' && c != '\n' && kept.ends_with('\r')) kept.resize(line);
    kept += c;
    if (c == '\n') line = kept.size();
  }
  return kept;
}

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

void print_safely(int fd, std::string_view text) { write_all(fd, safe_for_terminal(text)); }

void append_to_log(const std::string& folder, const FileName& name, std::string_view text,
                   size_t max_bytes) {
  constexpr size_t kLongestBar = 4096;
  ::mkdir(folder.c_str(), 0777);
  const net::Fd file(
      ::open((folder / name).c_str(), O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0666));
  const off_t end = ::lseek(file.get(), 0, SEEK_END);
  if (end < 0) return;
  std::string line = read_at(file, end - std::min<size_t>(end, kLongestBar), kLongestBar);
  line.erase(0, line.rfind('\n') + 1);
  const size_t size =
      replace_from(file, end - line.size(), without_redrawn_text(line + std::string(text)));
  if (size <= max_bytes) return;
  const std::string start = read_at(file, 0, max_bytes / 8);
  std::string newest = read_at(file, size - max_bytes / 2, max_bytes / 2);
  newest.replace(0, newest.find('\n') + 1, kGapInLog);
  replace_from(file, std::min(start.find(kGapInLog), start.rfind('\n') + 1), newest);
}

bool write_all(int fd, std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t written = ::write(fd, bytes.data(), bytes.size());
    if (written < 0 && errno != EINTR && errno != EAGAIN) return false;
    if (pollfd ready{fd, POLLOUT, 0}; written < 0) ::poll(&ready, 1, -1);
    bytes.remove_prefix(std::max<ssize_t>(written, 0));
  }
  return true;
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

void UnsentPrints::push(Printed printed) {
  if (text_bytes_of(printed) == 0) return;
  bytes_ += text_bytes_of(prints_.emplace_back(std::move(printed)));
  for (; bytes_ > max_bytes_ && prints_.size() > 1; prints_.pop_front()) {
    bytes_ -= text_bytes_of(prints_.front());
    dropped_bytes_ += text_bytes_of(prints_.front());
  }
}

Printed UnsentPrints::pop() {
  Printed printed = std::move(prints_.front());
  prints_.pop_front();
  bytes_ -= text_bytes_of(printed);
  if (const size_t dropped = std::exchange(dropped_bytes_, 0); dropped > 0)
    printed.notice = human_bytes(dropped) + " of its output could not be sent, and are left out";
  return printed;
}

}  // namespace hemiola::fleet
