// Where a node stands in its job, as its launcher tells it.
//
// Known launchers: Slurm's srun, Open MPI's mpirun, PMI (MPICH, Intel MPI), torchrun, Kubeflow,
// SkyPilot, and indexed jobs of Kubernetes (JobSet too). Pure: the environment comes in as a map.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

namespace hemiola {

using Environment = std::map<std::string, std::string>;

struct LaunchPlace {
  std::string launcher;  // for people
  uint32_t rank = 0;
  uint32_t size = 1;
  uint32_t local_rank = 0;  // among the nodes on this host
  std::string rendezvous;   // "tcp:host:port" of rank 0; empty when size is 1
  bool later = false;       // not one of the first `size` nodes: it joins a running job
};

// What the user has set. It adds what a launcher does not tell, and must not contradict it.
struct LaunchHints {
  std::optional<uint32_t> size;  // cluster.nodes
  std::string rendezvous;        // overrules the launcher's
  uint16_t port = 29400;         // if neither a launcher nor a job number gives one
  uint32_t most = 0;             // cluster.max_nodes: ranks below it may come later
};

// What the launcher tells, or nothing if no launcher is recognised. Throws Error, one sentence,
// if pieces are missing, malformed or contradict each other.
std::optional<LaunchPlace> find_place(const Environment& environment, const LaunchHints& hints);

// The first host of a Slurm node list: "n[3-5,9],m1" → "n3". Throws Error.
std::string first_host(const std::string& node_list);

}  // namespace hemiola
