// The membership store decides between competing proposals by compare-and-swap on the generation. A
// node that cannot reach it cannot form a membership, but training needs it only when nodes join,
// leave or fail. This file has the interface, and the supervisor's service on a Unix socket.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "hemiola/core/state_machine.h"

namespace hemiola::net {

// A node's connection to the store. It reports MembershipStored on connecting, on every change, and
// after every proposal. It reports StoreLost when the store does not answer, and keeps retrying. An
// external store also does so if the value is forged, or this process's membership is deleted.
class MembershipStore {
 public:
  virtual ~MembershipStore() = default;

  // Call it once. `notify` is called in a separate thread.
  virtual void start(std::function<void(Event)> notify) = 0;
  // Thread-safe, and does not block. The proposal is lost if the store cannot be reached.
  virtual void propose(Outbox::Proposal proposal) = 0;
  // Every node calls this when the job has ended without an error; `finished` is false if it was
  // stopped early. In an external store the leader records that, and the call waits up to 2 s.
  virtual void job_over(bool /*finished*/) {}
};

std::unique_ptr<MembershipStore> membership_service_at(const std::string& path);

// Runs the service, which keeps the membership in membership_file(path) so that it can be
// restarted. Throws Error if it cannot listen.
[[noreturn]] void serve_membership_store(const std::string& path);
std::string membership_file(const std::string& path);
// Reads that file, or else asks the service. Returns nullopt if there is no membership yet.
std::optional<Membership> membership_stored_at(const std::string& path);

}  // namespace hemiola::net
