// One segment of memory that a node writes, and that the other nodes of its machine may read.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>

namespace hemiola {

using MappedSegment = std::shared_ptr<const std::byte[]>;

struct MemoryAddress {
  uint64_t machine = 0;  // 0 if there is no segment
  uint64_t segment = 0;
  uint32_t process = 0, descriptor = 0;
};

class SharedMemory {
 public:
  virtual ~SharedMemory() = default;

  // Creates the segment, zeroed, or returns null if the system refuses. Call it once.
  virtual std::shared_ptr<std::byte[]> allocate(size_t bytes) = 0;
  virtual MemoryAddress address() const = 0;
  // Declares that the segment's content is no longer needed.
  virtual void release() = 0;

  // Another node's segment of the same size, which stays readable if that node fails. It is null if
  // the node has failed already, or if the system refuses.
  virtual MappedSegment map(const MemoryAddress& other) = 0;
};

}  // namespace hemiola
