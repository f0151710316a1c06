// What a process must know to become a node of a job: its number, where it listens, how it finds
// the other nodes, and the secret with which it proves that it belongs to the job. Hemiola's own
// launcher, the supervisor, computes this for the processes that it starts. Under an external
// launcher such as Slurm, each process derives it from its rank and the address of node 0. The code
// for these two cases is in places.h and external.h.
//
// The *membership* is the list of the job's current nodes, and the membership store is the service
// that holds it.
#pragma once

#include <cstdint>
#include <string>

#include "hemiola/config/engine_config.h"
#include "hemiola/core/types.h"
#include "hemiola/net/membership/external_store.h"

namespace hemiola {

struct NodePlace {
  NodeId self;
  std::string listen;        // "unix:/path" or "tcp:host:port"; empty: it is the only node
  std::string host;          // the name under which others reach it; empty: as in `listen`
  std::string rendezvous;    // the address of node 0, through which the nodes find each other
  std::string secret;        // known only to the nodes of this job
  std::string store_socket;  // socket of the supervisor's membership store; empty: there is none
  bool joins_later = false;  // it is a replacement, or was added to a running job
  // Whether this process was started before the job began, as far as its launcher knows. That may
  // also be true of a replacement. Such a process cannot get the model and the training progress
  // from the other nodes.
  bool precedes_job = false;
  uint64_t instance = 0;  // distinguishes successive processes of one node; 0: not assigned
};

// The instance id under which this process appears in the membership: the assigned one, or else one
// that is generated once per process.
uint64_t instance_of(const NodePlace& place);

// Returns where an external membership store keeps the membership of this node's job. Such a store
// is etcd, or a folder on a file system that all nodes share.
net::ExternalStorePlace external_store_place(const EngineConfig& config, const NodePlace& place);

}  // namespace hemiola
