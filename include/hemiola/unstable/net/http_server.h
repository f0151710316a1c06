// A minimal web server for live reports. One thread answers GET and HEAD without blocking on any
// connection, and each connection carries one request.
//
// A request has a limited size, and a connection beyond `max_connections` replaces the one that has
// been idle longest. To prevent DNS rebinding, a server on a loopback address refuses requests
// whose Host header names another machine.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

namespace hemiola::net {

struct HttpResponse {
  int status = 200;
  std::string content_type = "text/plain; charset=utf-8";
  std::string body = {};
};

struct HttpServerOptions {
  std::string host = "127.0.0.1";
  uint16_t port = 0;  // 0 chooses a free one
  size_t max_connections = 64;
  size_t max_request_bytes = 32768;
};

class HttpServer {
 public:
  // Receives the path of a request without its query. If it throws, the client gets status 500.
  using Handler = std::function<HttpResponse(std::string_view path)>;

  // Starts to listen, and throws Error if it cannot.
  HttpServer(const HttpServerOptions& options, Handler handler);
  ~HttpServer();

  uint16_t port() const;
  std::string url() const;
  // Whether only this machine can connect.
  bool is_loopback() const;

  // Waits until a socket is ready, and then serves all that it can without blocking. A negative
  // timeout waits without limit.
  void serve_once(int timeout_ms = -1);

 private:
  struct State;
  std::unique_ptr<State> state_;
};

}  // namespace hemiola::net
