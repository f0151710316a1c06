// The messages on the Unix socket between a node and the service that stores the membership
// (membership_store.h) when Hemiola's own launcher has started the nodes. A *membership* is the
// list of the job's nodes, and its *generation* is its number.
//
// In both directions a frame consists of a length, a generation and a membership. In a node's
// proposal of a new membership, the generation is that of the membership to replace; otherwise it
// is the membership's own.
#pragma once

#include <functional>
#include <string>

#include "hemiola/core/state_machine.h"

namespace hemiola::net {

using MembershipFrame = Outbox::Proposal;

// Returns false if the other end has closed.
bool send_membership_frame(int fd, const MembershipFrame& frame);

// Splits a stream of bytes into frames.
class MembershipFrameReader {
 public:
  // Calls `take` for each frame that is complete. Does not block. Returns false if the other end
  // has closed or has sent an invalid frame.
  bool read_from(int fd, const std::function<void(MembershipFrame)>& take);

 private:
  bool take_all(const std::function<void(MembershipFrame)>& take);

  std::string bytes_;
};

}  // namespace hemiola::net
