// Catches the signals that ask a process to stop: SIGINT, SIGTERM, SIGHUP and SIGUSR1. SIGHUP is
// left alone if it is ignored, as under nohup.
//
// The kernel delivers a signal to any thread that has not blocked it, and a program may have
// threads before it joins a training job as a node, for example because it has imported PyTorch.
// Blocking the signals and reading a signalfd would therefore miss them. Instead a handler writes
// each signal's number into a pipe.
//
// Terminals and cluster schedulers send these signals to all processes of a job, including the
// helper processes that a node has forked, such as the workers of a data loader. The node needs its
// helpers until it has shut down, so the helpers ignore the signals. The exceptions are a signal
// that the node or the helper itself has sent, and any signal after the node's process has exited.
//
// Signal handlers belong to the whole process, so the pipe and all other state are global too.
#pragma once

#include <signal.h>

#include <optional>

namespace hemiola::net {

// The signals are caught while an object of this class exists. Afterwards the earlier handlers are
// restored.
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

// The signals that are caught, as listed at the top.
sigset_t stop_signal_set();

}  // namespace hemiola::net
