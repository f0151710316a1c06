// Iterates over the batches of a block of (head, relation, tail) triples, for knowledge graph
// embedding (KGE). A block is the part of the data that a worker is assigned at once. Negatives are
// randomly drawn entities that replace a head or a tail to make false triples. The cursor works
// `options.lookahead` batches ahead: it prefetches their embedding rows and asks the parameter
// store to *prepare* their negatives, that is, to draw them and fetch their rows in advance. Near
// the end of a block it does so for the worker's next block.
#pragma once

#include <algorithm>
#include <span>
#include <vector>

#include "hemiola/core/parameters.h"
#include "models/kge/shape.h"
#include "models/shuffled_order.h"
#include "models/task.h"

namespace hemiola {

// How the training triples are divided into blocks, and those into batches. Block b begins at
// position b * triples() of the epoch's shuffled order of the triples.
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
  // `train` has all training triples, and `layout` divides them into blocks. `work` names the
  // epoch, the block and the worker's next block. `shape` has the numbers of entities and
  // relations, and `params` gives access to their embedding rows.
  KgeBatchCursor(const KgeBlockLayout& layout, const TripleSpans& train, const KgeShape& shape,
                 const KgeOptions& options, const Work& work, Parameters& params);
  // Leaves the requests for the next block's negatives in Parameters::next_block_samples, where
  // that block's cursor finds them.
  ~KgeBatchCursor();
  KgeBatchCursor(const KgeBatchCursor&) = delete;
  KgeBatchCursor& operator=(const KgeBatchCursor&) = delete;

  uint32_t batches() const { return own_batches_; }
  std::span<const KgeTriple> batch(uint32_t number) const;

  // Call this before training on batch `number`. It returns that batch's negatives as the row
  // numbers of entities, and prefetches for the next `options.lookahead` batches. If
  // `options.negatives` is 0, nothing is drawn and all entities serve as negatives.
  std::span<const Key> begin(uint32_t number);

 private:
  // Takes over the negatives that the previous cursor requested, if they are for this block.
  void adopt_prepared_samples(const Work& work);
  // Prefetches the rows and requests the negatives of a batch that is `distance` batches ahead.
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
  std::vector<Parameters::Samples> sample_requests_;  // the request for each batch's negatives
  std::vector<Key> negatives_, keys_;                 // begin()'s result; scratch space
};

}  // namespace hemiola
