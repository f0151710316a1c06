// A minimal, read-only web server, which serves the web page that reports on a running training
// job.
//
// It answers GET and HEAD with whatever a handler returns, and knows nothing of files. One thread
// serves all connections without blocking on any of them, and each connection carries one request.
//
//   net::HttpServer server({.port = 8000}, [](std::string_view path) {
//     return path == "/" ? net::HttpResponse{.body = "hello"} : net::HttpResponse{.status = 404};
//   });
//   for (;;) server.serve_once();
//
// Slow or malicious clients cannot use up its memory or file descriptors: a request has a limited
// size, and a connection beyond `max_connections` replaces the one that has been idle longest. On a
// loopback address it refuses requests whose Host header names another machine. Without that check,
// a web site could point its own name at 127.0.0.1 and read the answers through the user's browser
// (DNS rebinding).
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

  // Waits until a socket is ready or the timeout has passed. It then accepts connections, reads
  // requests and sends responses as far as that is possible without blocking. A negative timeout
  // waits without limit.
  void serve_once(int timeout_ms = -1);

 private:
  struct State;
  std::unique_ptr<State> state_;
};

}  // namespace hemiola::net
