// The helper process that stores the membership (the list of current nodes) of a job whose nodes
// all run on one machine (net/membership/membership_store.h). It is separate from the supervisor,
// which starts the nodes, so that it can be restarted if it fails; the new process reads the
// membership from a file.
#pragma once

#include <sys/types.h>

#include <string>

namespace hemiola {

class StoreProcess {
 public:
  // Starts the executable `program` as the helper process, which listens on the Unix socket
  // `socket`. Throws Error.
  StoreProcess(std::string program, std::string socket);
  ~StoreProcess();  // kills the process
  StoreProcess(const StoreProcess&) = delete;
  StoreProcess& operator=(const StoreProcess&) = delete;

  // Returns true if the process had ended and was started again. Does not block. Throws Error.
  bool restart_if_ended();

 private:
  void start();

  std::string program_, socket_;
  pid_t pid_ = -1;
};

}  // namespace hemiola
