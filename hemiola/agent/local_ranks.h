// Gives the nodes of an agent their local ranks, which decide their GPUs.
//
// A machine may have several agents of one run, as under torchrun. Those that see the same GPUs
// take different numbers, by locking bytes of a file that their user's agents share.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "hemiola/net/socket.h"
#include "hemiola/unstable/launch.h"

namespace hemiola::fleet {

class LocalRanks {
 public:
  // Takes the ranks of the first `slots` slots.
  LocalRanks(const std::string& file, const std::string& run_id, const Environment& environment,
             uint32_t slots = 0);

  // The rank for Slot::local_rank. It is this agent's until it ends.
  uint32_t of_slot(uint32_t slot);
  // Whether another agent has a rank.
  bool are_shared() const;

 private:
  const net::Fd file_;
  const uint64_t first_byte_;
  std::vector<uint32_t> ranks_;
};

}  // namespace hemiola::fleet
