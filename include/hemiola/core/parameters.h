// The shared state as a model sees it while it trains: rows that it may change in place. A model
// does not know whether a row is owned by this node, a copy, or part of a replica.
#pragma once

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
  // All rows of a table in one array: row k is at base + k * stride.
  struct Direct {
    float* base = nullptr;
    size_t stride = 0;
  };

  virtual ~Parameters() = default;

  // Set if all rows of the table are on this node and do not move: then a kernel may index them
  // without calling rows(). Constant during a run.
  virtual std::optional<Direct> direct(TableId table) = 0;

  // Returns a pointer to each row, valid until the next step(). Blocks until all rows are here and
  // as fresh as the scheme demands. Keys may repeat. With Access::write the rows may be changed in
  // place; other workers receive what was added to them.
  virtual void rows(TableId table, std::span<const Key> keys, Access access,
                    std::span<float*> out) = 0;

  // A hint: steps first .. last - 1 will need these rows, where step 0 is the present one. Never
  // blocks. It may come early, since it is acted on just in time. Keys may repeat. With good hints
  // rows() seldom waits.
  virtual void intend(TableId table, std::span<const Key> keys, uint32_t first, uint32_t last) = 0;

  // Announces that steps first .. last - 1, counted from the present one, will draw `n` keys in all
  // from a sampler (an index in Task::samplers()). Never blocks. Returns a new ticket.
  struct Samples {
    uint32_t ticket = 0;
  };
  virtual Samples prepare_sample(uint32_t sampler, uint32_t n, uint32_t first, uint32_t last) = 0;

  // Draws the next keys of an announcement, as many as fit into `keys`. REQUIRES: at most n in all.
  // The system chooses the keys, and prefers rows that are on this node; get the rows with rows().
  // After n draws the ticket is no longer valid.
  virtual void sample(Samples samples, std::span<Key> keys) = 0;

  // What a task has announced for its next block, kept here between two blocks.
  struct Promised {
    uint32_t block = 0;
    uint32_t epoch = 0;
    std::vector<Samples> samples;
  };
  std::optional<Promised> promised;

  // What a task keeps here between two blocks to save time; so Parameters serve one task. It may be
  // gone before any block.
  std::shared_ptr<void> worked_out;

  // Take a LatchGuard on these for each in-place change of a row.
  virtual Latches& latches(TableId table) = 0;

  // Ends a step over `examples` training examples: the worker's clock ticks. May block.
  virtual void step(size_t examples) = 0;
};

}  // namespace hemiola
