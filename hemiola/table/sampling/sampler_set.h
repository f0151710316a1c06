// One worker's samplers and its open announcements, each of which has a ticket.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "hemiola/table/sampling/sampler.h"

namespace hemiola {

class SamplerSet {
 public:
  // `sampling` and `rows` must outlive this. Draws depend only on the seed, the worker, the
  // sampler's index, the sequence of calls and, under `local`, which rows are on this node.
  SamplerSet(const Sampling& sampling, WorkerId worker, SampledRows& rows);

  // Reseeds the samplers, so that a job that resumes at this pass repeats the same draws, unless
  // they depend on which rows are on this node.
  void begin_pass(uint32_t pass);

  // Returns a ticket. Throws Error if there is no such sampler, or if kMaxOpen tickets are open.
  uint32_t prepare(uint32_t sampler, uint32_t n, Clock first, Clock last);

  // The next keys.size() draws of an announcement, which is forgotten with its last draw. Throws
  // Error when fewer are left, and for a ticket that is not open.
  void draw(uint32_t ticket, std::span<Key> keys);

  // The number of open announcements.
  size_t open() const { return slots_.size() - free_.size(); }

  static constexpr uint32_t kMaxOpen = 1U << 20;

 private:
  // A ticket encodes its slot's index and `generation` (count of uses), so an old one is
  // recognised.
  struct Slot {
    Announcement announcement;
    uint32_t sampler = 0;
    uint32_t generation = 0;
  };

  std::unique_ptr<Sampler> make(uint32_t sampler, uint32_t pass) const;

  const Sampling& sampling_;
  const uint64_t seed_;
  SampledRows& rows_;
  std::vector<std::unique_ptr<Sampler>> samplers_;
  std::vector<Slot> slots_;
  std::vector<uint32_t> free_;  // the indices of unused slots
  bool was_used_ = false;       // draws have been announced
};

}  // namespace hemiola
