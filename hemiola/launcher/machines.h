// Where the supervisor runs its processes: on this machine (local_machine.h), or on a fleet
// (launcher/fleet.h). Its calls for one attempt are begin(), those for processes, and end().
#pragma once

#include <poll.h>

#include <optional>
#include <vector>

#include "hemiola/control/node_process.h"
#include "hemiola/core/membership.h"
#include "hemiola/launcher/job_policy.h"

namespace hemiola {

class Machines {
 public:
  virtual ~Machines() = default;

  // Works until something has happened, one of `fds` is ready, or kCheckInterval has passed.
  virtual void wait(std::vector<pollfd> fds) = 0;
  // For what no descriptor announces, such as a suspended process.
  static constexpr int kCheckIntervalMs = 100;

  // Whether an attempt can begin. Throws Error if waiting will not help.
  virtual bool is_ready() { return true; }
  // Returns the number of nodes with which the attempt starts. If it takes over the attempt of a
  // killed launcher, their processes() exist already.
  virtual uint32_t begin(const Flags& flags) = 0;

  // `place` has its number and the two flags about the job. Throws Error.
  virtual void start(const NodePlace& place, uint32_t restarts) = 0;
  // At most one per node. One that has ended is listed until forget().
  virtual std::vector<ProcessState> processes() const = 0;
  virtual void forget(uint32_t node) = 0;
  // These are as in NodeProcess, but may take effect later. REQUIRES: the node has a process.
  virtual void request(uint32_t node, NodeProcess::Request request) = 0;
  virtual void interrupt(uint32_t node, int signal) = 0;
  virtual void kill(uint32_t node) = 0;

  // The generation is 0 if the nodes have stored none yet. Returns nothing if the job does not
  // survive failures, or if its external store cannot be read.
  virtual std::optional<Membership> membership() const = 0;

  // The user has taken this node out of the job, so its machine gets no other in its place.
  virtual void retire(uint32_t /*node*/) {}
  // The nodes of the machines that have come and gone since the last call.
  virtual std::vector<uint32_t> take_added_nodes() { return {}; }
  virtual std::vector<uint32_t> take_removed_nodes() { return {}; }

  // Whether results are still on their way into the run's folder.
  virtual bool is_collecting() { return false; }
  // Corrects the result for what has happened to whole machines.
  virtual void end(JobPolicy::Result&) {}
  virtual void close(int /*exit_code*/) {}
};

}  // namespace hemiola
