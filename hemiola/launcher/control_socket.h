// How `hemiola status`, `join` and `leave` reach the supervisor. It listens on a Unix socket in a
// folder that only its user can access, and writes the socket's path into the file `launcher` in
// the run's folder. A client sends one request and gets one response.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "hemiola/launcher/request_server.h"
#include "hemiola/unstable/launch.h"

namespace hemiola {

class ControlSocket {
 public:
  // Throws Error. The destructor removes the socket and the file with its path.
  ControlSocket(const std::string& socket, const std::string& run_folder);
  ~ControlSocket();
  ControlSocket(const ControlSocket&) = delete;
  ControlSocket& operator=(const ControlSocket&) = delete;

  int fd() const { return server_.fd(); }  // readable when a request is waiting
  void serve(const std::function<ControlResponse(const ControlRequest&)>& answer);

 private:
  RequestServer server_;
  const std::string address_file_;
};

// Returns nothing if no supervisor runs a job in this folder.
// Throws Error if the supervisor does not answer.
std::optional<ControlResponse> ask_supervisor(const std::string& run_folder,
                                              const ControlRequest& request);

}  // namespace hemiola
