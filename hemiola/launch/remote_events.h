// Brings a remote node's events into the `--events` file on the supervisor's machine:
//
//   node -- EventFifo -- wrapper -- ssh -- supervisor -- RelayedEventFile
//
// Only whole lines travel, so the events of different nodes never mix, even if one is killed.
#pragma once

#include <string>
#include <string_view>

#include "hemiola/net/socket.h"

namespace hemiola {

class EventFifo {
 public:
  // Creates the FIFO. Throws Error.
  explicit EventFifo(const std::string& path);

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
