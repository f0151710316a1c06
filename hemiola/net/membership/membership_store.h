// The membership store, which decides between competing changes of a job's membership.
//
// The *membership* is the list of the job's nodes, and its *generation* is a number that grows with
// each change. When the node that leads the job fails or the network is partitioned, several nodes
// may each want to continue without the others. The store holds a single value, the membership, and
// changes it only by compare-and-swap on its generation. Exactly one of the competing proposals
// wins, and a node that cannot reach the store cannot form a membership. The store is needed only
// when nodes join, leave or fail; otherwise training continues without it.
//
// This file has the interface, and an implementation as a service on a Unix socket, which Hemiola's
// launcher (the process that starts the nodes) provides. external_store.h has the implementations
// that use etcd or a folder on a shared file system.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "hemiola/core/state_machine.h"

namespace hemiola::net {

// A node's connection to the store. It reports the event MembershipStored, which has the stored
// membership, when it connects, whenever the membership changes, and after a proposal, whether or
// not that has succeeded. It reports StoreLost when the store does not answer, and keeps trying to
// reconnect. With etcd or a folder, it also reports StoreLost if a stored membership that includes
// this process is deleted, or if the stored value lacks a valid signature, which is made with a
// secret that the job's nodes share.
class MembershipStore {
 public:
  virtual ~MembershipStore() = default;

  // Connects to the store. A separate thread then passes the events above to `notify`. Call this
  // once.
  virtual void start(std::function<void(Event)> notify) = 0;
  // Asks the store to replace the membership, provided that the stored one still has the generation
  // that the proposal names. Any thread may call this, and it does not block. A proposal is lost if
  // the store cannot be reached.
  virtual void propose(Outbox::Proposal proposal) = 0;
  // Every node calls this when it exits because the job has ended without an error. With etcd or a
  // folder, the call waits at most 2 seconds for the store. Only the job's leader, which exits
  // last, records there that the job is over (Membership::over). It also stores `finished`, which
  // is false if the job was stopped before it had done all its work. With the launcher's service,
  // the call does nothing.
  virtual void job_over(bool /*finished*/) {}
};

// Returns a connection to the launcher's service, which listens at the Unix socket `path`.
std::unique_ptr<MembershipStore> membership_service_at(const std::string& path);

// Runs the service until the process is ended. It keeps the membership in memory and in a file
// whose name is `path` followed by ".view", where a restarted service finds it. Throws Error if it
// cannot listen.
[[noreturn]] void serve_membership_store(const std::string& path);
std::string membership_file(const std::string& path);  // returns path + ".view"
// Returns the membership in that file, which is readable even while no service runs. If the file
// has none, it asks the service. Returns nullopt if there is none yet.
std::optional<Membership> membership_stored_at(const std::string& path);

}  // namespace hemiola::net
