#include "hemiola/unstable/net/http_server.h"

#include <arpa/inet.h>
#include <fmt/format.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <vector>

#include "hemiola/net/socket.h"
#include "hemiola/unstable/core/text/ascii.h"

namespace hemiola::net {

struct HttpConnection {
  enum class Phase : uint8_t {
    receiving,
    sending,
    // Closing a socket with unread input would reset the connection and could discard the response,
    // so the server reads on until the client closes its end.
    draining,
  };
  Fd socket;
  Phase phase = Phase::receiving;
  std::string bytes = {};  // the request, and then the response
  size_t bytes_sent = 0;
  uint64_t last_active_round = 0;
};

namespace {

std::string_view http_reason(int status) {
  switch (status) {
    case 200:
      return "OK";
    case 403:
      return "Forbidden";
    case 404:
      return "Not Found";
    case 405:
      return "Method Not Allowed";
    case 431:
      return "Request Header Fields Too Large";
    default:
      return status < 500 ? "Bad Request" : "Internal Server Error";
  }
}

std::string http_text(const HttpResponse& response, bool with_body = true) {
  return fmt::format(
      "HTTP/1.1 {} {}\r\nContent-Type: {}\r\nContent-Length: {}\r\nAllow: GET, HEAD\r\n"
      "Cache-Control: no-store\r\nX-Content-Type-Options: nosniff\r\n"
      "Cross-Origin-Resource-Policy: same-origin\r\nConnection: close\r\n\r\n{}",
      response.status, http_reason(response.status), response.content_type, response.body.size(),
      with_body ? std::string_view(response.body) : "");
}

// The Host header in lower case, without its port and the brackets of an IPv6 address. The port is
// ignored because it differs from the server's behind a tunnel.
std::string requested_host(std::string_view request) {
  constexpr std::string_view kHeader = "\r\nhost:";
  const std::string head = in_lower_case(request);
  const size_t header = head.find(kHeader);
  if (header == head.npos) return "";
  size_t begin = head.find_first_not_of(" \t", header + kHeader.size());
  const bool is_bracketed = head[begin] == '[';
  begin += is_bracketed;
  return head.substr(begin, head.find_first_of(is_bracketed ? "]\r" : ": \t\r", begin) - begin);
}

bool is_loopback_name(const std::string& host) {
  in_addr address{};
  if (::inet_pton(AF_INET, host.c_str(), &address) == 1) return ntohl(address.s_addr) >> 24 == 127;
  return host == "localhost" || host == "::1";
}

bool is_temporary_error() { return errno == EAGAIN || errno == EINTR; }

}  // namespace

struct HttpServer::State {
  HttpServerOptions options;
  Handler handler;
  Listener listener;
  bool is_loopback = false;
  std::vector<HttpConnection> connections = {};
  uint64_t round = 0;

  // Returns the text of the response. REQUIRES: `request` ends with an empty line.
  std::string answer(std::string_view request) const {
    const std::string_view line = request.substr(0, request.find("\r\n"));
    const size_t first_space = line.find(' '), last_space = line.rfind(' ');
    if (first_space == last_space || !line.substr(last_space).starts_with(" HTTP/1.")) {
      return http_text({.status = 400});
    }
    const std::string_view method = line.substr(0, first_space);
    const std::string_view target = line.substr(first_space + 1, last_space - first_space - 1);
    if (method != "GET" && method != "HEAD") return http_text({.status = 405});
    const std::string host = requested_host(request);
    HttpResponse response{.status = 403, .body = "Open this page as localhost.\n"};
    if (!is_loopback || is_loopback_name(host) || host == in_lower_case(options.host)) {
      try {
        response = handler(target.substr(0, target.find('?')));
      } catch (const std::exception& error) {
        response = {.status = 500, .body = std::string(error.what()) + "\n"};
      }
    }
    return http_text(response, method == "GET");
  }

  void receive(HttpConnection& connection) const {
    char buffer[4096];
    const ssize_t size = ::recv(connection.socket.get(), buffer, sizeof buffer, 0);
    if (size == 0 || (size < 0 && !is_temporary_error())) connection.socket.reset();
    if (size <= 0 || connection.phase == HttpConnection::Phase::draining) return;
    std::string& bytes = connection.bytes;
    bytes.append(buffer, static_cast<size_t>(size));
    const size_t end = bytes.find("\r\n\r\n");
    if (end == bytes.npos && bytes.size() <= options.max_request_bytes) return;
    bytes = end == bytes.npos ? http_text({.status = 431})
                              : answer(std::string_view(bytes).substr(0, end + 4));
    connection.phase = HttpConnection::Phase::sending;
  }

  static void send(HttpConnection& connection) {
    const std::string_view rest = std::string_view(connection.bytes).substr(connection.bytes_sent);
    const ssize_t size = ::send(connection.socket.get(), rest.data(), rest.size(), MSG_NOSIGNAL);
    if (size < 0) {
      if (!is_temporary_error()) connection.socket.reset();
      return;
    }
    connection.bytes_sent += static_cast<size_t>(size);
    if (connection.bytes_sent < connection.bytes.size()) return;
    ::shutdown(connection.socket.get(), SHUT_WR);
    connection.phase = HttpConnection::Phase::draining;
    std::string().swap(connection.bytes);
  }

  void accept() {
    SocketAddress from;
    Fd socket = listener.accept(from);
    const bool is_full = socket ? connections.size() >= options.max_connections : errno == EMFILE;
    if (is_full && !connections.empty()) {
      connections.erase(
          std::ranges::min_element(connections, {}, &HttpConnection::last_active_round));
    }
    if (socket) connections.push_back({.socket = std::move(socket), .last_active_round = round});
  }
};

HttpServer::HttpServer(const HttpServerOptions& options, Handler handler) {
  const Address address{.host = options.host, .port = options.port};
  state_ =
      std::make_unique<State>(State{options, std::move(handler), Listener::open(address.text())});
  SocketAddress bound;
  ::getsockname(state_->listener.fd(), bound.get(), &bound.size);
  state_->is_loopback = bound.is_local();
}

HttpServer::~HttpServer() = default;

uint16_t HttpServer::port() const { return Address::parse(state_->listener.address()).port; }

std::string HttpServer::url() const {
  const std::string& host = state_->options.host;
  const bool is_ipv6 = host.find(':') != host.npos;
  return fmt::format("http://{}:{}/", is_ipv6 ? "[" + host + "]" : host, port());
}

bool HttpServer::is_loopback() const { return state_->is_loopback; }

void HttpServer::serve_once(int timeout_ms) {
  std::vector<HttpConnection>& connections = state_->connections;
  std::vector<pollfd> watched;
  for (const HttpConnection& connection : connections) {
    const bool is_sending = connection.phase == HttpConnection::Phase::sending;
    watched.push_back({connection.socket.get(), is_sending ? short{POLLOUT} : short{POLLIN}, 0});
  }
  watched.push_back({state_->listener.fd(), POLLIN, 0});
  if (::poll(watched.data(), watched.size(), timeout_ms) <= 0) return;
  ++state_->round;
  for (size_t i = 0; i < connections.size(); ++i) {
    if (watched[i].revents == 0) continue;
    connections[i].last_active_round = state_->round;
    if (connections[i].phase == HttpConnection::Phase::sending) {
      State::send(connections[i]);
    } else {
      state_->receive(connections[i]);
    }
  }
  std::erase_if(connections, [](const HttpConnection& connection) { return !connection.socket; });
  if (watched.back().revents != 0) state_->accept();
}

}  // namespace hemiola::net
