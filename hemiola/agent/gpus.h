// Shows each node of a machine only its own GPUs, so that a script which takes "cuda", or all that
// it sees, is right as it is.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <string>

namespace hemiola::fleet {

// The value of CUDA_VISIBLE_DEVICES for the node with this local rank. `allowed` is such a value
// for all nodes, or empty, and has `usable` valid entries. Nodes share GPUs in turn if there are
// too few.
std::string gpus_of_rank(uint32_t rank, uint32_t per_node, uint32_t usable,
                         const std::string& allowed);

struct GpuList {
  std::array<std::array<uint8_t, 16>, 255> uuids{};
  std::atomic<uint32_t> count = 0;  // is set last
};

class Gpus {
 public:
  // `per_node` is 0 unless the user has given it.
  explicit Gpus(uint32_t per_node);

  // Sets the variables of this process, which is to become a node. Without NVIDIA's driver it
  // leaves them alone. It may take seconds, or hang, so the agent itself must not call it.
  // Throws Error.
  void confine(uint32_t rank) const;

 private:
  const uint32_t per_node_;
  // Shared with the children, of which the first fills it. So a node keeps its GPU if another
  // vanishes, and gets no other for its own.
  const std::shared_ptr<GpuList> first_;
};

}  // namespace hemiola::fleet
