// Iterates over the batches of a block of triples. It prefetches rows and prepares negatives
// `options.lookahead` batches ahead, continuing into the worker's next block.
#pragma once

#include <algorithm>
#include <span>
#include <vector>

#include "hemiola/core/parameters.h"
#include "models/kge/shape.h"
#include "models/shuffled_order.h"
#include "models/task.h"

namespace hemiola {

// Block b begins at position b * triples() of the epoch's shuffled order.
struct KgeBlockLayout {
  uint64_t triples_in_all = 0;
  uint32_t batch = 0;  // the number of triples in a batch
  uint32_t batches_in_block = 0;

  // The number of triples in a full block. The last block may have fewer.
  uint64_t triples() const { return uint64_t{batch} * batches_in_block; }
  uint32_t blocks() const {
    return static_cast<uint32_t>((triples_in_all + triples() - 1) / triples());
  }
  uint32_t triples_of(uint32_t block) const {
    return static_cast<uint32_t>(std::min(triples(), triples_in_all - block * triples()));
  }
  uint32_t batches_of(uint32_t block) const { return (triples_of(block) + batch - 1) / batch; }
};

class KgeBatchCursor {
 public:
  KgeBatchCursor(const KgeBlockLayout& layout, const TripleSpans& train, const KgeShape& shape,
                 const KgeOptions& options, const Work& work, Parameters& params);
  // Leaves the requests for the next block's negatives in Parameters::next_block_samples.
  ~KgeBatchCursor();
  KgeBatchCursor(const KgeBatchCursor&) = delete;
  KgeBatchCursor& operator=(const KgeBatchCursor&) = delete;

  uint32_t batches() const { return own_batches_; }
  std::span<const KgeTriple> batch(uint32_t number) const;

  // Call this before training on a batch. It prefetches for later ones, and returns the batch's
  // negatives, which are all entities if `options.negatives` is 0.
  std::span<const Key> begin(uint32_t number);

 private:
  // Takes over the negatives that the previous cursor requested, if they are for this block.
  void adopt_prepared_samples(const Work& work);
  void request_batch(uint32_t number, uint32_t distance);
  uint32_t draws(uint32_t triples) const;  // the number of negatives for so many triples

  const KgeBlockLayout layout_;
  const KgeShape& shape_;
  const KgeOptions& options_;
  const Work work_;
  Parameters& params_;
  std::vector<KgeTriple> triples_;  // the block's, then those of the next block's first batches
  uint32_t own_batches_;            // the number of batches in this block
  std::vector<size_t> ends_;        // where each batch ends in triples_
  std::vector<Parameters::Samples> sample_requests_;
  std::vector<Key> negatives_, keys_;  // begin()'s result; scratch space
};

}  // namespace hemiola
