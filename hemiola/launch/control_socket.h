// Where the launcher of a running job can be asked for more or fewer nodes: a socket that only its
// user can reach. The file `launcher` in the run's folder holds its path.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "hemiola/launch.h"
#include "hemiola/net/membership/questions.h"

namespace hemiola {

class ControlSocket {
 public:
  // Throws Error. The destructor removes the socket and the file.
  ControlSocket(const std::string& socket, const std::string& run_folder);
  ~ControlSocket();
  ControlSocket(const ControlSocket&) = delete;
  ControlSocket& operator=(const ControlSocket&) = delete;

  int fd() const { return questions_.fd(); }  // readable when a request waits
  void serve(const std::function<ControlResponse(const ControlRequest&)>& answer);

 private:
  net::Questions questions_;
  const std::string note_;
};

// nullopt: no launcher runs a job with this folder. Throws Error if it does not answer.
std::optional<ControlResponse> ask_supervisor(const std::string& run_folder,
                                              const ControlRequest& request);

}  // namespace hemiola
