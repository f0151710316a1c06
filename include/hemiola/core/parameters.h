// Zero-copy access to the rows of the tables, for one worker while it trains. A *table* is a matrix
// of parameters that all workers share, and a *key* is the id of one of its rows.
//
// Copying rows out of a parameter server and updates back into it can cost more than the
// arithmetic of a sparse model. So a worker gets pointers to the rows and updates them in place,
// and the engine (Hemiola's library) works out what has changed and passes it on to the other
// nodes. The training code is the same whether a row is stored by this node, is a cached copy of
// another node's row, or is part of a local replica of the whole model.
//
// Training proceeds in steps, usually one for each batch of examples:
//
//   params.prefetch(table, keys_of_next_batch, 1, 2);  // optional: hides the network's latency
//   params.rows(table, keys, Access::write, rows);     // rows[i] now points to the row of keys[i]
//   for (float* row : rows) {
//     LatchGuard guard(params.latches(table), row);
//     row[0] -= learning_rate * gradient;
//   }
//   params.step(examples_in_batch);                    // the pointers are no longer valid
//
// The steps belong to a block, the part of the training data that the worker has been assigned.
// When a node fails, leaves or joins, a method that waits, such as rows() or step(), may abort the
// current block by throwing an exception, and the block is then processed again. Let that exception
// propagate, and do not hold a latch (a spin lock on a row) while you call any method of this
// class.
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

  // Requests that were made with prepare_sample() during one block for the steps of a later one.
  // `block` and `epoch` identify that later block.
  struct PreparedSamples {
    uint32_t block = 0;
    uint32_t epoch = 0;
    std::vector<Samples> samples;
  };

  virtual ~Parameters() = default;

  // Returns the whole table as an array if the training code may index its rows without calling
  // rows(), which requires that all of them are on this node and stay there. Call it again in each
  // block, because the result can change when a node joins the job.
  virtual std::optional<Direct> direct(TableId table) = 0;

  // Sets out[i] to the row of keys[i]; keys may repeat. Blocks until all these rows are on this
  // node and as fresh as the job's method of synchronisation (such as SSP) requires. The pointers
  // are valid until the next step() or release_rows(). With Access::write the rows may be changed
  // in place, and other workers receive the difference as an additive update. If a table has an
  // optimizer of its own, to which workers send gradients with Table::push(), only Access::read is
  // allowed.
  virtual void rows(TableId table, std::span<const Key> keys, Access access,
                    std::span<float*> out) = 0;

  // Ends the validity of all pointers from rows() without ending the step. A copy of another node's
  // row stays in memory while a pointer to it is valid, so code that reads a large table without
  // taking steps, such as an evaluation, calls this between its batches.
  virtual void release_rows() {}

  // Copies the first `columns` floats of each key's row to `out`, one row after the other. The
  // default implementation calls rows(). The override for distributed tables does not keep the rows
  // on this node until the next step, so it suits a scan of a table that is larger than the node's
  // memory. REQUIRES: `out` has keys.size() * columns floats.
  virtual void copy_rows(TableId table, std::span<const Key> keys, size_t columns,
                         std::span<float> out) {
    std::vector<float*> found(keys.size());
    rows(table, keys, Access::read, found);
    for (size_t i = 0; i < keys.size(); ++i) std::copy_n(found[i], columns, &out[i * columns]);
  }

  // Hints that steps first .. last - 1 will need these rows, where step 0 is the current one. Keys
  // may repeat. Never blocks. It does no harm to call this early, because the engine decides when
  // to move or copy the rows. With accurate hints rows() seldom has to wait.
  virtual void prefetch(TableId table, std::span<const Key> keys, uint32_t first,
                        uint32_t last) = 0;

  // Announces that steps first .. last - 1, where step 0 is the current one, will draw `n` keys in
  // total from a sampler (a probability distribution over a table's keys), for example as negative
  // examples. Samplers are numbered in the order in which the training code declared them. Never
  // blocks.
  virtual Samples prepare_sample(uint32_t sampler, uint32_t n, uint32_t first, uint32_t last) = 0;

  // Fills `keys` with the next keys of a request from prepare_sample(); get their rows with rows().
  // The engine chooses the keys, which lets it prefer rows that are on this node already.
  // REQUIRES: at most the request's `n` keys are drawn in total. The request becomes invalid once
  // all `n` are drawn.
  virtual void sample(Samples samples, std::span<Key> keys) = 0;

  // The workers of a node share its rows. Hold a LatchGuard on these latches while you change a
  // row, so that concurrent updates are not lost. With the setting sync.updates=lockfree (as in
  // Hogwild), the guard does nothing.
  virtual Latches& latches(TableId table) = 0;

  // Ends a step that has processed `examples` training examples, and advances this worker's clock
  // (its count of steps). May block, for example until slower workers have caught up.
  virtual void step(size_t examples) = 0;

  // The training code may use the following two fields to carry data into its next block; the
  // engine does not interpret them. They may be empty at the start of any block, because a worker
  // may get a new Parameters object when a node fails, leaves or joins.

  // The samples that have been requested for this worker's next block (which Work::next in work.h
  // names).
  std::optional<PreparedSamples> next_block_samples;

  // Buffers or intermediate results that would be expensive to make again for each block.
  std::shared_ptr<void> scratch;
};

}  // namespace hemiola
