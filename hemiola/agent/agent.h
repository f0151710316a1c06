// The *agent* of a machine: it runs the processes that the launcher orders, and is their membership
// store, their gateway and their uploader. It is single-threaded.
//
// Without the launcher the nodes continue as far as they can (agent_policy.h). A signal makes the
// machine leave the job, and a second one kills its nodes.
#pragma once

#include <string>
#include <vector>

#include "hemiola/cluster/options.h"
#include "hemiola/net/socket.h"
#include "hemiola/unstable/launch.h"

namespace hemiola::fleet {

struct AgentOptions {
  std::string token, name;
  std::string launcher;  // its address; empty if it comes through bridges, or is the parent
  std::string program;   // see LaunchOptions
  std::vector<std::string> command;
  bool lacks_command = false;  // so the job is a built-in model, or the launcher shares its command
  bool asks = false;           // on standard input, before it accepts a shared command
  uint32_t slots = 1;
  uint32_t gpus_per_node = 0;                        // see LaunchOptions
  std::vector<uint32_t> micro_batches_at_once = {};  // likewise
  bool is_launchers = false;                         // see HostSetup
  // Of the gateway, as peers reach it. Without a host, it is the one that reaches the launcher.
  net::Address address;
  bool is_announced = false;
  // If not, it exits when it has had no launcher for `patience`, or later for the job's.
  bool keeps_dialling = false;
  Duration patience = ClusterOptions().patience;
  // Set in a scheduler's task, which shares the launcher's log and exit code.
  std::optional<std::string> scheduler_job;
};

inline bool names_loopback(const std::string& host) {
  return host == "localhost" || host.starts_with("127.");
}

// These return the exit code, and throw Error. REQUIRES: this process has no other thread.
int run_agent(const AgentOptions& options, net::Listener gateway, net::Listener bridges);
// Opens the gateway, at `port` unless that is 0, and dials `launcher`.
int run_dialling_agent(AgentOptions options, const net::Address& launcher, uint16_t port);
// In a child of the launcher. It leaves signals to its parent and ends with it, and its nodes
// write directly to the launcher's output.
int run_child_agent(const AgentOptions& options, net::Listener gateway, net::Fd parent);

}  // namespace hemiola::fleet
