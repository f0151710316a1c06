// A minimal request-response protocol between two processes on one machine. Each connection carries
// one string in each direction, over a Unix socket. Clients are not authenticated, so the socket
// must be in a folder that other users cannot access.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "hemiola/net/socket.h"

namespace hemiola::net {

// The server's side.
class RequestServer {
 public:
  // Listens at the Unix socket `path`, and removes it on destruction. Throws Error.
  explicit RequestServer(const std::string& path);
  ~RequestServer();
  RequestServer(const RequestServer&) = delete;
  RequestServer& operator=(const RequestServer&) = delete;

  int fd() const { return listener_.get(); }  // readable when a request waits
  // Answers all pending requests, each with what `answer` returns for its text. A client that sends
  // nothing delays this by up to 2 s.
  void serve(const std::function<std::string(const std::string&)>& answer);

 private:
  const std::string path_;
  Fd listener_;
};

// The client's side: sends `request` and returns the answer. Returns nullopt if nobody listens at
// `path`, and an empty string if no answer came within 2 s.
std::optional<std::string> send_request(const std::string& path, const std::string& request);

}  // namespace hemiola::net
