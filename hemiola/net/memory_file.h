// Shared memory in an anonymous file (memfd_create), which other nodes open through /proc.
//
// The file has no name, so it vanishes with the last process that uses it, however that ends, and
// the size of /dev/shm does not limit it. Processes count as one machine if they have the same
// kernel and the same UTS, PID and network namespaces.
#pragma once

#include "hemiola/core/memory/shared_memory.h"
#include "hemiola/net/socket.h"

namespace hemiola::net {

class MemoryFile final : public SharedMemory {
 public:
  std::shared_ptr<std::byte[]> allocate(size_t bytes) override;
  MemoryAddress address() const override { return address_; }
  void release() override;
  MappedSegment map(const MemoryAddress& other) override;

 private:
  Fd file_;
  size_t bytes_ = 0;
  MemoryAddress address_;
};

}  // namespace hemiola::net
