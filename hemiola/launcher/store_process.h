// The helper process that stores the membership of a job on one machine. It is separate from the
// supervisor so that it can be restarted, in which case it reads the membership from a file.
#pragma once

#include <sys/types.h>

#include <string>

namespace hemiola {

class StoreProcess {
 public:
  // Starts `program`, which listens on the Unix socket `socket`. Throws Error.
  StoreProcess(std::string program, std::string socket);
  ~StoreProcess();  // kills the process
  StoreProcess(const StoreProcess&) = delete;
  StoreProcess& operator=(const StoreProcess&) = delete;

  // Returns true if the process had ended and was started again. Does not block.
  bool restart_if_ended();

 private:
  void start();

  std::string program_, socket_;
  pid_t pid_ = -1;
};

}  // namespace hemiola
