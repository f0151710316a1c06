// A node's connection to the membership store, which decides between competing proposals by
// compare-and-swap on the generation. The store is the launcher, and the node's agent speaks for
// it. Training needs it only when nodes join, leave or fail.
#pragma once

#include <atomic>
#include <functional>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "hemiola/core/state_machine.h"
#include "hemiola/net/socket.h"

namespace hemiola {

// It reports MembershipStored on connecting and on every change. It reports StoreLost when the
// store does not answer, and keeps retrying.
class MembershipStore {
 public:
  explicit MembershipStore(const std::string& socket);
  ~MembershipStore();

  // Call it once. `notify` is called in a separate thread.
  void start(std::function<void(Event)> notify);
  // Thread-safe, and does not block. The proposal is lost if the store cannot be reached.
  void propose(Outbox::Proposal proposal);
  // Thread-safe. As of the latest MembershipStored.
  uint32_t restored_routes() const { return restored_routes_; }

 private:
  void run();
  void exchange_frames(int socket);
  void kick() const;
  void clear_wake_ups() const;
  std::vector<Outbox::Proposal> take_proposals();

  const net::SocketAddress address_;
  const net::Fd wake_;
  std::function<void(Event)> notify_;
  std::thread thread_;
  std::atomic<bool> ended_{false};
  std::atomic<uint32_t> restored_routes_{0};
  std::mutex mutex_;
  std::vector<Outbox::Proposal> proposals_;
};

}  // namespace hemiola
