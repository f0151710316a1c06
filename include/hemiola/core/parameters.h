// Zero-copy access to the rows of tables. A worker updates rows in place, and the engine works out
// what has changed. The training code is the same for owned rows, cached copies and replicas:
//
//   params.prefetch(table, keys_of_next_batch, 1, 2);  // optional: hides the network's latency
//   params.rows(table, keys, Access::write, rows);     // rows[i] now points to the row of keys[i]
//   for (float* row : rows) {
//     LatchGuard guard(params.latches(table), row);
//     row[0] -= learning_rate * gradient;
//   }
//   params.step(examples_in_batch);                    // the pointers are no longer valid
//
// At a membership change, a method that waits may throw to abort the current block, which is then
// repeated. Let that exception propagate, and hold no latch while you call any method.
//
// Thread safety: each worker has its own Parameters and uses it from one thread.
#pragma once

#include <algorithm>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "hemiola/core/memory/latches.h"
#include "hemiola/core/table_spec.h"
#include "hemiola/core/types.h"

namespace hemiola {

class Parameters {
 public:
  // All rows of a table in one array: row k starts at base + k * stride.
  struct Direct {
    float* base = nullptr;
    size_t stride = 0;
  };

  // Identifies a request made with prepare_sample().
  struct Samples {
    uint32_t ticket = 0;  // the engine's number for the request
  };

  // Requests that were made in advance for the steps of `block` in `epoch`.
  struct PreparedSamples {
    uint32_t block = 0;
    uint32_t epoch = 0;
    std::vector<Samples> samples;
  };

  virtual ~Parameters() = default;

  // Returns the whole table as an array if its rows may be indexed without calling rows(). Call it
  // again in each block, because the result can change when a node joins.
  virtual std::optional<Direct> direct(TableId table) = 0;

  // Sets out[i] to the row of keys[i]; keys may repeat. Blocks until the rows are as fresh as the
  // scheme requires. The pointers are valid until the next step() or release_rows(). With
  // Access::write, changes reach other workers as additive updates. A table with an optimizer
  // allows only Access::read.
  virtual void rows(TableId table, std::span<const Key> keys, Access access,
                    std::span<float*> out) = 0;

  // Invalidates all pointers from rows() without ending the step, so that copies can be evicted.
  // Code that reads a large table without taking steps calls this between its batches.
  virtual void release_rows() {}

  // Copies the first `columns` floats of each key's row to `out`. Distributed tables do not pin the
  // rows until the next step, so this suits a scan of a table that is larger than memory.
  // REQUIRES: `out` has keys.size() * columns floats.
  virtual void copy_rows(TableId table, std::span<const Key> keys, size_t columns,
                         std::span<float> out) {
    std::vector<float*> found(keys.size());
    rows(table, keys, Access::read, found);
    for (size_t i = 0; i < keys.size(); ++i) std::copy_n(found[i], columns, &out[i * columns]);
  }

  // Hints that steps first .. last - 1 will need these rows, where step 0 is the current one. Keys
  // may repeat. Never blocks. An early call does no harm, because the engine decides when to fetch.
  virtual void prefetch(TableId table, std::span<const Key> keys, uint32_t first,
                        uint32_t last) = 0;

  // Announces that steps first .. last - 1 will draw `n` keys in total from a sampler. Samplers are
  // numbered in the order of their declaration. Never blocks.
  virtual Samples prepare_sample(uint32_t sampler, uint32_t n, uint32_t first, uint32_t last) = 0;

  // Fills `keys` with the next keys of a request from prepare_sample(); get their rows with rows().
  // The engine chooses the keys, which lets it prefer rows that are on this node already.
  // REQUIRES: at most the request's `n` keys are drawn in total. The request becomes invalid once
  // all `n` are drawn.
  virtual void sample(Samples samples, std::span<Key> keys) = 0;

  // Hold a LatchGuard on these while you change a row, because the workers of a node share it. With
  // sync.updates=lockfree, the guard does nothing.
  virtual Latches& latches(TableId table) = 0;

  // Ends a step and advances this worker's clock. May block, for example for slower workers.
  virtual void step(size_t examples) = 0;

  // The training code may use the following two fields to carry data into its next block. They may
  // be empty at the start of any block, because a membership change may replace this object.

  // The samples that have been requested for this worker's next block (Work::next).
  std::optional<PreparedSamples> next_block_samples;

  // Buffers or intermediate results that would be expensive to make again for each block.
  std::shared_ptr<void> scratch;
};

}  // namespace hemiola
