// The process that ssh starts on another host (remote_link.h). ssh offers only the standard streams
// and an exit code, which a user program needs for itself, so the wrapper acts as the local
// supervisor and membership store of one process.
//
// When its input closes, it kills the process. When the supervisor is only silent, the wrapper
// stops serving the membership, and the node continues as whenever its store does not answer.
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>

#include "hemiola/core/text/failure_text.h"
#include "hemiola/launch.h"
#include "hemiola/launch/node_process.h"
#include "hemiola/launch/remote_events.h"
#include "hemiola/launch/remote_link.h"
#include "hemiola/net/membership/membership_server.h"

namespace hemiola {
namespace {

int exit_code_for_supervisor(const ProcessState& process) {
  if (process.ending() == Ending::lost) return kLostOverSsh;
  return process.exit_code == kLostOverSsh ? kFailedStatus : process.exit_code;
}

class RemoteWrapper {
 public:
  explicit RemoteWrapper(const std::vector<std::string>& command) {
    startup_.has_wrapper = true;
    if (!startup_.place.store_socket.empty())
      startup_.place.store_socket = private_path("launcher");
    if (!startup_.flags.events_file.empty()) {
      startup_.flags.events_file = private_path("events");
      events_.emplace(startup_.flags.events_file);
    }
    int ends[2];
    if (::pipe2(ends, O_CLOEXEC) != 0) throw Error("cannot start a node: " + errno_text(errno));
    output_ = net::Fd(ends[0]);
    const net::Fd node_end(ends[1]);
    ::fcntl(output_.get(), F_SETFL, O_NONBLOCK);
    process_.emplace(startup_, NodeCommand{.words = command, .output = node_end.get()});
  }

  int run() {
    while (!process_->reap()) {
      wait_for_events();
      for (const LinkFrame& frame : link_.receive()) on_frame(frame);
      if (link_.closed()) {
        process_->kill();
        return kLostOverSsh;
      }
      relay_signals();
      serve_membership();
      relay_reports();
      relay_events();
      if (!link_.outgoing().full()) relay_output();
      link_.keep_alive(process_->stopped() ? "stopped" : "");
    }
    relay_reports();
    relay_events();
    do {
      link_.outgoing().drain();
    } while (relay_output());
    return exit_code_for_supervisor(process_->state());
  }

 private:
  std::string private_path(const std::string& name) {
    return (folder_ ? *folder_ : folder_.emplace()).path() + "/" + name;
  }

  void wait_for_events() {
    std::vector<pollfd> fds = {{STDIN_FILENO, POLLIN, 0},
                               {signals_.get(), POLLIN, 0},
                               {process_->exit_fd(), POLLIN, 0},
                               {process_->report_fd(), POLLIN, 0},
                               {link_.outgoing().full() ? -1 : output_.get(), POLLIN, 0},
                               {events_ ? events_->fd() : -1, POLLIN, 0},
                               {link_.outgoing().waiting_fd(), POLLOUT, 0}};
    if (server_) server_->add_descriptors(fds);
    ::poll(fds.data(), fds.size(), static_cast<int>(RemoteLink::kHeartbeatInterval.count()));
  }

  void on_frame(const LinkFrame& frame) {
    if (const auto membership = membership_of(frame)) {
      membership_ = membership;
      if (server_) server_->publish(*membership);
    }
    if (frame.kind != LinkFrame::Kind::request || frame.payload.empty()) return;
    const auto request = static_cast<NodeProcess::Request>(frame.payload[0]);
    if (request == NodeProcess::Request::end_job) {
      process_->interrupt(SIGTERM);
    } else {
      process_->request(request);
    }
  }

  void relay_signals() {
    signalfd_siginfo info;
    while (::read(signals_.get(), &info, sizeof info) == sizeof info) {
      process_->send_signal(static_cast<int>(info.ssi_signo));
    }
  }

  void serve_membership() {
    if (!membership_ || startup_.place.store_socket.empty()) return;
    if (link_.silent()) {
      if (server_) {
        std::fprintf(stderr,
                     "hemiola: node %u has lost contact with the launcher, which holds the "
                     "membership\n",
                     process_->node());
      }
      return server_.reset();
    }
    if (!server_) server_.emplace(startup_.place.store_socket, *membership_);
    server_->serve(
        [this](const Outbox::Proposal& proposal, int) { link_.send(proposal_frame(proposal)); });
  }

  void relay_reports() {
    process_->read_reports();
    const std::string bytes = process_->take_report_bytes();
    if (!bytes.empty()) link_.send({LinkFrame::Kind::reports, bytes});
  }

  // The node must not wait for its observer, so events are dropped when they pile up for a
  // supervisor that is silent.
  void relay_events() {
    const std::string lines = events_ ? events_->take_lines() : "";
    if (lines.empty() || (link_.outgoing().full() && link_.silent())) return;
    link_.send({LinkFrame::Kind::events, lines});
  }

  // Returns false if there was no output to relay.
  bool relay_output() {
    if (!output_) return false;
    char bytes[16 << 10];
    const ssize_t n = ::read(output_.get(), bytes, sizeof bytes);
    if (n == 0) output_.reset();
    if (n > 0) link_.send({LinkFrame::Kind::output, {bytes, static_cast<size_t>(n)}});
    return n > 0;
  }

  const net::Fd signals_ = intercept_stop_signals();
  StartupMessage startup_ = receive_startup_message(STDIN_FILENO);
  RemoteLink link_{RemoteLink::End::wrapper, STDIN_FILENO, STDOUT_FILENO};
  std::optional<PrivateFolder> folder_;   // for the socket of server_, and for events_
  std::optional<Membership> membership_;  // the last one that the supervisor has sent
  std::optional<net::MembershipServer> server_;
  std::optional<EventFifo> events_;
  net::Fd output_;  // the node's standard output
  std::optional<NodeProcess> process_;
};

}  // namespace

int run_remote_wrapper(const std::vector<std::string>& command) {
  return RemoteWrapper(command).run();
}

}  // namespace hemiola
