// How `hemiola join` and `hemiola leave` reach the supervisor of a running job, which is the
// process that starts and restarts its nodes.
//
// The supervisor listens on a Unix socket in its private folder, so only its user can connect, and
// writes the socket's path into the file `launcher` in the run's folder. A client reads that file,
// sends one request and gets one response. This socket is separate from the control connections
// between the supervisor and its nodes (node_order.h).
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "hemiola/launch.h"
#include "hemiola/net/membership/questions.h"

namespace hemiola {

class ControlSocket {
 public:
  // Listens at `socket` and writes its path into the run's folder. The destructor removes both.
  // Throws Error.
  ControlSocket(const std::string& socket, const std::string& run_folder);
  ~ControlSocket();
  ControlSocket(const ControlSocket&) = delete;
  ControlSocket& operator=(const ControlSocket&) = delete;

  int fd() const { return questions_.fd(); }  // readable when a request is waiting
  void serve(const std::function<ControlResponse(const ControlRequest&)>& answer);

 private:
  net::Questions questions_;
  const std::string address_file_;
};

// Returns nothing if no supervisor runs a job in this folder. Throws Error if it does not answer.
std::optional<ControlResponse> ask_supervisor(const std::string& run_folder,
                                              const ControlRequest& request);

}  // namespace hemiola
