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
    : state_{.node = startup.place.self.value,
             .instance = startup.place.instance,
             .host = command.host,
             .user_program = startup.user_program,
             .joins_later = startup.place.joins_later,
             .precedes_job = startup.place.precedes_job} {
  if (!is_remote()) notes_.emplace();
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
  state_.pid = ::fork();
  if (state_.pid < 0 && errno == EAGAIN) {
    throw Error("cannot start a node: there are too many processes; raise `ulimit -u`");
  }
  if (state_.pid < 0) throw_errno("start a node");
  if (state_.pid == 0) exec_in_child(child_end.get(), parent, startup, command);
  if (has_own_group())
    ::setpgid(state_.pid, state_.pid);  // the child does it too, but may not have run yet
  state_.running = may_report_ = true;
  pidfd_ = net::Fd(static_cast<int>(::syscall(SYS_pidfd_open, state_.pid, 0)));
  if (!pidfd_) {
    const int error = errno;
    kill();
    errno = error;
    throw_errno("watch a node");
  }
  child_end.reset();
  // If this fails, the process has already ended, and reap() will notice.
  send_on_control(control_.get(), bytes.data(), bytes.size());
  if (is_remote()) link_.emplace(RemoteLink::End::supervisor, control_.get(), control_.get());
}

// The child is killed when the supervisor ends; a remote wrapper then sees its input close. The ssh
// client and built-in nodes inherit the blocked signals, so Ctrl-C cannot end them abruptly.
void NodeProcess::exec_in_child(int control, pid_t parent, const StartupMessage& startup,
                                const NodeCommand& command) const {
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (::getppid() != parent) ::_exit(1);
  if (is_remote()) {
    ::dup2(control, STDIN_FILENO);
    ::dup2(control, STDOUT_FILENO);
    exec_words(ssh_words(command));
    ::_exit(kCannotExecute);
  }
  if (command.output >= 0) ::dup2(command.output, STDOUT_FILENO);
  ::fcntl(control, F_SETFD, 0);
  ::setenv(kControlFdVariable, std::to_string(control).c_str(), 1);
  ::fcntl(notes_->fd(), F_SETFD, 0);
  ::setenv(kWorkNotesVariable, std::to_string(notes_->fd()).c_str(), 1);
  for (const auto& [name, value] : startup.environment) ::setenv(name.c_str(), value.c_str(), 1);
  if (state_.user_program) prepare_user_program();
  exec_words(command.words);
  if (state_.node == 0) {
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
      if (frame.kind == LinkFrame::Kind::reports) reports_.append(frame.payload);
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
    if (n > 0) add_reports({bytes, static_cast<size_t>(n)});
  }
}

void NodeProcess::add_reports(std::string_view bytes) {
  reports_.append(bytes);
  report_bytes_ += bytes;
}

ProcessState NodeProcess::state() const {
  ProcessState state = state_;
  state.report = reports_.so_far();
  state.suspended = stopped();
  return state;
}

bool NodeProcess::reap() {
  int wait_status = 0;
  if (!state_.running || ::waitpid(state_.pid, &wait_status, WNOHANG) != state_.pid) return false;
  record_end(wait_status);
  return true;
}

void NodeProcess::record_end(int wait_status) {
  state_.running = false;
  state_.signal = WIFSIGNALED(wait_status) ? WTERMSIG(wait_status) : 0;
  state_.exit_code = state_.signal != 0 ? 128 + state_.signal : WEXITSTATUS(wait_status);
  if (has_own_group()) ::kill(-state_.pid, SIGKILL);  // whatever a script has left running
  read_reports();
  may_report_ = false;
  link_.reset();
  proposals_.clear();
  control_.reset();  // if only the ssh client has ended, this tells the remote wrapper to end too
  pidfd_.reset();
  // A stand-in, as on Ray, has no notes, and may have relayed those of the real node.
  const LastWork work = notes_ ? notes_->read() : LastWork{};
  if (!work.items.empty() || work.loop_end > 0) add_reports(encode_last_work(work));
}

bool NodeProcess::stopped() const {
  if (link_ && (stopped_remotely_ || link_->silent())) return true;
  siginfo_t info{};
  const int how = WSTOPPED | WNOHANG | WNOWAIT;
  return state_.running && ::waitid(P_PID, static_cast<id_t>(state_.pid), &info, how) == 0 &&
         info.si_pid != 0;
}

void NodeProcess::request(Request request) {
  if (link_) return link_->send({LinkFrame::Kind::request, {static_cast<char>(request)}});
  if (state_.running) send_on_control(control_.get(), &request, sizeof request);
}

void NodeProcess::send_signal(int signal) {
  if (!state_.running) return;
  if (!has_own_group() || ::kill(-state_.pid, signal) != 0) ::kill(state_.pid, signal);
}

void NodeProcess::interrupt(int signal) {
  if (!state_.running) return;
  request(Request::end_job);
  read_reports();
  if (!state_.user_program || (reports_.so_far().joined && !reports_.so_far().outcome)) return;
  state_.got_signal = true;
  if (!is_remote()) send_signal(signal);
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
