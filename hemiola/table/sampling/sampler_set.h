// The samplers from which one worker draws random keys, such as negative samples (sampler.h). A
// *key* is the id of a row of parameters, which may be stored on another node. Each sampler has a
// distribution and a *rule*, the method by which it draws. Some rules prefer rows that are already
// on this node.
//
// A worker first *announces* how many keys it will need in which clocks (steps), so that their rows
// can be prefetched. It gets a *ticket*, with which it later draws these keys. An announcement is
// *open* until its last key is drawn.
//
// Thread safety: belongs to one worker.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "hemiola/table/sampling/sampler.h"

namespace hemiola {

class SamplerSet {
 public:
  // `sampling` describes the samplers. It and `rows` must outlive this object. Draws depend only on
  // the seed in `sampling`, the worker, the sampler's index and the sequence of calls. Under some
  // sampling rules they also depend on which rows are on this node, which `rows` tells.
  SamplerSet(const Sampling& sampling, WorkerId worker, SampledRows& rows);

  // Reseeds the samplers for pass number `pass` over the training data. Unless the rule
  // depends on which rows are on this node, a job that resumes from a checkpoint at this pass then
  // repeats the same draws.
  void begin_pass(uint32_t pass);

  // Announces n draws from the sampler with index `sampler`, for the clocks in [first, last), and
  // returns a ticket. Throws Error if there is no such sampler, or if kMaxOpen announcements are
  // open already.
  uint32_t prepare(uint32_t sampler, uint32_t n, Clock first, Clock last);

  // The next keys.size() draws of an announcement, which is forgotten with its last draw. Throws
  // Error when fewer are left, and for a ticket that is not open.
  void draw(uint32_t ticket, std::span<Key> keys);

  // The number of open announcements.
  size_t open() const { return slots_.size() - free_.size(); }

  static constexpr uint32_t kMaxOpen = 1U << 20;

 private:
  // A slot holds one announcement, and is reused afterwards. A ticket encodes the index of its slot
  // and the slot's `generation`, the number of times that the slot was used, so that an old ticket
  // is recognised.
  struct Slot {
    Announcement announcement;
    uint32_t sampler = 0;
    uint32_t generation = 0;
  };

  uint64_t seed_of(uint32_t sampler, uint32_t pass) const;

  const Sampling& sampling_;
  const uint64_t seed_;
  SampledRows& rows_;
  std::vector<std::unique_ptr<Sampler>> samplers_;
  std::vector<Slot> slots_;
  std::vector<uint32_t> free_;  // the indices of unused slots
  bool was_used_ = false;       // draws have been announced
};

}  // namespace hemiola
