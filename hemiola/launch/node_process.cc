#include "hemiola/launch/node_process.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <sstream>

#include "hemiola/core/text/failure_text.h"
#include "hemiola/net/stop_signals.h"

namespace hemiola {
namespace {

constexpr int kCannotExecute = 127;  // as in a shell

[[noreturn]] void throw_errno(const char* action) {
  throw Error(fmt::format("cannot {}: {}", action, errno_text(errno)));
}

std::string shell_quoted(const std::string& text) {
  std::string out = "'";
  for (const char c : text) {
    if (c == '\'') {
      out += "'\\''";
    } else {
      out += c;
    }
  }
  return out + "'";
}

std::vector<std::string> ssh_words(const NodeCommand& command) {
  std::vector<std::string> words;
  std::istringstream ssh(command.ssh);
  for (std::string word; ssh >> word;) words.push_back(word);
  words.push_back(command.host);
  words.push_back(fmt::format("cd {} && exec {} node --exec --", shell_quoted(command.folder),
                              shell_quoted(command.program)));
  for (const std::string& word : command.words) words.back() += " " + shell_quoted(word);
  return words;
}

// Returns only if the program cannot be started.
void exec_words(std::vector<std::string> words) {
  std::vector<char*> arguments;
  for (std::string& word : words) arguments.push_back(word.data());
  arguments.push_back(nullptr);
  ::execvp(arguments[0], arguments.data());
}

// Gives a user program the signal handling that it would have if a shell had started it. It gets no
// input, because several processes cannot share one.
void prepare_user_program() {
  ::setpgid(0, 0);
  ::signal(SIGPIPE, SIG_DFL);
  sigset_t none;
  sigemptyset(&none);
  ::sigprocmask(SIG_SETMASK, &none, nullptr);
  ::dup2(::open("/dev/null", O_RDONLY | O_CLOEXEC), STDIN_FILENO);
}

}  // namespace

void send_on_control(int fd, const void* data, size_t size) {
  const char* at = static_cast<const char*>(data);
  while (size > 0) {
    const ssize_t n = ::send(fd, at, size, MSG_NOSIGNAL);
    if (n < 0 && errno == EINTR) continue;
    if (n <= 0) return;
    at += n;
    size -= static_cast<size_t>(n);
  }
}

net::Fd intercept_stop_signals() {
  ::signal(SIGCHLD, SIG_DFL);  // if it were ignored, the children's exit statuses would be lost
  const sigset_t set = net::stop_signal_set();
  ::sigprocmask(SIG_BLOCK, &set, nullptr);
  net::Fd signals(::signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK));
  if (!signals) throw_errno("wait for signals");
  return signals;
}

NodeProcess::NodeProcess(const StartupMessage& startup, const NodeCommand& command)
    : node_(startup.place.self.value),
      instance_(startup.place.instance),
      joined_later_(startup.place.joins_later),
      user_program_(startup.user_program),
      remote_(!command.host.empty()),
      host_(remote_ ? command.host : "here") {
  int ends[2];
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0) throw_errno("start a node");
  control_ = net::Fd(ends[0]);
  net::Fd child_end(ends[1]);
  // The size goes first, so that the process can tell without blocking whether a start-up message
  // is coming.
  const Bytes bytes = encode(startup);
  const auto size = static_cast<uint32_t>(bytes.size());
  send_on_control(control_.get(), &size, sizeof size);
  const pid_t parent = ::getpid();
  pid_ = ::fork();
  if (pid_ < 0 && errno == EAGAIN) {
    throw Error("cannot start a node: there are too many processes; raise `ulimit -u`");
  }
  if (pid_ < 0) throw_errno("start a node");
  if (pid_ == 0) exec_in_child(child_end.get(), parent, startup, command);
  if (has_own_group()) ::setpgid(pid_, pid_);  // the child does it too, but may not have run yet
  running_ = may_report_ = true;
  start_time_ = end_time_ = Clock::now();
  pidfd_ = net::Fd(static_cast<int>(::syscall(SYS_pidfd_open, pid_, 0)));
  if (!pidfd_) {
    const int error = errno;
    kill();
    errno = error;
    throw_errno("watch a node");
  }
  child_end.reset();
  // If this fails, the process has already ended, and reap() will notice.
  send_on_control(control_.get(), bytes.data(), bytes.size());
  if (remote_) link_.emplace(RemoteLink::End::supervisor, control_.get(), control_.get());
}

// The child is killed when the supervisor ends; a remote wrapper then sees its input close. The ssh
// client and built-in nodes inherit the blocked signals, so Ctrl-C cannot end them abruptly.
void NodeProcess::exec_in_child(int control, pid_t parent, const StartupMessage& startup,
                                const NodeCommand& command) const {
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (::getppid() != parent) ::_exit(1);
  if (remote_) {
    ::dup2(control, STDIN_FILENO);
    ::dup2(control, STDOUT_FILENO);
    exec_words(ssh_words(command));
    ::_exit(kCannotExecute);
  }
  if (command.output >= 0) ::dup2(command.output, STDOUT_FILENO);
  ::fcntl(control, F_SETFD, 0);
  ::setenv(kControlFdVariable, std::to_string(control).c_str(), 1);
  for (const auto& [name, value] : startup.environment) ::setenv(name.c_str(), value.c_str(), 1);
  if (user_program_) prepare_user_program();
  exec_words(command.words);
  if (node_ == 0) {
    const char* error = std::strerror(errno);
    std::fprintf(stderr, "hemiola: cannot start %s: %s\n", command.words[0].c_str(), error);
  }
  ::_exit(kCannotExecute);
}

void NodeProcess::read_link() {
  while (link_->readable() && !has_output_backlog()) {
    for (const LinkFrame& frame : link_->receive()) {
      if (frame.kind == LinkFrame::Kind::output) output_ += frame.payload;
      if (frame.kind == LinkFrame::Kind::events) events_ += frame.payload;
      if (frame.kind == LinkFrame::Kind::checkpoint) reports_.append(frame.payload);
      if (frame.kind == LinkFrame::Kind::error_code && !frame.payload.empty()) {
        relayed_code_ = std::min(static_cast<ErrorCode>(frame.payload[0]), kLastErrorCode);
      }
      if (frame.kind == LinkFrame::Kind::heartbeat) stopped_remotely_ = !frame.payload.empty();
      if (auto proposal = proposal_of(frame)) proposals_.push_back(std::move(*proposal));
    }
  }
  may_report_ = !link_->closed();
}

void NodeProcess::send_membership(const Membership& membership) {
  if (link_) link_->send(membership_frame(membership));
}

void NodeProcess::keep_link_alive() {
  if (link_) link_->keep_alive();
}

void NodeProcess::read_reports() {
  if (link_) return read_link();
  char bytes[4096];
  while (may_report_) {
    const ssize_t n = ::recv(control_.get(), bytes, sizeof bytes, MSG_DONTWAIT);
    if (n < 0 && (errno == EAGAIN || errno == EINTR)) return;
    may_report_ = n > 0;
    if (n > 0) reports_.append({bytes, static_cast<size_t>(n)});
  }
}

bool NodeProcess::reap() {
  if (!running_ || ::waitpid(pid_, &wait_status_, WNOHANG) != pid_) return false;
  record_end();
  return true;
}

void NodeProcess::record_end() {
  running_ = false;
  end_time_ = Clock::now();
  if (has_own_group()) ::kill(-pid_, SIGKILL);  // whatever a script has left running
  read_reports();
  may_report_ = false;
  link_.reset();
  proposals_.clear();
  control_.reset();  // if only the ssh client has ended, this tells the remote wrapper to end too
  pidfd_.reset();
  if (!remote_) return;
  if (const auto wrapped = outcome_of_wrapper_code(exit_code())) {
    reports_.append(encode_outcome(*wrapped));
  }
}

bool NodeProcess::stopped() const {
  if (link_ && (stopped_remotely_ || link_->silent())) return true;
  siginfo_t info{};
  const int how = WSTOPPED | WNOHANG | WNOWAIT;
  return running_ && ::waitid(P_PID, static_cast<id_t>(pid_), &info, how) == 0 && info.si_pid != 0;
}

void NodeProcess::request(Request request) {
  if (link_) return link_->send({LinkFrame::Kind::request, {static_cast<char>(request)}});
  if (running_) send_on_control(control_.get(), &request, sizeof request);
}

void NodeProcess::send_signal(int signal) {
  if (!running_) return;
  if (!has_own_group() || ::kill(-pid_, signal) != 0) ::kill(pid_, signal);
}

void NodeProcess::interrupt(int signal) {
  if (!running_) return;
  request(Request::end_job);
  read_reports();
  if (!user_program_ || (joined() && !outcome())) return;
  got_signal_ = true;
  if (!remote_) send_signal(signal);
}

void NodeProcess::kill() {
  if (!running_) return;
  killed_by_supervisor_ = true;
  ::kill(pid_, SIGKILL);
  ::waitpid(pid_, &wait_status_, 0);
  record_end();
}

int NodeProcess::exit_code() const {
  return WIFSIGNALED(wait_status_) ? 128 + WTERMSIG(wait_status_) : WEXITSTATUS(wait_status_);
}

bool NodeProcess::killed() const {
  if (remote_) return WIFSIGNALED(wait_status_) || exit_code() == kLostOverSsh;
  if (!user_program_) return WIFSIGNALED(wait_status_);
  // These are also the exit codes of a shell whose command was killed.
  return !outcome() && (exit_code() == 128 + SIGKILL || exit_code() == 128 + SIGTERM);
}

bool NodeProcess::exit_status_decides() const {
  if (!outcome()) return true;
  const bool did_the_job = outcome()->status == kDoneStatus && !reported(ErrorCode::job_over);
  return did_the_job && !remote_ && exit_code() != 0;
}

bool NodeProcess::succeeded_without_job() const {
  return !outcome() && !joined() && exit_code() == 0;
}

int NodeProcess::status() const {
  if (killed()) return -1;
  if (!exit_status_decides()) return outcome()->status;
  if (!user_program_ && !remote_ && !outcome()) return exit_code();
  return succeeded_without_job() ? kDoneStatus : kFailedStatus;
}

ErrorCode NodeProcess::error_code() const {
  return outcome() ? relayed_code_.value_or(outcome()->code) : ErrorCode::job_failed;
}

bool NodeProcess::ended_gracefully() const {
  return ended_as(kDoneStatus) || ended_as(kStoppedEarlyStatus) || ended_as(kLeftStatus);
}

std::string NodeProcess::end_message() const {
  std::string name = fmt::format("node {}", node_);
  if (remote_) name += " on " + host_;
  if (WIFSIGNALED(wait_status_) && (killed() || exit_status_decides())) {
    return fmt::format("{} (process {}) was ended by {}", name, pid_, end_summary());
  }
  if (!exit_status_decides() && !outcome()->reason.empty()) return outcome()->reason;
  if (killed() && remote_) return name + " was lost: it was killed, or ssh cannot reach it";
  const bool in_job = exit_status_decides() && exit_code() == 0 && ended_as(kFailedStatus);
  return fmt::format("{} ended with {}{}", name, end_summary(),
                     in_job ? " in the middle of the job" : "");
}

std::string NodeProcess::end_summary() const {
  if (running_) return "running";
  if (killed_by_supervisor_) return "ended by the launcher";
  if (WIFSIGNALED(wait_status_) && (killed() || exit_status_decides())) {
    const int signal = WTERMSIG(wait_status_);
    return fmt::format("signal {} ({})", signal, ::strsignal(signal));
  }
  if (ended_as(kDoneStatus)) return "done";
  if (ended_as(kStoppedEarlyStatus)) return "stopped gracefully";
  if (ended_as(kLeftStatus)) return "left";
  if (ended_as(kFencedStatus)) return "removed while unresponsive";
  if (ended_as(kNodeOnlyFailureStatus)) return "failed";
  if (killed() && remote_) return "lost";
  if (!exit_status_decides()) return fmt::format("status {}", status());
  return fmt::format("{} {}", user_program_ ? "exit code" : "status", exit_code());
}

}  // namespace hemiola
