#include "hemiola/launcher/store_process.h"

#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <utility>

#include "hemiola/control/membership_store.h"
#include "hemiola/error.h"
#include "hemiola/unstable/launch.h"

namespace hemiola {

void serve_membership_store(const std::string& path) { net::serve_membership_store(path); }

StoreProcess::StoreProcess(std::string program, std::string socket)
    : program_(std::move(program)), socket_(std::move(socket)) {
  start();
  if (pid_ < 0) throw Error("cannot start the membership store; raise `ulimit -u`");
}

StoreProcess::~StoreProcess() {
  if (pid_ <= 0) return;
  ::kill(pid_, SIGKILL);
  ::waitpid(pid_, nullptr, 0);
}

bool StoreProcess::restart_if_ended() {
  if (pid_ > 0 && ::waitpid(pid_, nullptr, WNOHANG) != pid_) return false;
  start();
  return pid_ > 0;
}

void StoreProcess::start() {
  pid_ = ::fork();
  if (pid_ != 0) return;
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  ::signal(SIGINT, SIG_IGN);  // the nodes still need the store while they shut down after Ctrl-C
  std::string verb = "membership-store";
  char* arguments[] = {program_.data(), verb.data(), socket_.data(), nullptr};
  ::execv(program_.c_str(), arguments);
  ::_exit(127);
}

}  // namespace hemiola
