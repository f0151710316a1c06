// The server for membership_service_at(). It only carries messages: its caller decides on the
// proposals, or forwards them to the supervisor.
#pragma once

#include <poll.h>

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "hemiola/control/membership_frames.h"
#include "hemiola/core/state_machine.h"
#include "hemiola/net/socket.h"

namespace hemiola::net {

inline bool may_replace(const Outbox::Proposal& proposal, const Membership& stored) {
  return proposal.after == stored.generation && proposal.membership.generation > proposal.after;
}

class MembershipServer {
 public:
  // `client` is the file descriptor of the proposer, which can be passed to refuse().
  using OnProposal = std::function<void(const Outbox::Proposal&, int client)>;

  // Listens at `path`, and sends each new client the current membership. Throws Error.
  MembershipServer(const std::string& path, Membership membership);

  const Membership& membership() const { return membership_; }

  // Appends the descriptors that are readable when serve() has something to do.
  void add_descriptors(std::vector<pollfd>& fds) const;
  // Accepts new clients and reads their proposals. Does not block.
  void serve(const OnProposal& on_proposal);

  // Makes `membership` the current one, and sends it to all clients.
  void publish(const Membership& membership);
  // Answers a client's proposal with the unchanged membership.
  void refuse(int client) const;

 private:
  struct Client {
    Fd fd;
    MembershipFrameReader reader;
  };

  Fd listener_;
  Membership membership_;
  std::map<int, Client> clients_;  // by descriptor
};

}  // namespace hemiola::net
