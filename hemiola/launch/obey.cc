// A node process that a launcher has started, at the other end of the launcher's socket.
#include <fcntl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <memory>

#include "hemiola/core/check.h"
#include "hemiola/core/text/failure_text.h"
#include "hemiola/launch/launch.h"
#include "hemiola/launch/node_order.h"
#include "hemiola/launch/process.h"

namespace hemiola {
namespace {

Bytes read_order(int fd) {
  const auto read_all = [fd](void* into, size_t size) {
    char* at = static_cast<char*>(into);
    while (size > 0) {
      const ssize_t n = ::read(fd, at, size);
      if (n < 0 && errno == EINTR) continue;
      if (n <= 0) throw Error("the launcher has sent no order");
      at += n;
      size -= static_cast<size_t>(n);
    }
  };
  uint32_t size = 0;
  read_all(&size, sizeof size);
  if (size > (1 << 24)) throw Error("the launcher's order cannot be read");
  MutableBytes bytes(size);
  read_all(bytes.data(), size);
  return std::move(bytes).freeze();
}

// Over ssh there is no way back but stderr.
void say_why(int control_fd, const std::string& reason) {
  if (control_fd == STDIN_FILENO) {
    std::fprintf(stderr, "hemiola: %s\n", reason.c_str());
  } else {
    ::send(control_fd, reason.data(), reason.size(), MSG_NOSIGNAL);
  }
}

}  // namespace

int obey(int control_fd) {
  const net::Fd control(control_fd);
  ::fcntl(control_fd, F_SETFD, FD_CLOEXEC);
  std::string reason;
  int status = kFailedStatus;
  try {
    const NodeOrder order = decode_order(read_order(control_fd));
    net::LeaveRequests requests(net::LeaveRequests::From::launcher, control_fd);
    Progress progress(progress_options(order.flags));
    const JobOver over = run_node(order.job, order.flags, order.place, progress, &requests);
    status = exit_status_for_launcher(over);
    if (over.ok) return status;
    reason = over.reason;
  } catch (const std::exception& e) {
    reason = exception_text(e);
    if (dynamic_cast<const TryAgain*>(&e)) status = kAgainStatus;
  }
  say_why(control_fd, reason);
  return status;
}

}  // namespace hemiola
