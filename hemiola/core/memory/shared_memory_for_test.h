// Shared memory between simulated nodes.
#pragma once

#include <functional>
#include <vector>

#include "hemiola/core/memory/shared_memory.h"

namespace hemiola {

class SimulatedMemory final : public SharedMemory {
 public:
  using Segments = std::vector<std::weak_ptr<std::byte[]>>;

  // `all` must outlive this. `refuses` decides whether a call of allocate() or map() fails.
  SimulatedMemory(Segments& all, uint64_t machine, std::function<bool()> refuses)
      : all_(all), machine_(machine), refuses_(std::move(refuses)) {}

  std::shared_ptr<std::byte[]> allocate(size_t bytes) override {
    if (refuses_()) return nullptr;
    std::shared_ptr<std::byte[]> segment = std::make_unique<std::byte[]>(bytes);
    address_ = {.machine = machine_, .segment = all_.size()};
    all_.push_back(segment);
    return segment;
  }
  MemoryAddress address() const override { return address_; }
  void release() override {}
  MappedSegment map(const MemoryAddress& other) override {
    return other.machine != machine_ || refuses_() ? nullptr : all_[other.segment].lock();
  }

 private:
  Segments& all_;
  const uint64_t machine_;
  const std::function<bool()> refuses_;
  MemoryAddress address_;
};

}  // namespace hemiola
