// What a process must know to join a job. The launcher and the agent fill it in. The defaults
// describe a node that is alone.
#pragma once

#include <cstdint>
#include <string>
#include <tuple>

#include "hemiola/core/types.h"

namespace hemiola {

struct NodePlace {
  NodeId self;
  std::string address = "none";     // in the membership; only agents can resolve it
  std::string rendezvous = "none";  // the address of node 0
  std::string secret = {};
  // Unix sockets: its own, the one at which its agent opens links, and that of the store.
  std::string listen = {}, agent = {}, store_socket = {};
  bool on_one_machine = false;  // the job's nodes all have this agent
  bool is_launchers = false;    // its agent is the launcher's own
  bool joins_later = false;     // it is not among the processes that the attempt began with
  // The process was started before the job began, as far as its launcher knows, so it cannot get
  // the job's state from other nodes. This may also be true of a replacement.
  bool precedes_job = true;
  uint64_t instance = 1;  // distinguishes successive processes of one node
  // Once the launcher has refused a node, the agent keeps Orders with only their `refusals` here.
  std::string refusals_file = {};

  auto fields() {
    return std::tie(self, address, rendezvous, secret, listen, agent, store_socket, on_one_machine,
                    is_launchers, joins_later, precedes_job, instance, refusals_file);
  }
};

}  // namespace hemiola
