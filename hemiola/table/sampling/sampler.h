// Draws random keys from one distribution under a SamplingRule. prepare() announces the draws of
// the clocks [first, last), so that their rows can be prefetched, and draw() later returns the
// keys.
//
// Thread safety: a Sampler belongs to one worker.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "hemiola/core/distribution.h"
#include "hemiola/core/types.h"
#include "hemiola/table/options/sampling.h"

namespace hemiola {

// What a sampler needs from a Client.
class SampledRows {
 public:
  virtual ~SampledRows() = default;

  // Every row of the table is on this node and stays there.
  virtual bool is_local(TableId table) const = 0;

  // out[i]: whether the row of keys[i] can be accessed without waiting for another node, as 0 or 1.
  virtual void is_available(TableId table, std::span<const Key> keys,
                            std::span<uint8_t> out) const = 0;

  // A prefetch hint: the rows will be used while the clock is in [first, last). Keys may repeat.
  virtual void intend(TableId table, std::span<const Key> keys, Clock first, Clock last) = 0;
};

// The state of one prepare(). The object can be reused.
struct Announcement {
  uint32_t left = 0;      // still to be drawn
  std::vector<Key> keys;  // chosen ahead; empty if the rule chooses in draw()
};

class Sampler {
 public:
  virtual ~Sampler() = default;

  // REQUIRES: `announcement.left` is the number of keys that will be drawn, and `keys` is empty.
  virtual void prepare(Announcement& announcement, Clock first, Clock last) = 0;

  // The next keys of the announcement. REQUIRES: keys.size() <= announcement.left; the caller then
  // subtracts keys.size() from `left`.
  virtual void draw(Announcement& announcement, std::span<Key> keys) = 0;
};

// `distribution` and `rows` must outlive the sampler. No other sampler, of any worker, may have the
// same seed.
std::unique_ptr<Sampler> make_sampler(const SamplingRule& rule, TableId table,
                                      const Distribution& distribution, uint64_t seed,
                                      SampledRows& rows);

}  // namespace hemiola
