#include "hemiola/control/supervisor_link.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>

#include <cerrno>
#include <cstdlib>
#include <memory>
#include <utility>

#include "hemiola/control/node_outcome.h"
#include "hemiola/unstable/core/text/number_text.h"

namespace hemiola {
namespace {

// Returns -1 if there is none. The variable alone proves nothing, because a program in between may
// have closed the descriptor.
int inherited_control_fd() {
  const char* text = std::getenv(kControlFdVariable);
  int fd = -1, domain = 0;
  socklen_t size = sizeof domain;
  if (text == nullptr || !parse_all(std::string(text), fd)) return -1;
  return ::getsockopt(fd, SOL_SOCKET, SO_DOMAIN, &domain, &size) == 0 && domain == AF_UNIX ? fd
                                                                                           : -1;
}

std::unique_ptr<SupervisorLink> open_link() {
  const int fd = inherited_control_fd();
  if (fd < 0) return nullptr;
  // The start-up message's size is sent before the process starts. If it is missing, it will never
  // come.
  uint32_t size = 0;
  const ssize_t waiting = ::recv(fd, &size, sizeof size, MSG_PEEK | MSG_DONTWAIT);
  if (waiting == 0) throw Error("the launcher did not send its start-up message");
  if (waiting != static_cast<ssize_t>(sizeof size)) {
    throw Error(
        "another program has already taken this node's place in the job; start each job with a "
        "`hemiola run` of its own");
  }
  auto link = std::make_unique<SupervisorLink>(fd, receive_startup_message(fd));
  // Programs that this process starts are not nodes.
  ::fcntl(fd, F_SETFD, FD_CLOEXEC);
  ::unsetenv(kControlFdVariable);
  return link;
}

SupervisorLink* cached_link() {
  static const std::unique_ptr<SupervisorLink> link = open_link();
  return link.get();
}

}  // namespace

void send_on_control(int fd, const void* data, size_t size) {
  const char* at = static_cast<const char*>(data);
  while (size > 0) {
    const ssize_t n = ::send(fd, at, size, MSG_NOSIGNAL);
    if (n < 0 && errno == EINTR) continue;
    if (n <= 0) return;
    at += n;
    size -= static_cast<size_t>(n);
  }
}

bool has_supervisor() { return cached_link() != nullptr; }

const std::vector<NamedSetting>& launcher_settings() {
  static const std::vector<NamedSetting> none;
  return has_supervisor() ? cached_link()->startup_message().settings : none;
}

std::vector<Fingerprint> begin_to_await_code() {
  const SupervisorLink* link = cached_link();
  if (!link || link->expected_code.empty()) return {};
  send_on_control(link->fd(), &kAwaitsCodeMessage, 1);
  return link->expected_code;
}

SupervisorLink* SupervisorLink::of_this_process() {
  SupervisorLink* link = cached_link();
  if (!link) return nullptr;
  if (std::exchange(link->has_joined_, true)) {
    throw Error(
        "this process has already joined the job that it was started for; start each job with a "
        "`hemiola run` of its own");
  }
  send_on_control(link->fd(), &kJoinedMessage, 1);
  return link;
}

void SupervisorLink::report(const JobOver& over) {
  const std::string message = encode_outcome(node_outcome(over));
  send_on_control(fd_, message.data(), message.size());
}

void SupervisorLink::report(const std::exception& error) {
  const std::string message = encode_outcome(node_outcome(error));
  send_on_control(fd_, message.data(), message.size());
}

void SupervisorLink::report_standby(const std::string& reason) {
  const std::string message = encode_standby(reason);
  send_on_control(fd_, message.data(), message.size());
}

void SupervisorLink::report_progress(const std::string& progress) {
  const std::string message = encode_progress(progress);
  if (pollfd room{fd_, POLLOUT, 0}; ::poll(&room, 1, 0) > 0)
    send_on_control(fd_, message.data(), message.size());
}

void SupervisorLink::report_can_found() { send_on_control(fd_, &kCanFoundMessage, 1); }

void SupervisorLink::report_prepared() { send_on_control(fd_, &kPreparedMessage, 1); }

void SupervisorLink::report_advance() { send_on_control(fd_, &kAdvancedMessage, 1); }

}  // namespace hemiola
