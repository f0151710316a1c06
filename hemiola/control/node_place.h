// What a process must know to join a job. It comes from the supervisor (machines.h), or is derived
// from the variables of an external launcher (external.h).
#pragma once

#include <cstdint>
#include <string>

#include "hemiola/config/engine_config.h"
#include "hemiola/core/types.h"
#include "hemiola/net/membership/external_store.h"

namespace hemiola {

struct NodePlace {
  NodeId self;
  std::string listen;      // "unix:/path" or "tcp:host:port"; empty: it is the only node
  std::string host;        // the name under which others reach it; empty: as in `listen`
  std::string rendezvous;  // the address of node 0
  std::string secret;
  std::string agent;         // the address of the agent that opens its links; empty: there is none
  std::string store_socket;  // socket of the supervisor's membership store; empty: there is none
  bool joins_later = false;  // it is a replacement, or was added to a running job
  // The process was started before the job began, as far as its launcher knows, so it cannot get
  // the job's state from other nodes. This may also be true of a replacement.
  bool precedes_job = false;
  uint64_t instance = 0;  // distinguishes successive processes of one node; 0: not assigned
};

// Returns the assigned instance id, or else one that is generated once per process.
uint64_t instance_of(const NodePlace& place);

net::ExternalStorePlace external_store_place(const EngineConfig& config, const NodePlace& place);

}  // namespace hemiola
