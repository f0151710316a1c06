// Catches SIGINT, SIGTERM, SIGUSR1 and, unless it is ignored as under nohup, SIGHUP. A handler
// writes them into a process-wide pipe. A signalfd would miss them, because a program may already
// have threads that do not block them, such as those of PyTorch.
//
// Terminals and cluster schedulers also signal a node's forked helpers, such as the workers of a
// data loader, which it needs until it has shut down. Helpers therefore ignore the signals, except
// those that they or the node have sent, and those after the node's exit.
#pragma once

#include <signal.h>

#include <optional>

namespace hemiola::net {

// The earlier handlers are restored when the last object is destroyed.
class StopSignals {
 public:
  StopSignals();  // throws Error
  ~StopSignals();
  StopSignals(const StopSignals&) = delete;
  StopSignals& operator=(const StopSignals&) = delete;

  // Readable when a signal has arrived.
  int fd() const;
  // The next signal that has arrived. Does not block.
  std::optional<int> take() const;
};

sigset_t stop_signal_set();

}  // namespace hemiola::net
