// Keeps a terminal or a pipe that nobody reads, such as that of a hung ssh session, from blocking a
// job. All writes go to a *pump*, a process that always reads, and passes the bytes on as fast as
// the real reader takes them. So no code that prints has to care, nor any child that inherits the
// descriptors. A terminal is replaced by a pseudo-terminal, and files are left alone.
//
// If the reader falls too far behind or has gone, the pump moves the oldest lines to a log. One
// line says so when the reader returns. The pump outlives the job for as long as it has bytes and a
// reader, so that an idle pager neither loses the end nor delays it.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "hemiola/control/private_folder.h"
#include "hemiola/core/types.h"
#include "hemiola/net/socket.h"

namespace hemiola::fleet {

struct OutputBufferOptions {
  std::string logs = {};  // the folder for what is left out; empty if it is dropped
  size_t bytes = 16 << 20;
  Duration wait_at_end = seconds(5);
};

// Whatever cannot be buffered for lack of resources stays as it is.
class OutputBuffer {
 public:
  // Takes over the standard output and the standard error.
  explicit OutputBuffer(OutputBufferOptions options = {});
  // Gives a descriptor back only if its reader has caught up. If not, the log gets a copy of the
  // rest.
  ~OutputBuffer();
  OutputBuffer(const OutputBuffer&) = delete;
  OutputBuffer& operator=(const OutputBuffer&) = delete;

  // Returns the path to write to in place of this one, which may be a FIFO. Call it once.
  std::string for_events(const std::string& path);

 private:
  struct Stream {
    net::Fd original, control;
    std::vector<int> replaced = {};
    net::Fd writer = {};  // of the events
  };

  void take_over(std::vector<int> fds, const std::string& name);
  // Returns the socket that controls it, or an empty one.
  net::Fd start_pump(int from, int to, const std::string& name, bool has_notices) const;

  const OutputBufferOptions options_;
  std::optional<PrivateFolder> folder_;
  std::vector<Stream> streams_;  // the standard error is the first
};

}  // namespace hemiola::fleet
