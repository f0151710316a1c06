// Brings what the nodes print, and their events, to the launcher.
#pragma once

#include <poll.h>

#include <deque>

#include "hemiola/control/messages.h"
#include "hemiola/net/socket.h"

namespace hemiola::fleet {

// Leaves text that came from another machine only the control of its own line, for progress bars:
// carriage returns, and erasing to the end of the line.
std::string safe_for_terminal(std::string_view text);
// The launcher and the agents print whatever may quote a peer with this or with print_notice().
void print_safely(int fd, std::string_view text);

// Keeps only the latest state of a progress bar. A log that exceeds `max_bytes` loses lines from
// its middle. Failures are ignored, because they are no reason to disturb the job.
void append_to_log(const std::string& folder, const FileName& name, std::string_view text,
                   size_t max_bytes = 16 << 20);

// Returns false if the reader has gone. It may block, unless an OutputBuffer is the reader.
bool write_all(int fd, std::string_view bytes);

// The FIFOs that all nodes of a machine write to.
class NodeOutput {
 public:
  // Throws Error.
  explicit NodeOutput(const std::string& folder);

  int output_fd() const { return output_.writer.get(); }
  int errors_fd() const { return errors_.writer.get(); }
  const std::string& events_file() const { return events_.path; }

  void watch(std::vector<pollfd>& fds) const;
  // A path on this machine, and the launcher's for the same files.
  using Alias = std::pair<std::string, std::string>;
  // What has been written since the last call, with the launcher's paths.
  Printed take(const std::vector<Alias>& aliases);

 private:
  struct Fifo {
    explicit Fifo(std::string at);
    std::string read() const;
    std::string path;
    net::Fd reader, writer;
  };
  Fifo output_, errors_, events_;
  std::string partial_event_;
};

// What waits for a launcher that is away, or behind a slow link. It drops the oldest rather than
// hold up the nodes, and the next one says so.
class UnsentPrints {
 public:
  explicit UnsentPrints(size_t max_bytes = 4 << 20) : max_bytes_(max_bytes) {}
  void push(Printed printed);
  bool empty() const { return prints_.empty(); }
  Printed pop();  // REQUIRES: !empty()

 private:
  const size_t max_bytes_;
  std::deque<Printed> prints_;
  size_t bytes_ = 0, dropped_bytes_ = 0;
};

}  // namespace hemiola::fleet
