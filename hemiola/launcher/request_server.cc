#include "hemiola/launcher/request_server.h"

#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/failure_text.h"

namespace hemiola::net {
namespace {

constexpr int kSocketTimeoutSeconds = 2;
constexpr size_t kMaxTextBytes = 64 << 10;

void set_socket_timeouts(int fd) {
  const timeval timeout{kSocketTimeoutSeconds, 0};
  ::setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
  ::setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
}

void send_text(int fd, const std::string& text) {
  size_t sent = 0;
  while (sent < text.size()) {
    const ssize_t n = ::send(fd, text.data() + sent, text.size() - sent, MSG_NOSIGNAL);
    if (n < 0 && errno == EINTR) continue;
    if (n <= 0) return;
    sent += static_cast<size_t>(n);
  }
}

// Reads until the other end stops sending, the timeout passes, or the size limit is reached.
std::string read_text(int fd) {
  std::string text;
  char buffer[4096];
  while (text.size() < kMaxTextBytes) {
    const ssize_t n = ::recv(fd, buffer, sizeof buffer, 0);
    if (n < 0 && errno == EINTR) continue;
    if (n <= 0) break;
    text.append(buffer, static_cast<size_t>(n));
  }
  return text;
}

}  // namespace

RequestServer::RequestServer(const std::string& path)
    : path_(path), listener_(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0)) {
  const SocketAddress address = unix_address(path);
  if (!listener_ || ::bind(listener_.get(), address.get(), address.size) != 0 ||
      ::listen(listener_.get(), 16) != 0) {
    throw Error("cannot listen at " + path + ": " + errno_text(errno));
  }
}

RequestServer::~RequestServer() { ::unlink(path_.c_str()); }

void RequestServer::serve(const std::function<std::string(const std::string&)>& answer) {
  for (;;) {
    const Fd client(::accept4(listener_.get(), nullptr, nullptr, SOCK_CLOEXEC));
    if (!client) return;
    set_socket_timeouts(client.get());
    send_text(client.get(), answer(read_text(client.get())));
  }
}

std::optional<std::string> send_request(const std::string& path, const std::string& request) {
  const SocketAddress address = unix_address(path);
  const Fd socket(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
  if (!socket || ::connect(socket.get(), address.get(), address.size) != 0) return std::nullopt;
  set_socket_timeouts(socket.get());
  send_text(socket.get(), request);
  ::shutdown(socket.get(), SHUT_WR);
  return read_text(socket.get());
}

}  // namespace hemiola::net
