// One request and one response per connection, over a Unix socket. Clients are not authenticated,
// so the socket must be in a folder that other users cannot access.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "hemiola/net/socket.h"

namespace hemiola {

class RequestServer {
 public:
  // Listens at the Unix socket `path`, and removes it on destruction. Throws Error.
  explicit RequestServer(const std::string& path)
      : listener_(net::Listener::open("unix:" + path)) {}

  int fd() const { return listener_.fd(); }  // readable when a request waits
  // Answers all pending requests. A client that sends nothing delays this by up to 2 s.
  void serve(const std::function<std::string(const std::string&)>& answer);

 private:
  net::Listener listener_;
};

// Returns nullopt if nobody listens at `path`, and an empty string without an answer within 2 s.
std::optional<std::string> send_request(const std::string& path, const std::string& request);

}  // namespace hemiola
