#include "hemiola/launcher/hosts.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>

#include <filesystem>
#include <sstream>

#include "hemiola/agent/agent.h"
#include "hemiola/agent/node_process.h"
#include "hemiola/control/output.h"
#include "hemiola/control/supervisor_link.h"
#include "hemiola/control/this_process.h"
#include "hemiola/control/user_command.h"
#include "hemiola/net/hmac.h"
#include "hemiola/unstable/core/text/failure_text.h"
#include "hemiola/unstable/io/file_store.h"

namespace hemiola::fleet {
namespace {

constexpr uint32_t kTriesOfHost = 3;

std::vector<std::string> local_command(const LaunchOptions& options) {
  std::vector<std::string> words = {options.program, "join", "-", "--"};
  words.insert(words.end(), options.command.begin(), options.command.end());
  return words;
}

// A host that lacks our working directory or our `hemiola` uses its home and its PATH.
std::vector<std::string> ssh_command(const LaunchOptions& options, const std::string& host) {
  std::vector<std::string> words;
  std::istringstream ssh(options.ssh);
  for (std::string word; ssh >> word;) words.push_back(word);
  words.push_back(host);
  words.push_back(
      fmt::format(R"(exec sh -c 'cd "$0" 2>/dev/null; p=$1; shift; [ -x "$p" ] || p=hemiola; )"
                  R"(exec "$p" join - --yes -- "$@"' {} {})",
                  shell_words({std::filesystem::current_path(), options.program}),
                  options.shares_folder ? "" : shell_words(options.command)));
  return words;
}

std::optional<net::SocketAddress> resolve_host(const std::string& name) try {
  return net::resolve({.host = name.substr(name.rfind('@') + 1)}).front();
} catch (const Error&) {
  return std::nullopt;
}

}  // namespace

Hosts::Hosts(const LaunchOptions& options, uint32_t nodes, const std::string& token,
             const std::string& run_id, const std::string& own_host)
    : options_(options) {
  const bool is_local = options.hosts.empty();
  const std::vector<std::string> names = is_local ? std::vector{host_name()} : options.hosts;
  for (uint32_t node = 0; node < nodes; ++node) {
    const std::string& name = names[node % names.size()];
    if (host_at(name) == size())
      hosts_.push_back({{.token = token,
                         .name = name,
                         .is_launchers = is_local,
                         .gpus_per_node = options.gpus_per_node,
                         .micro_batches_at_once = options.micro_batches_at_once}});
    ++hosts_[host_at(name)].setup.slots;
  }
  if (options.is_local()) return;
  bool are_loopback = true;
  for (Host& host : hosts_) {
    const auto address = resolve_host(is_local ? own_host : host.setup.name);
    if (address) host.ip = net::Address::parse(address->text()).host;
    are_loopback = are_loopback && address && address->is_local();
  }
  for (Host& host : hosts_) {
    HostSetup& setup = host.setup;
    const auto key =
        net::hmac_sha256(net::bytes_of_text(token), net::bytes_of_text(run_id + setup.name));
    setup.key = fmt::format("{:02x}", fmt::join(std::span(key).first(8), ""));
    setup.listen =
        net::Address{.host = is_local || are_loopback ? host.ip : "0.0.0.0", .port = options.port}
            .text();
    if (options.task) continue;
    host.command = is_local ? local_command(options) : ssh_command(options, setup.name);
  }
}

Hosts::~Hosts() {
  for (Host& host : hosts_) stop(host);
}

// The child inherits the blocked signals, so that Ctrl-C does not end it.
void Hosts::start(Host& host) const {
  auto [own, other] = net::socket_pair();
  if (!host.command.empty()) {
    const Bytes setup = encode_message(host.setup);
    const auto size = static_cast<uint32_t>(setup.size());
    send_on_control(own.get(), &size, sizeof size);
    send_on_control(own.get(), setup.data(), size);
  }
  host.connection = std::move(own);
  host.pid = ::fork();
  if (host.pid < 0)
    throw Error("cannot start an agent: " + errno_text(errno) + "; raise `ulimit -u`");
  if (host.pid != 0) return;
  if (host.command.empty()) become_agent(host.setup, std::move(other));
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  ::fcntl(other.get(), F_SETFL, 0);
  ::dup2(other.get(), STDIN_FILENO);
  ::dup2(other.get(), STDOUT_FILENO);
  ::fcntl(errors_.second.get(), F_SETFL, 0);
  ::dup2(errors_.second.get(), STDERR_FILENO);
  exec_words(host.command);
  print_notice(fmt::format("cannot start {}: {}", host.command[0], errno_text(errno)));
  ::_exit(kFailedStatus);
}

// It never returns into the launcher's code, whose objects own files and folders.
void Hosts::become_agent(const HostSetup& setup, net::Fd parent) const try {
  ::prctl(PR_SET_NAME, "hemiola-agent");
  for (const std::string& name : names_in("/proc/self/fd")) {
    const int fd = std::stoi(name);
    if (fd != parent.get() && ::fcntl(fd, F_GETFD) == FD_CLOEXEC) ::close(fd);
  }
  send_on_control(parent.get(), kBridgeGreeting.data(), kBridgeGreeting.size());
  const bool listens = !setup.listen.empty();
  const AgentOptions agent{.token = setup.token,
                           .name = setup.name,
                           .program = options_.program,
                           .command = node_command_of(options_),
                           .lacks_command = options_.command.empty(),
                           .slots = setup.slots,
                           .gpus_per_node = setup.gpus_per_node,
                           .micro_batches_at_once = setup.micro_batches_at_once,
                           .is_launchers = setup.is_launchers,
                           .address = listens ? net::Address::parse(setup.listen) : net::Address()};
  ::_exit(run_child_agent(agent,
                          listens ? net::Listener::open(setup.listen) : net::Listener::none(),
                          std::move(parent)));
} catch (const std::exception& error) {
  print_notice(exception_text(error));
  ::_exit(kFailedStatus);
}

void Hosts::stop(Host& host) {
  host.connection.reset();
  if (const pid_t pid = std::exchange(host.pid, 0); pid > 0) {
    ::kill(pid, SIGKILL);
    ::waitpid(pid, nullptr, 0);
  }
}

void Hosts::watch(std::vector<pollfd>& fds) const {
  fds.push_back({errors_.first.get(), POLLIN, 0});
  for (const Host& host : hosts_) fds.push_back({host.connection.get(), POLLIN, 0});
}

void Hosts::serve(net::Connector& connector, Instant now) {
  for (Host& host : hosts_) {
    if (host.is_wanted && host.pid == 0 && now >= host.next_try) {
      if (!host.silent_since) host.silent_since = now;
      start(host);
    }
    while (host.connection) {
      char byte = 0;
      const ssize_t got = ::recv(host.connection.get(), &byte, 1, 0);
      if (got < 0 && errno == EAGAIN) break;
      if (got <= 0) on_detached(host_at(host.setup.name), now);
      host.line += byte;
      if (host.line.ends_with(kBridgeGreeting)) {
        connector.accept(std::move(host.connection), host.setup.name, now);
        const Duration silence = now - std::exchange(host.silent_since, std::nullopt).value_or(now);
        if (!std::exchange(host.has_answered, true))
          slowest_answer_ = std::max(slowest_answer_, silence);
      }
      if (byte == '\n') host.line.clear();
    }
  }
  char text[16 << 10];
  if (const ssize_t got = ::recv(errors_.first.get(), text, sizeof text, 0); got > 0)
    print_safely(STDERR_FILENO, {text, static_cast<size_t>(got)});
}

size_t Hosts::host_at(const std::string& address) const {
  return std::ranges::find(hosts_, address, [](const Host& host) { return host.setup.name; }) -
         hosts_.begin();
}

void Hosts::on_attached(size_t host) {
  hosts_[host].is_attached = true;
  hosts_[host].failures = 0;
}

void Hosts::on_detached(size_t index, Instant now) {
  Host& host = hosts_[index];
  stop(host);
  host.is_attached = false;
  host.next_try = now + milliseconds(125 << std::min(host.failures++, 6u));
}

// ssh takes minutes to give up on a silent address.
bool Hosts::is_unreachable(const Host& host, Duration patience, Instant now) const {
  return host.failures >= kTriesOfHost ||
         (!options_.hosts.empty() && host.silent_since && now - *host.silent_since >= patience);
}

bool Hosts::is_connecting(Duration patience, Instant now) const {
  return std::ranges::any_of(hosts_, [&](const Host& host) {
    return host.is_wanted && !host.is_attached && !is_unreachable(host, patience, now);
  });
}

std::vector<std::string> Hosts::unreachable(Duration patience, Instant now) const {
  std::vector<std::string> names;
  for (const Host& host : hosts_) {
    if (is_unreachable(host, patience, now)) names.push_back(host.setup.name);
  }
  return names;
}

}  // namespace hemiola::fleet
