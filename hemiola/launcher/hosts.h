// The machines whose agents the launcher starts itself: those of --hosts, or its own.
//
//   launcher -- ssh -- bridge -- Unix socket -- agent
//
// The channel passes through ssh, because the hosts may be unable to connect to the launcher. The
// *bridge*, `hemiola join -`, reads a HostSetup, starts the agent unless it is running, and copies
// bytes. So the agent outlives both ssh and the launcher.
//
// In a local job or under a scheduler nothing may outlive the launcher, so it forks its agent.
#pragma once

#include <poll.h>
#include <sys/types.h>

#include "hemiola/control/messages.h"
#include "hemiola/net/connector.h"
#include "hemiola/unstable/launch.h"

namespace hemiola::fleet {

class Hosts {
 public:
  // Divides `nodes` among the hosts. `own_host` is the address at which the launcher listens.
  Hosts(const LaunchOptions& options, uint32_t nodes, const std::string& token,
        const std::string& run_id, const std::string& own_host);
  ~Hosts();
  Hosts(const Hosts&) = delete;
  Hosts& operator=(const Hosts&) = delete;

  void watch(std::vector<pollfd>& fds) const;
  // Keeps a bridge or an agent running for each host, and gives their connections to `connector`.
  // Throws Error.
  void serve(net::Connector& connector, Instant now);

  // The host from which a connection with this address comes, or size().
  size_t host_at(const std::string& address) const;
  size_t size() const { return hosts_.size(); }
  // What its name resolves to here; empty for an alias of ssh.
  const std::string& ip_of(size_t host) const { return hosts_[host].ip; }
  bool is_child(size_t host) const { return host < size() && hosts_[host].command.empty(); }
  bool is_own(size_t host) const { return host < size() && hosts_[host].setup.is_launchers; }
  void on_attached(size_t host);
  void on_detached(size_t host, Instant now);
  // Its agent was refused or is to leave, so it gets no other.
  void give_up(size_t host) { hosts_[host].is_wanted = false; }

  // A host is unreachable if it has failed repeatedly, or has not answered for `patience`.
  std::vector<std::string> unreachable(Duration patience, Instant now) const;
  // Whether some host is neither that nor attached.
  bool is_connecting(Duration patience, Instant now) const;
  // The longest that a host has needed for its first answer.
  Duration slowest_answer() const { return slowest_answer_; }

 private:
  struct Host {
    HostSetup setup;
    std::vector<std::string> command;  // empty if the agent is forked
    std::string ip;
    pid_t pid = 0;       // of ssh, the bridge or the forked agent
    net::Fd connection;  // until the greeting has arrived
    std::string line;
    bool is_attached = false, is_wanted = true;
    uint32_t failures = 0;  // in a row
    Instant next_try;
    std::optional<Instant> silent_since = {};  // unless the current connection has had a greeting
    bool has_answered = false;                 // ever
  };

  bool is_unreachable(const Host& host, Duration patience, Instant now) const;
  void start(Host& host) const;
  [[noreturn]] void become_agent(const HostSetup& setup, net::Fd parent) const;
  static void stop(Host& host);

  const LaunchOptions& options_;
  std::vector<Host> hosts_;
  Duration slowest_answer_;
  // The reader and the writer of ssh's standard error, which carries that of the hosts.
  const std::pair<net::Fd, net::Fd> errors_ = net::socket_pair();
};

}  // namespace hemiola::fleet
