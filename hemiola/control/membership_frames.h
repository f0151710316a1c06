// The messages between a node and the membership store at its agent. A frame is a generation and a
// membership, preceded by their length in bytes. In a node's proposal the generation is the one to
// replace, and in the store's report it is the membership's own.
#pragma once

#include <functional>
#include <string>

#include "hemiola/core/state_machine.h"

namespace hemiola {

using MembershipFrame = Outbox::Proposal;

// Returns false if the other end has closed.
bool send_membership_frame(int fd, const MembershipFrame& frame);

class MembershipFrameReader {
 public:
  // Does not block. Returns false if the other end has closed or has sent an invalid frame.
  bool read_from(int fd, const std::function<void(MembershipFrame)>& take);

 private:
  bool take_all(const std::function<void(MembershipFrame)>& take);

  std::string bytes_;
};

}  // namespace hemiola
