#include "hemiola/agent/node_process.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <fstream>

#include "hemiola/control/scheduler.h"
#include "hemiola/control/supervisor_link.h"
#include "hemiola/unstable/core/text/failure_text.h"

namespace hemiola {
namespace {

constexpr int kCannotExecute = 127;  // as in a shell

[[noreturn]] void throw_errno(const char* action) {
  throw Error(fmt::format("cannot {}: {}", action, errno_text(errno)));
}

// Gives a user program the signal handling that it would have if a shell had started it. It gets no
// input, because several processes cannot share one.
void prepare_user_program() {
  ::signal(SIGPIPE, SIG_DFL);
  sigset_t none;
  sigemptyset(&none);
  ::sigprocmask(SIG_SETMASK, &none, nullptr);
  ::dup2(::open("/dev/null", O_RDONLY | O_CLOEXEC), STDIN_FILENO);
}

net::Fd open_pidfd(pid_t pid) {
  return net::Fd(static_cast<int>(::syscall(SYS_pidfd_open, pid, 0)));
}

bool is_stopped(pid_t pid) {
  std::string status;
  std::getline(std::ifstream(fmt::format("/proc/{}/stat", pid)), status, '\0');
  const size_t after_name = status.rfind(')');
  return after_name != status.npos && status.compare(after_name, 3, ") T") == 0;
}

}  // namespace

void exec_words(std::vector<std::string> words) {
  std::vector<char*> arguments;
  for (std::string& word : words) arguments.push_back(word.data());
  arguments.push_back(nullptr);
  ::execvp(arguments[0], arguments.data());
}

NodeProcess::NodeProcess(const StartupMessage& startup, const NodeCommand& command)
    : state_{.node = startup.place.self.value,
             .instance = startup.place.instance,
             .user_program = startup.user_program,
             .joins_later = startup.place.joins_later,
             .precedes_job = startup.place.precedes_job},
      has_own_group_(startup.user_program || !startup.place.on_one_machine),
      may_have_peers_(std::max(startup.nodes, startup.number("cluster.max_nodes")) > 1) {
  int ends[2];
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0) throw_errno("start a node");
  control_ = net::Fd(ends[0]);
  place_ = net::Fd(ends[1]);
  // The size goes first, so that the process can tell without blocking whether a start-up message
  // is coming.
  const Bytes bytes = encode(startup);
  const auto size = static_cast<uint32_t>(bytes.size());
  send_on_control(control_.get(), &size, sizeof size);
  const pid_t parent = ::getpid();
  state_.pid = ::fork();
  if (state_.pid < 0 && errno == EAGAIN) {
    throw Error("cannot start a node: there are too many processes; raise `ulimit -u`");
  }
  if (state_.pid < 0) throw_errno("start a node");
  if (state_.pid == 0) exec_in_child(place_.get(), parent, startup, command);
  if (has_own_group_)
    ::setpgid(state_.pid, state_.pid);  // the child does it too, but may not have run yet
  state_.running = may_report_ = true;
  pidfd_ = open_pidfd(state_.pid);
  if (!pidfd_) {
    const int error = errno;
    kill();
    errno = error;
    throw_errno("watch a node");
  }
  send_on_control(control_.get(), bytes.data(), bytes.size());
}

// Built-in nodes inherit the blocked signals, so Ctrl-C cannot end them abruptly.
void NodeProcess::exec_in_child(int control, pid_t parent, const StartupMessage& startup,
                                const NodeCommand& command) const {
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (::getppid() != parent) ::_exit(1);
  if (has_own_group_) ::setpgid(0, 0);
  ::dup2(command.output, STDOUT_FILENO);
  ::dup2(command.errors, STDERR_FILENO);
  ::fcntl(control, F_SETFD, 0);
  ::setenv(kControlFdVariable, std::to_string(control).c_str(), 1);
  ::fcntl(notes_.fd(), F_SETFD, 0);
  ::setenv(kWorkNotesVariable, std::to_string(notes_.fd()).c_str(), 1);
  // Each node is to take itself for the only one, and neither start DDP nor divide the data.
  ::unsetenv("RANK");
  ::setenv("WORLD_SIZE", "1", 1);
  for (const auto& [name, value] : command.variables) ::setenv(name.c_str(), value.c_str(), 1);
  if (state_.user_program) prepare_user_program();
  try {
    command.prepare();
  } catch (const Error& error) {
    std::fprintf(stderr, "hemiola: %s\n", error.what());
    ::_exit(kFailedStatus);
  }
  exec_words(command.words);
  if (state_.node == 0 || !startup.place.on_one_machine) {
    const char* error = std::strerror(errno);
    std::fprintf(stderr, "hemiola: cannot start %s: %s%s\n", command.words[0].c_str(), error,
                 command.words[0].ends_with(".py") ? "; write `python` before it" : "");
  }
  ::_exit(kCannotExecute);
}

void NodeProcess::watch(std::vector<pollfd>& fds) const {
  fds.push_back({(descendant_pidfd_ ? descendant_pidfd_ : pidfd_).get(), POLLIN, 0});
  if (may_report_) fds.push_back({control_.get(), POLLIN, 0});
}

void NodeProcess::read_reports() {
  char bytes[4096];
  while (may_report_) {
    const ssize_t n = ::recv(control_.get(), bytes, sizeof bytes, MSG_DONTWAIT);
    if (n < 0 && (errno == EAGAIN || errno == EINTR)) return;
    may_report_ = n > 0;
    if (n > 0) reports_.append({bytes, static_cast<size_t>(n)});
    place_.reset();  // a process that reports has it
  }
}

ProcessState NodeProcess::state() const {
  ProcessState state = state_;
  state.report = reports_.so_far();
  state.report.last_work = state_.report.last_work;
  state.suspended = is_suspended();
  if (has_refused_descendant_ && !state.report.joined &&
      (state.ending() == Ending::never_joined || state.ending() == Ending::crashed))
    state.report.outcome = node_outcome(Error(kTrainsInChild));
  return state;
}

void NodeProcess::update() {
  if (pollfd ended{descendant_pidfd_.get(), POLLIN, 0};
      descendant_pidfd_ && ::poll(&ended, 1, 0) > 0)
    descendant_pidfd_.reset();
  int wait_status = 0;
  if (state_.running && !descendant_pidfd_ &&
      ::waitpid(state_.pid, &wait_status, WNOHANG) == state_.pid)
    record_end(wait_status);
  read_reports();
}

void NodeProcess::record_end(int wait_status) {
  state_.running = false;
  state_.signal = WIFSIGNALED(wait_status) ? WTERMSIG(wait_status) : 0;
  state_.exit_code = state_.signal != 0 ? 128 + state_.signal : WEXITSTATUS(wait_status);
  if (has_own_group_) ::kill(-state_.pid, SIGKILL);  // whatever a script has left running
  if (descendant_pidfd_) ::syscall(SYS_pidfd_send_signal, descendant_pidfd_.get(), SIGKILL, 0, 0);
  descendant_pidfd_.reset();
  read_reports();
  // A program reports its own errors, so it was killed, whatever its wrapper has made of that.
  if (descendant_ != 0 && reports_.so_far().joined && !reports_.so_far().outcome &&
      state_.exit_code <= 128)
    state_.exit_code = 128 + SIGKILL;
  may_report_ = false;
  control_.reset();
  place_.reset();
  pidfd_.reset();
  state_.report.last_work = notes_.read();
}

bool NodeProcess::is_suspended() const {
  if (descendant_pidfd_ && is_stopped(descendant_)) return true;
  siginfo_t info{};
  const int how = WSTOPPED | WNOHANG | WNOWAIT;
  return state_.running && ::waitid(P_PID, static_cast<id_t>(state_.pid), &info, how) == 0 &&
         info.si_pid != 0;
}

void NodeProcess::request(Request request) {
  if (state_.running) send_on_control(control_.get(), &request, sizeof request);
}

void NodeProcess::interrupt(int signal) {
  if (!state_.running) return;
  request(Request::end_job);
  read_reports();
  if (!state_.user_program || (reports_.so_far().joined && !reports_.so_far().outcome)) return;
  state_.got_signal = true;
  if (::kill(-state_.pid, signal) != 0) ::kill(state_.pid, signal);
}

bool NodeProcess::refuses_descendant() {
  read_reports();
  return has_refused_descendant_ = may_have_peers_ && !reports_.so_far().joined;
}

void NodeProcess::give_place(int asker) {
  read_reports();
  if (!place_) return;
  ucred peer{};
  socklen_t size = sizeof peer;
  if (::getsockopt(asker, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 && peer.pid != state_.pid)
    descendant_pidfd_ = open_pidfd(descendant_ = peer.pid);
  net::pass_socket(asker, {std::exchange(place_, {})});
  net::pass_socket(asker, {net::Fd(::dup(notes_.fd()))});
}

void NodeProcess::kill() {
  if (!state_.running) return;
  state_.killed_by_supervisor = true;
  ::kill(state_.pid, SIGKILL);
  int wait_status = 0;
  ::waitpid(state_.pid, &wait_status, 0);
  record_end(wait_status);
}

}  // namespace hemiola
