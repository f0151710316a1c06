// Reads and changes rows for one worker, wherever the scheme keeps them. add() does all that may
// block before it changes a row, so a membership change finds it either done or not begun.
#pragma once

#include <functional>
#include <span>
#include <vector>

#include "hemiola/runtime/rows/stamps.h"
#include "hemiola/runtime/worker/generation.h"
#include "hemiola/steps/calls.h"
#include "hemiola/table/client.h"

namespace hemiola::runtime {

// One table's share of a pull or a push. Only a push has `updates`.
struct TablePart {
  TableId table;
  std::span<const Key> keys;
  std::span<const float> updates = {};
};

void check_keys(const TableSpec& spec, std::span<const Key> keys);
void check_parts(const Declarations& declared, std::span<const TablePart> parts);

class RowAccess {
 public:
  RowAccess(const Declarations& declared, BlockStamps& stamps)
      : declared_(declared), stamps_(stamps) {}

  // Whether this worker has changed the model since the workers last synchronised.
  bool has_changed() const { return has_changed_; }
  void note_change() { has_changed_ = true; }
  void note_synchronised() { has_changed_ = false; }

  // If tables are averaged, a worker reads their mean until it changes something.
  Parameters& for_reading(WorkerGeneration& generation) const {
    return has_changed_ ? generation.state->training() : generation.state->evaluation();
  }
  // Null if the tables are averaged, rotate or take exact steps.
  Client* client_of(WorkerGeneration& generation) const {
    return declared_.rotates() || declared_.has_exact_tables() ? nullptr
                                                               : generation.state->client();
  }

  // For tables without a client. A push usually finds the batch of its pull here.
  table::KeyBatch& batch_of(std::span<const Key> keys) { return batcher_.batch_of(keys); }

  // The result is valid until the next call.
  std::span<float* const> locate(Parameters& from, TableId table, std::span<const Key> keys,
                                 Access access);
  void read(Parameters& from, TableId table, std::span<const Key> keys, std::span<float> into);
  void read_for_program(WorkerGeneration& generation, TableId table, std::span<const Key> keys,
                        std::span<float> into);
  // For the tables of exact steps, in one round trip.
  void read_exact(WorkerGeneration& generation, std::vector<steps::ReadRows::Part> parts) const;
  std::function<uint64_t()> steps_done;

  // Adds `factor` * (`values` - `base`), and sets `base`, which may be null, to `values`.
  void add(WorkerGeneration& generation, TableId table, std::span<const Key> keys,
           std::span<const float> values, float* base, float factor = 1);

 private:
  void locate_in_partitions(Parameters& from, TableId table, std::span<const Key> keys,
                            Access access);

  const Declarations& declared_;
  BlockStamps& stamps_;
  bool has_changed_ = false;

  // Scratch space. Under "rotate", `latched_` has the partition of each row.
  std::vector<float*> rows_, latched_;
  std::vector<float> delta_;
  table::KeyBatcher batcher_;
};

}  // namespace hemiola::runtime
