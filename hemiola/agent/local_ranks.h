// Gives the nodes of an agent their LOCAL_RANK, by which programs choose a GPU.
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
  LocalRanks(const std::string& file, const std::string& run_id, const Environment& environment);

  // The rank for Slot::local_rank. It is this agent's until it ends.
  uint32_t of_slot(uint32_t slot);

 private:
  const net::Fd file_;
  const uint64_t first_byte_;
  std::vector<uint32_t> ranks_;
};

}  // namespace hemiola::fleet
