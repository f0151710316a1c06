#include "hemiola/launch/gang.h"

#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <cstring>
#include <fstream>
#include <map>

#include "hemiola/core/check.h"
#include "hemiola/core/text/number_text.h"
#include "hemiola/launch/secret.h"
#include "hemiola/net/leave_requests.h"
#include "hemiola/net/membership/folder_store.h"

namespace hemiola {
namespace {

std::string name_of(const GangPlace& place) {
  return std::to_string(place.node) + "-" + std::to_string(place.restarts);
}

class GangKeeper {
 public:
  GangKeeper(bool launches, const Gang::Body& body) : launches_(launches), body_(body) {
    sigemptyset(&heard_);
    for (const int s : {SIGCHLD, kEndGang}) sigaddset(&heard_, s);
    for (const int s : {SIGINT, SIGTERM, SIGHUP}) {
      if (launches) sigaddset(&heard_, s);
    }
    ::signal(SIGCHLD, SIG_DFL);
    ::sigprocmask(SIG_BLOCK, &heard_, nullptr);
  }

  ~GangKeeper() {
    tell_all(SIGKILL);
    for (const auto& [pid, child] : children_) ::waitpid(pid, nullptr, 0);
  }

  void start(const GangPlace& place, int short_lives = 0) {
    const pid_t pid = fork_child([&] {
      sigset_t none;
      sigemptyset(&none);
      ::sigprocmask(SIG_SETMASK, &none, nullptr);
      if (launches_) ::setpgid(0, 0);  // so that signals reach what a script has started
      return body_(place);
    });
    children_[pid] = {place, Time::now(), short_lives};
  }

  Gang::End wait() {
    while (is_needed() && Time::now() < deadline_) {
      const timespec look{0, 100'000'000};
      const int signal = ::sigtimedwait(&heard_, nullptr, &look);
      if (signal == kEndGang) break;
      if (signal > 0 && signal != SIGCHLD) pass_on(signal);
      int status = 0;
      for (pid_t pid; (pid = ::waitpid(-1, &status, WNOHANG | WUNTRACED | WCONTINUED)) > 0;) {
        if (!children_.contains(pid)) continue;
        children_[pid].frozen = WIFSTOPPED(status);
        if (WIFSTOPPED(status) || WIFCONTINUED(status)) continue;
        if (launches_) ::kill(-pid, SIGKILL);
        ended(children_.extract(pid).mapped(), status);
      }
    }
    return end_;
  }

 private:
  using Time = std::chrono::steady_clock;
  using State = GangPlace::State;
  static constexpr auto kLastWords = std::chrono::seconds(2), kShortLife = std::chrono::seconds(2);
  static constexpr int kShortLives = 3;

  struct Child {
    GangPlace place;
    Time::time_point started;
    int short_lives = 0;  // of those before it, in a row
    bool frozen = false;
  };

  // Nobody waits for a process that froze in a job which the others have finished.
  bool is_needed() const {
    return std::ranges::any_of(children_, [&](const auto& child) {
      if (!any_done_ || !child.second.frozen) return true;
      const State state = child.second.place.state();
      return state != State::in_job && state != State::joining;
    });
  }

  bool any_child(bool (*is)(const GangPlace&)) const {
    return std::ranges::any_of(children_, [&](const auto& c) { return is(c.second.place); });
  }
  static bool works(const GangPlace& place) { return place.state() == State::in_job; }
  static bool may_know(const GangPlace& place) {
    return place.restarts == 0 || works(place) || place.state() == State::on_its_own;
  }

  void tell_all(int signal) const {
    for (const auto& [pid, child] : children_) {
      if (!launches_ || ::kill(-pid, signal) != 0) ::kill(pid, signal);
    }
  }

  void pass_on(int signal) {
    const auto is = signal_times_.heard(Time::now());
    if (is == net::SignalTimes::Is::second) deadline_ = Time::now();
    if (is != net::SignalTimes::Is::first) return;
    if (end_.status == 0) end_ = {128 + signal, "interrupted"};
    tell_all(signal);
  }

  void ended(Child child, int status) {
    const int code = WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
    any_done_ = any_done_ || code == 0;
    const State state = child.place.state();
    // A copy that calls exit(0) in its work has not done it.
    if ((code == 0 && (launches_ || state == State::on_its_own)) || end_.status != 0) return;
    const std::string why = "node " + std::to_string(child.place.node) + " ended with " +
                            (WIFSIGNALED(status) ? "signal " + std::to_string(code - 128) + " (" +
                                                       ::strsignal(code - 128) + ")"
                                                 : "exit code " + std::to_string(code));
    const bool killed = code == 128 + SIGKILL || code == 128 + SIGTERM || state == State::dropped;
    const bool others_know = !launches_ || any_done_ || any_child(may_know);
    const int short_lives = Time::now() - child.started < kShortLife ? child.short_lives + 1 : 0;
    const bool gives_up = short_lives >= kShortLives;
    if (!killed || !others_know || state == State::on_its_own ||
        (gives_up && launches_ && !any_child(works))) {
      end_ = {std::max(code, 1), why};
      deadline_ = Time::now() + (launches_ ? kLastWords : Time::duration{});
      return;
    }
    if (launches_) {
      std::fprintf(stderr, "hemiola: %s; %s\n", why.c_str(),
                   gives_up ? "it keeps dying early and is not restarted" : "started again");
    }
    ++child.place.restarts;
    if (!gives_up) start(child.place, short_lives);
  }

  const bool launches_;
  const Gang::Body& body_;
  sigset_t heard_;
  net::SignalTimes signal_times_;
  std::map<pid_t, Child> children_;
  bool any_done_ = false;
  Gang::End end_;
  Time::time_point deadline_ = Time::time_point::max();
};

}  // namespace

std::optional<GangPlace> GangPlace::found_in(const Environment& environment) {
  if (!environment.contains("HEMIOLA_FOLDER")) return std::nullopt;
  const auto number = [&](const std::string& name) {
    uint32_t value = 0;
    if (environment.contains(name) && parse_all(environment.at(name), value)) return value;
    throw Error("started by `hemiola run`, but " + name + " is missing or not a number");
  };
  return GangPlace{environment.at("HEMIOLA_FOLDER"), number("RANK"), number("WORLD_SIZE"),
                   number("HEMIOLA_RESTARTS")};
}

NodePlace GangPlace::in_job(uint32_t job) const {
  NodePlace place{.self = NodeId{node}, .instance = uint64_t{restarts} * nodes + node + 1};
  if (nodes == 1) return place;
  place.secret = secret_of_user(folder);
  place.rendezvous = "unix:" + folder + "/job" + std::to_string(job);
  // Until there is a membership, the others know only the rendezvous.
  const bool hosts = node == 0 && !net::has_begun_in_folder(views(job));
  place.listen = hosts ? place.rendezvous : place.rendezvous + "-" + name_of(*this);
  return place;
}

std::string GangPlace::views(uint32_t job) const { return folder + "/views" + std::to_string(job); }

// In place, so that a kill never finds it empty.
void GangPlace::mark(State state) const {
  const std::string path = folder + "/state" + name_of(*this);
  const net::Fd file(::open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
  [[maybe_unused]] const auto written = ::write(file.get(), &state, 1);
}

GangPlace::State GangPlace::state() const {
  char state = 0;
  std::ifstream(folder + "/state" + name_of(*this)) >> state;
  return State{state};
}

Gang::End Gang::keep(uint32_t first, const Body& body) const try {
  GangKeeper keeper(first == 0, body);
  for (uint32_t node = first; node < nodes_; ++node) keeper.start(place(node));
  return keeper.wait();
} catch (const Error& error) {
  return {1, error.what()};
}

pid_t fork_child(const std::function<int()>& body) {
  sigset_t all, before;
  sigfillset(&all);
  ::pthread_sigmask(SIG_SETMASK, &all, &before);
  const pid_t parent = ::getpid(), child = ::fork();
  if (child == 0) {
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    ::_exit(::getppid() == parent ? [&]() noexcept { return body(); }() : 1);
  }
  const int error = errno;
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
  if (child < 0) throw Error("cannot start a node: " + net::system_text(error));
  return child;
}

int run_command(uint32_t nodes, const std::vector<std::string>& words) {
  // With torchrun's variables too. Our own commands then meet at the port after MASTER_PORT.
  const int port = net::Address::parse(net::Listener::open("tcp:127.0.0.1:0").address()).port - 1;
  const Gang::End end = Gang(nodes).keep(0, [&](const GangPlace& place) {
    const auto set = [](const char* name, auto n) { ::setenv(name, std::to_string(n).c_str(), 1); };
    for (const char* name : {"RANK", "LOCAL_RANK"}) set(name, place.node);
    for (const char* name : {"WORLD_SIZE", "LOCAL_WORLD_SIZE"}) set(name, nodes);
    set("MASTER_PORT", port);
    set("HEMIOLA_RESTARTS", place.restarts);
    ::setenv("MASTER_ADDR", "127.0.0.1", 1);
    ::setenv("HEMIOLA_FOLDER", place.folder.c_str(), 1);
    ::signal(SIGPIPE, SIG_DFL);
    ::dup2(::open("/dev/null", O_RDONLY | O_CLOEXEC), STDIN_FILENO);
    std::vector<char*> arguments;
    for (const std::string& word : words) arguments.push_back(const_cast<char*>(word.c_str()));
    arguments.push_back(nullptr);
    ::execvp(arguments[0], arguments.data());
    if (place.node == 0) {
      std::fprintf(stderr, "hemiola: cannot start %s: %s\n", arguments[0], std::strerror(errno));
    }
    return 127;
  });
  if (end.status != 0) std::fprintf(stderr, "hemiola: %s\n", end.why.c_str());
  return end.status;
}

Environment environment() {
  Environment all;
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const std::string text = *entry;
    const size_t at = text.find('=');
    if (at != std::string::npos) all[text.substr(0, at)] = text.substr(at + 1);
  }
  return all;
}

}  // namespace hemiola
