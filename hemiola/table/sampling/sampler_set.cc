#include "hemiola/table/sampling/sampler_set.h"

#include <string>

#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

constexpr uint32_t kSlotBits = 20;
constexpr uint32_t kSlotMask = (1U << kSlotBits) - 1;
constexpr uint32_t kGenerations = 1U << (32 - kSlotBits);
static_assert(SamplerSet::kMaxOpen == kSlotMask + 1);

// Makes the seeds of samplers differ from those of all other random number generators.
constexpr uint64_t kSamplerSeedSalt = 0x73616d706c657273;

std::string keys_text(size_t n) { return std::to_string(n) + (n == 1 ? " key" : " keys"); }

}  // namespace

SamplerSet::SamplerSet(const Sampling& sampling, WorkerId worker, SampledRows& rows)
    : sampling_(sampling), seed_(mix(sampling.seed, kSamplerSeedSalt, worker.value)), rows_(rows) {
  for (uint32_t i = 0; i < sampling.sources.size(); ++i) samplers_.push_back(make(i, 0));
}

std::unique_ptr<Sampler> SamplerSet::make(uint32_t sampler, uint32_t pass) const {
  const Sampling::Source& source = sampling_.sources[sampler];
  const uint64_t seed = mix(seed_, sampler);
  return make_sampler(sampling_.rule_for(source, rows_.is_local(source.table)), source.table,
                      *source.distribution, pass == 0 ? seed : mix(seed, pass), rows_);
}

// A sampler whose draws depend on which rows are on this node is kept once it has been used,
// because it could not repeat its draws anyway and may have built a costly index. Open
// announcements hold their own keys, so they stay valid when their sampler is replaced.
void SamplerSet::begin_pass(uint32_t pass) {
  const bool draws_locally = sampling_.rule && sampling_.rule->kind == SamplingRule::Kind::local;
  for (uint32_t i = 0; i < samplers_.size() && pass > 0; ++i) {
    if (was_used_ && draws_locally && !rows_.is_local(sampling_.sources[i].table)) continue;
    samplers_[i] = make(i, pass);
  }
}

uint32_t SamplerSet::prepare(uint32_t sampler, uint32_t n, Clock first, Clock last) {
  if (sampler >= samplers_.size()) {
    throw Error("there is no sampler number " + std::to_string(sampler) + ": this job has " +
                std::to_string(samplers_.size()));
  }
  if (free_.empty()) {
    if (slots_.size() == kMaxOpen) {
      throw Error("more than " + std::to_string(kMaxOpen) +
                  " tickets from prepare_sample() are open: draw all the keys of each ticket");
    }
    free_.push_back(static_cast<uint32_t>(slots_.size()));
    slots_.emplace_back();
  }
  const uint32_t index = free_.back();
  Slot& slot = slots_[index];
  slot.generation = slot.generation % (kGenerations - 1) + 1;
  const uint32_t ticket = slot.generation << kSlotBits | index;
  if (n == 0) return ticket;
  free_.pop_back();
  was_used_ = true;
  slot.sampler = sampler;
  slot.announcement.left = n;
  samplers_[sampler]->prepare(slot.announcement, first, last);
  return ticket;
}

void SamplerSet::draw(uint32_t ticket, std::span<Key> keys) {
  if (keys.empty()) return;
  const uint32_t index = ticket & kSlotMask;
  const bool known = index < slots_.size() && slots_[index].generation == ticket >> kSlotBits;
  const uint32_t left = known ? slots_[index].announcement.left : 0;
  if (left < keys.size()) {
    throw Error("cannot draw " + keys_text(keys.size()) + ", because the ticket has " +
                (left == 0 ? "none" : keys_text(left)) +
                " left: pass the total number of keys to prepare_sample()");
  }
  Slot& slot = slots_[index];
  samplers_[slot.sampler]->draw(slot.announcement, keys);
  slot.announcement.left -= static_cast<uint32_t>(keys.size());
  if (slot.announcement.left != 0) return;
  slot.announcement.keys.clear();
  free_.push_back(index);
}

}  // namespace hemiola
