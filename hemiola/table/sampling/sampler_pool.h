// Draws random *keys*, such as negative samples, for one worker. A key is the id of a row in a
// *table*, a matrix of parameters that is spread over the nodes. This sampler implements the
// sampling rule that is written "pool(U, G)" (options/sampling.h), which reuses keys so that fewer
// rows must be fetched from other nodes. A group of G drawn keys is used U times, each time in
// another random order; then the next group is drawn.
//
// When the worker announces with prepare() that it will need n keys, the sampler takes the next n
// of the resulting sequence of keys and prefetches their rows. If the worker calls prepare() early
// enough, it need not wait for these rows.
#pragma once

#include "hemiola/table/sampling/sampler.h"

namespace hemiola {

class PoolSampler final : public Sampler {
 public:
  // `rule` gives U and G, and groups are drawn from `distribution`. `rows` prefetches rows, and
  // tells whether they are on this node.
  PoolSampler(const SamplingRule& rule, TableId table, const Distribution& distribution,
              uint64_t seed, SampledRows& rows);

  // `announcement` says how many keys the worker will need in the training steps [first, last), and
  // stores the chosen keys until draw() returns them.
  void prepare(Announcement& announcement, Clock first, Clock last) override;
  void draw(Announcement& announcement, std::span<Key> keys) override;

 private:
  // Fills `keys` with the next keys of the sequence.
  void take(std::span<Key> keys);
  // Begins the next use of the group, or draws a new group after the last use.
  void begin_next_use();

  const uint32_t reuse_;  // U
  const TableId table_;
  const Distribution& distribution_;
  SampledRows& rows_;
  const bool is_local_;  // every row of the table is on this node
  Random random_;
  std::vector<Key> group_;  // the G keys, in the order of the current use
  size_t at_;               // the index in group_ of the next key
  uint32_t use_count_;      // which use of the group this is, from 1 to reuse_
};

}  // namespace hemiola
