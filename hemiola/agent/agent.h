// The *agent* of a machine: it runs the processes that the launcher orders, and is their membership
// store, their gateway and their uploader. It is single-threaded.
//
// Without the launcher the nodes continue as far as they can. After cluster.patience_s they are
// told to save and stop. A signal makes the machine leave the job, and a second one kills its
// nodes.
#pragma once

#include <string>
#include <vector>

#include "hemiola/net/socket.h"

namespace hemiola::fleet {

// Names the socket at which a node may ask to "deliver", "follow" or "withdraw" a path
// (workspace.h), or for a link. A request ends when the node stops sending.
inline constexpr const char* kAgentVariable = "HEMIOLA_AGENT";

struct AgentOptions {
  std::string token, name;
  std::string launcher;  // its address; empty if it comes through bridges
  std::vector<std::string> command;
  bool is_built_in = false;
  uint32_t slots = 1;
  // Of the gateway, as peers reach it. Without a host, it is the one that reaches the launcher.
  net::Address address;
  bool is_announced = false;
};

// Returns the exit code. Throws Error. REQUIRES: this process has no other thread.
int run_agent(const AgentOptions& options, net::Listener gateway, net::Listener bridges);

}  // namespace hemiola::fleet
