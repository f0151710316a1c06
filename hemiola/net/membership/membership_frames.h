// The messages (*frames*) between a node and the service that stores the *membership*, which is the
// list of the job's current nodes (membership_store.h). They are used when Hemiola's own launcher,
// the process that starts the nodes, provides that service on a Unix socket. Each version of the
// membership has a number, its *generation*.
//
// In both directions a frame consists of a generation and a membership, preceded by their total
// length in bytes. A node sends a frame to propose a new membership, and the generation is then
// that of the membership to replace. The service sends a frame to report the stored membership,
// with that membership's own generation.
#pragma once

#include <functional>
#include <string>

#include "hemiola/core/state_machine.h"

namespace hemiola::net {

// Has the fields `after`, which is the frame's generation, and `membership`.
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
  // Passes the complete frames in `bytes_` to `take`. Returns false if one is invalid.
  bool take_all(const std::function<void(MembershipFrame)>& take);

  std::string bytes_;  // received, but not yet passed on as frames
};

}  // namespace hemiola::net
