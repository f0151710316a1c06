// One real node of a job: joins it, reads the data meanwhile, runs the machines and workers, and
// writes the result.
#pragma once

#include <string>

#include "hemiola/config/flags.h"
#include "hemiola/core/check.h"
#include "hemiola/core/exit_status.h"
#include "hemiola/core/state_machine.h"
#include "hemiola/net/leave_requests.h"
#include "hemiola/report/progress.h"
#include "hemiola/train/worker.h"
#include "job/job.h"

namespace hemiola {

// This process's place in the job.
struct NodePlace {
  NodeId self;
  std::string listen;        // "unix:/path" or "tcp:host:port"; empty: it is the only node
  std::string host;          // other nodes use this host name if `listen` has none
  std::string rendezvous;    // node 0 listens there
  std::string secret;        // known to the nodes of this job only
  std::string views;         // the launcher's membership store; empty: etcd, or the leader
  bool comes_later = false;  // it joins a job that has begun
  uint64_t instance = 0;     // tells this process from others in the membership; 0: it draws one
};

// The job says how many nodes there are. `requests` ask this node to leave while it runs. Returns
// how the job ended; throws Error for errors before the node has joined.
JobOver run_node(const Job& job, const Flags& flags, const NodePlace& place, Progress& progress,
                 net::LeaveRequests* requests = nullptr);

// Combines what the cluster machine has reported with what this node knows of the run's results.
// Once these are on disk, no later failure makes the run fail, and they decide whether it finished.
JobOver outcome_of(JobOver over, Concluded concluded);

// An error before the node has joined that ends it with kAgainStatus.
class TryAgain : public Error {
  using Error::Error;
};

// For a run that the node of --throw, if any, has finished without an exception.
void warn_of_unreached_throw(const Flags& flags, Progress& progress);

// The settings that must be equal on all nodes, as lines "key = value".
std::string agreement_text(const Job& job);

}  // namespace hemiola
