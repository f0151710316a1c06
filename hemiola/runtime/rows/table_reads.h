// Table::pull() and edit(), and the buffers behind their views. In a job that can have other nodes,
// a view never points into the engine, so rows may move while the program computes.
#pragma once

#include <memory>
#include <vector>

#include "hemiola/runtime/rows/row_access.h"
#include "hemiola/runtime/worker/worker_slot.h"
#include "hemiola/table.h"
#include "hemiola/table/store/key_batch.h"

namespace hemiola::runtime {

class TableReads {
 public:
  TableReads(const EngineConfig& config, const Declarations& declared, WorkerSlot& slot,
             RowAccess& access)
      : config_(config), declared_(declared), slot_(slot), access_(access) {}

  std::vector<Pulled> pull(std::span<const TablePart> parts, table::ReadKind kind);
  void pull_into(TableId table, std::span<const Key> keys, std::span<float> rows);
  void prefetch(std::span<const TablePart> parts, uint32_t steps);
  std::vector<float> values(TableId table);
  Edited edit(TableId table, const Keys& keys);
  // Idempotent.
  void push_edits(WorkerGeneration& generation);

 private:
  // The rows of one pull() or edit().
  struct Copies {
    std::vector<Key> keys;         // each once, if they are needed later
    std::vector<uint32_t> places;  // for each key of the call: its index among the distinct keys
    std::vector<float> memory;     // the storage for `values` and `base`
    std::span<float> values;       // one row for each distinct key
    float* base = nullptr;         // the values before the edit, if it is still to be pushed
  };

  void check_edit(TableId table) const;
  table::KeyBatch& make_room(WorkerGeneration& generation, TableId table, std::span<const Key> keys,
                             bool with_base, Copies& copies);
  template <class Float>
  RowsOf<Float> view_of(TableId table, std::shared_ptr<Copies> copies) const;
  std::shared_ptr<Copies> unused_buffer(WorkerGeneration& generation, TableId table);
  void push_edit(WorkerGeneration& generation, TableId table,
                 const std::shared_ptr<Copies>& copies);

  const EngineConfig& config_;
  const Declarations& declared_;
  WorkerSlot& slot_;
  RowAccess& access_;
  std::vector<std::vector<std::shared_ptr<Copies>>> copies_;  // by table

  std::vector<Client::Read> reads_;  // scratch space
};

}  // namespace hemiola::runtime
