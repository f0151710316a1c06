// The process that ssh starts on another host.
//
// ssh offers only a standard input and an exit code, and a user program needs both for itself. The
// wrapper therefore acts as a local supervisor for one process: it reads the order from its input,
// starts the command with a control connection, relays requests and signals to it, and translates
// its outcome into an exit code (node_outcome.h). When the input closes, the supervisor or the
// connection is gone, and the command is killed.
#include <poll.h>
#include <signal.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>

#include "hemiola/launch.h"
#include "hemiola/launch/node_process.h"

namespace hemiola {
namespace {

// Returns false if the input is closed.
bool relay_request(NodeProcess& process) {
  NodeProcess::Request request{};
  const ssize_t n = ::read(STDIN_FILENO, &request, sizeof request);
  if (n <= 0) return n < 0 && (errno == EINTR || errno == EAGAIN);
  if (request == NodeProcess::Request::end_job) {
    process.interrupt(SIGTERM);
  } else {
    process.request(request);
  }
  return true;
}

int exit_code_for_supervisor(const NodeProcess& process, bool user_program) {
  if (process.killed()) return kLostOverSsh;
  if (process.succeeded_without_job()) return 0;
  const bool reported = !process.judged_by_exit();
  // The supervisor can describe a program's own exit code, unless that means something else to it.
  const int code = process.exit_code();
  if (user_program && !reported && code != 0 && code < kFirstWrapperCode) return code;
  if (!process.ended_gracefully() && !process.reported(ErrorCode::job_over)) {
    std::fprintf(stderr, "hemiola: %s\n", process.end_sentence().c_str());
  }
  return wrapper_code_of(reported ? *process.outcome() : NodeOutcome{.status = process.status()});
}

}  // namespace

int run_remote_wrapper(const std::vector<std::string>& command) {
  const net::Fd signals = intercept_stop_signals();
  const NodeOrder order = receive_order(STDIN_FILENO);
  NodeProcess process(order, {.words = command});
  while (!process.reap()) {
    pollfd fds[] = {
        {STDIN_FILENO, POLLIN, 0}, {signals.get(), POLLIN, 0}, {process.exit_fd(), POLLIN, 0}};
    ::poll(fds, std::size(fds), -1);
    if (fds[0].revents != 0 && !relay_request(process)) {
      process.kill();
      return kLostOverSsh;
    }
    signalfd_siginfo info;
    while (::read(signals.get(), &info, sizeof info) == sizeof info) {
      process.send_signal(static_cast<int>(info.ssi_signo));
    }
  }
  return exit_code_for_supervisor(process, order.user_program);
}

}  // namespace hemiola
