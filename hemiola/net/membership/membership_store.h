// The membership store outside of the nodes, for nodes and for the launcher.
//
// It holds one value, the view, and changes it only by compare-and-swap on the epoch: of two nodes
// that both want to replace the view one wins, and a node that cannot reach the store cannot make
// one. It is needed only when nodes come or go; the job goes on without it otherwise.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "hemiola/core/state_machine.h"

namespace hemiola::net {

// A node's connection to the store. It reports MembershipStored whenever the view has changed, once
// for each proposal, and whenever the connection is made; and StoreLost when the store does not
// answer. It tries again for as long as it lives.
class MembershipStore {
 public:
  virtual ~MembershipStore() = default;

  // The store's own thread calls `tell`. Call it once.
  virtual void start(std::function<void(Event)> tell) = 0;
  // From any thread; does not block. A proposal is lost if the store cannot be reached.
  virtual void propose(Outbox::Proposal proposal) = 0;
  // Every node calls this when it leaves because the job is over. The leader leaves last, and then
  // the store's view says that the job is over (View::over), and whether it was `finished`. Blocks
  // for a moment at most.
  virtual void job_over(NodeId /*self*/, bool /*finished*/) {}
};

// The launcher's service, which listens at the Unix socket `path`.
std::unique_ptr<MembershipStore> membership_service_at(const std::string& path);

// The service itself. Keeps the view in memory and in the file `path`.view, where a restarted
// service finds it. Serves until this process is ended. Throws Error if it cannot listen.
[[noreturn]] void serve_membership_store(const std::string& path);
std::string membership_file(const std::string& path);
// The view in that file, also while no service runs; else the service's. Nothing: no view yet.
std::optional<Membership> membership_stored_at(const std::string& path);

}  // namespace hemiola::net
