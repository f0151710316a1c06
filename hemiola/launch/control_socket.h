// How the commands `hemiola join` and `hemiola leave`, which add nodes to a running job and remove
// them, reach the job's *supervisor*: the process that starts and restarts the nodes.
//
// The supervisor listens on a Unix socket in a folder that only its own user can access, so other
// users cannot connect. It writes the socket's path into the file `launcher` in the *run's folder*,
// the directory that holds the checkpoints and other output of this execution of the job. A client
// reads that file, sends one request and gets one response. This socket is separate from the
// control connections between the supervisor and its nodes, which startup_message.h describes.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "hemiola/launch.h"
#include "hemiola/net/membership/request_server.h"

namespace hemiola {

class ControlSocket {
 public:
  // Listens at `socket` and writes its path into the run's folder. The destructor removes the
  // socket and the file with its path. Throws Error.
  ControlSocket(const std::string& socket, const std::string& run_folder);
  ~ControlSocket();
  ControlSocket(const ControlSocket&) = delete;
  ControlSocket& operator=(const ControlSocket&) = delete;

  int fd() const { return server_.fd(); }  // readable when a request is waiting
  // Passes each waiting request to `answer`, and sends the result to the client.
  void serve(const std::function<ControlResponse(const ControlRequest&)>& answer);

 private:
  net::RequestServer server_;       // the server side of the request-response protocol
  const std::string address_file_;  // the path of the file `launcher`
};

// The client side: sends `request` and returns the response. Returns nothing if no supervisor runs
// a job in this folder, or if that job cannot change its nodes because it is limited to one node or
// is not configured to survive failures. Throws Error if the supervisor does not answer.
std::optional<ControlResponse> ask_supervisor(const std::string& run_folder,
                                              const ControlRequest& request);

}  // namespace hemiola
