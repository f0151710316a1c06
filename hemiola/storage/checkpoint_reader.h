// Provides random access to a checkpoint: any row of the model, or of a worker's own copy of it. A
// job can therefore resume with a different number of nodes. The model consists of *tables*, which
// are matrices of parameters, and a *key* is the id of a row in its table.
//
// Rows are matched by name, such as a user's id or a word (row_match.h), so the training data may
// have been reordered, updated or extended since the checkpoint was taken. New rows get their
// initial values.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "hemiola/core/state_fields.h"
#include "hemiola/core/types.h"
#include "hemiola/io/safetensors.h"
#include "hemiola/storage/checkpoint_folder.h"
#include "hemiola/storage/program_state.h"
#include "hemiola/storage/row_match.h"
#include "hemiola/storage/stored_rows.h"
#include "hemiola/table/recovery/row_source.h"

namespace hemiola {

// `manifest` describes the checkpoint's contents, and `now` the job's current tables. Throws Error
// if the tables differ in number, name, dimensions or optimizer. However, a table whose rows depend
// on the training data, such as one with a row per user, may have more rows or fewer. A saved final
// model fits any optimizer.
void require_fits(const Manifest& manifest, const JobData& now);

// Tables are read from memory-mapped files, and need not fit into memory (stored_rows.h). Only one
// thread at a time may read. If the data have changed, the mapping of rows takes another 4 bytes
// per row.
class CheckpointReader {
 public:
  // With this constructor, keys are those of the checkpoint. REQUIRES: the checksums of its files
  // have been verified. Throws Error if the files contradict the manifest.
  explicit CheckpointReader(GoodCheckpoint checkpoint);
  // With this constructor, keys refer to the job's current rows. It also throws Error if
  // require_fits() does, or if the checkpoint has none of the job's rows.
  //
  // If JobTable::exact is set for a table, each row ends with *stamps*, floats that record
  // which updates it contains, so that work that is repeated after a failure does not count twice.
  // Stamps are not restored. They are not needed, because a checkpoint contains no half-done work.
  // They would also do harm, because a resumed run may reuse the numbers by which stamps identify
  // work, and new updates would then be skipped as repetitions.
  CheckpointReader(GoodCheckpoint checkpoint, const JobData& now);

  const std::string& path() const { return good_.path; }
  const Manifest& manifest() const { return good_.manifest; }

  // Whether the job has exactly the checkpoint's rows, with the same names and keys.
  bool same_rows() const;
  // Whether the current data contain fewer than half of the saved rows of some table.
  bool matches_few_rows() const;
  // Describes changes in the data, such as "212 new entities, 3 are gone" for a knowledge graph.
  // Empty if no row is new or gone.
  std::string changes() const;

  // Copies a row's values followed by its optimiser state. If the checkpoint holds replicas (a copy
  // of the model for each worker), the result is their mean. REQUIRES: the table is dense (its keys
  // are 0 to n - 1), and row.size() is the number of floats in a row, including that state.
  void row(TableId table, Key key, std::span<float> row) const;

  // Calls visit(key, row) for each row in one partition (a fixed group of keys) of a sparse table
  // (whose keys are any 64-bit ids), always in the same order. Throws Error if a key occurs twice
  // or is in the wrong partition.
  void each_in_partition(TableId table, uint32_t partition, const RowSource::Visit& visit) const;

  // Copies a row of one worker's replica. REQUIRES: manifest().averages, which says that the
  // checkpoint holds replicas.
  void replica_row(WorkerId worker, TableId table, Key key, std::span<float> row) const;

  // The state that the averaging scheme (the method that synchronises the replicas) had on a node.
  // It consists of named fields, and reading one that is missing throws Error. REQUIRES:
  // same_rows().
  std::unique_ptr<StateFields> scheme_state(uint32_t node) const;
  // The momentum of the outer optimiser, which applies the replicas' mean change (as in DiLoCo), or
  // nothing if there was none. It has one float per parameter, table by table and row by row, with
  // zeros for new rows.
  std::vector<float> momentum() const;

  // The state that the user's program stored with the checkpoint, if any. Its bytes are
  // memory-mapped, and stay valid without this reader. Throws Error if the file has been removed or
  // has changed size.
  std::optional<StoredProgramState> program_state() const {
    return map_program_state(good_.path, good_.manifest);
  }

 private:
  // A matrix in a file of the checkpoint.
  struct RowsIn {
    std::span<const std::byte> bytes;
    size_t length = 0;  // of a row, in floats
    // Copies the first out.size() floats of the row.
    void copy(size_t row, std::span<float> out) const;
  };
  // Where to find the rows of a table.
  struct Table {
    std::optional<StoredRows> rows;  // empty if the checkpoint holds replicas
    // By worker, if the checkpoint holds replicas. If all replicas have equal values, only the
    // first worker's entry holds them, and the others hold just the optimiser's state.
    std::vector<RowsIn> replicas;
    RowsIn mean;              // the mean of the replicas
    RowMatch match;           // maps the job's keys to those of the checkpoint
    uint32_t row_length = 0;  // the number of floats in a row of the job's table
    // How many floats at the start of a row are restored. The rest get their initial values. That
    // applies to the stamps of exact tables, and to the optimizer's state if the job starts from a
    // saved final model, which lacks that state.
    uint32_t restored_length = 0;
  };

  const StoredTable& spec(size_t table) const { return good_.manifest.tables[table]; }
  void match_rows(size_t table);
  // Translates `key` to the row's key in the checkpoint. If the row is new, it fills `row` with
  // initial values and returns false.
  bool find(TableId table, Key& key, std::span<float> row) const;
  RowsIn rows_in(const SafetensorsFile& file, const std::string& name, uint64_t rows,
                 uint64_t length) const;
  void open_replicas(size_t table);

  const GoodCheckpoint good_;
  JobData now_;  // empty if keys are those of the checkpoint
  std::vector<std::unique_ptr<SafetensorsFile>> files_;  // by node, for replicas
  std::vector<Table> tables_;
};

}  // namespace hemiola
