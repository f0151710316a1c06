// The agent's end of its nodes' connections to the membership store (control/membership_store.h).
// It only carries messages, because the launcher decides on the proposals.
#pragma once

#include <poll.h>

#include <functional>
#include <list>
#include <string>
#include <vector>

#include "hemiola/control/membership_frames.h"
#include "hemiola/net/socket.h"

namespace hemiola::fleet {

class MembershipServer {
 public:
  // Throws Error.
  explicit MembershipServer(const std::string& path)
      : listener_(net::Listener::open("unix:" + path)) {}

  void watch(std::vector<pollfd>& fds) const;
  // Sends new clients the membership, and reads proposals. Does not block.
  void serve(const std::function<void(MembershipFrame)>& on_proposal);
  // Sends it to all clients, unless they have this generation already.
  void publish(const Membership& membership);
  // A new count goes to all clients, with the membership.
  void set_restored_routes(uint32_t count);

 private:
  struct Client {
    net::Fd fd;
    MembershipFrameReader reader = {};
  };

  bool send_to(const Client& client) const;

  net::Listener listener_;
  Membership membership_;
  uint32_t restored_routes_ = 0;
  std::list<Client> clients_;
};

}  // namespace hemiola::fleet
