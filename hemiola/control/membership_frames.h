// The messages between a node and the membership store at its agent. A frame is preceded by its
// length in bytes.
#pragma once

#include <functional>
#include <string>

#include "hemiola/core/state_machine.h"

namespace hemiola {

struct MembershipFrame {
  Generation after;  // in a node's proposal: the one to replace
  Membership membership;
  uint32_t restored_routes = 0;  // in the agent's report; see Gateway::restored_routes()
};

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
