#include "hemiola/launcher/request_server.h"

#include <fcntl.h>
#include <sys/socket.h>

#include <cerrno>

#include "hemiola/control/supervisor_link.h"

namespace hemiola {
namespace {

constexpr int kSocketTimeoutSeconds = 2;
constexpr size_t kMaxTextBytes = 1 << 20;

void set_socket_timeouts(int fd) {
  ::fcntl(fd, F_SETFL, 0);
  const timeval timeout{kSocketTimeoutSeconds, 0};
  ::setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
  ::setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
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

void RequestServer::serve(const std::function<std::string(const std::string&)>& answer) {
  net::SocketAddress from;
  while (const net::Fd client = listener_.accept(from)) {
    set_socket_timeouts(client.get());
    const std::string response = answer(read_text(client.get()));
    send_on_control(client.get(), response.data(), response.size());
  }
}

std::optional<std::string> send_request(const std::string& path, const std::string& request) {
  const net::Fd socket = net::start_connect(net::unix_address(path));
  if (!socket) return std::nullopt;
  set_socket_timeouts(socket.get());
  send_on_control(socket.get(), request.data(), request.size());
  ::shutdown(socket.get(), SHUT_WR);
  return read_text(socket.get());
}

}  // namespace hemiola
