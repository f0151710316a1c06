// Brings the events of a node on another host into the log file that the user has named with the
// option `--events`. That file is on the machine of the supervisor, the process that has started
// the nodes. An event is a line of JSON that reports the progress of training.
//
// The node writes its events into a FIFO (a named pipe) instead of that file. Its wrapper, the
// process that runs it on that host (remote_link.h), reads them and sends them to the supervisor,
// which appends them to the file:
//
//   node -- EventFifo -- wrapper -- ssh -- supervisor -- RelayedEventFile
//
// Only whole lines travel, so the events of different nodes never mix, and a node that is killed in
// the middle of a line leaves nothing of it.
#pragma once

#include <string>
#include <string_view>

#include "hemiola/net/socket.h"

namespace hemiola {

// The wrapper's end of the FIFO.
class EventFifo {
 public:
  // Creates the FIFO. Throws Error.
  explicit EventFifo(const std::string& path);

  // A descriptor to poll for POLLIN.
  int fd() const { return fd_.get(); }
  // The lines that have become complete since the last call. Does not block.
  std::string take_lines();

 private:
  net::Fd fd_;
  std::string partial_line_;
};

// Appends the received lines to the file. It drops what cannot be written.
class RelayedEventFile {
 public:
  // REQUIRES: the file exists, or `path` is empty, which drops everything.
  explicit RelayedEventFile(const std::string& path);

  void append(std::string_view lines);

 private:
  net::Fd fd_;
};

}  // namespace hemiola
