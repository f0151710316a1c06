// Random access to the rows of a checkpoint, so that a job can resume with any number of nodes.
// Rows are matched by name (row_match.h), so the data may have changed. New rows get initial
// values.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "hemiola/core/state_fields.h"
#include "hemiola/core/types.h"
#include "hemiola/storage/row_match.h"
#include "hemiola/storage/snapshot_parts.h"
#include "hemiola/storage/stored_rows.h"
#include "hemiola/table/recovery/row_source.h"
#include "hemiola/unstable/io/safetensors.h"
#include "hemiola/unstable/storage/checkpoint_folder.h"

namespace hemiola {

// Throws Error if the tables differ in number, name, dimensions or optimizer. A table whose rows
// depend on the data may have more or fewer of them, and a saved final model fits any optimizer.
void require_fits(const Manifest& manifest, const JobData& now);

// The files are memory-mapped (stored_rows.h). Changed data cost another 4 bytes per row. Only one
// thread at a time may read.
class CheckpointReader {
 public:
  // With this constructor, keys are those of the checkpoint. REQUIRES: the checksums of its files
  // have been verified. Throws Error if the files contradict the manifest.
  explicit CheckpointReader(GoodCheckpoint checkpoint);
  // With this constructor, keys refer to the job's current rows. It also throws Error if
  // require_fits() does, or if the checkpoint has none of the job's rows.
  //
  // The stamps of exactly-once tables are not restored. A checkpoint has no half-done work, and a
  // resumed run may reuse the stamps' numbers, so that new updates would be skipped as repetitions.
  CheckpointReader(GoodCheckpoint checkpoint, const JobData& now);

  const std::string& path() const { return good_.path; }
  const Manifest& manifest() const { return good_.manifest; }

  // Whether the job has exactly the checkpoint's rows, with the same names and keys.
  bool same_rows() const;
  // Whether the current data contain fewer than half of the saved rows of some table.
  bool matches_few_rows() const;
  // For example "212 new entities, 3 are gone"; empty if no row is new or gone.
  std::string changes() const;

  // Copies a row's values followed by its optimiser state; for replicas, their mean.
  // REQUIRES: the table is dense, and `row` has the length of a row with its state.
  void row(TableId table, Key key, std::span<float> row) const;

  // Visits one partition of a sparse table, always in the same order. Throws Error if a key occurs
  // twice or is in the wrong partition.
  void each_in_partition(TableId table, uint32_t partition, const RowSource::Visit& visit) const;
  std::vector<uint64_t> push_counts(TableId table, uint32_t partition) const {
    return tables_[table.value].rows->push_counts(partition);
  }

  // REQUIRES: manifest().averages.
  void replica_row(WorkerId worker, TableId table, Key key, std::span<float> row) const;

  // Reading a missing field throws Error. REQUIRES: same_rows().
  std::unique_ptr<StateFields> scheme_state(uint32_t node) const;
  // The outer optimiser's momentum, if any, table by table and row by row, with zeros for new rows.
  std::vector<float> momentum() const;

  // The bytes of these two stay valid without this reader. They throw Error as map_part() does.
  Snapshot program_state() const;  // the program's own file comes first, if there is one
  Bytes position() const;          // empty in a saved model

 private:
  // A matrix in a file of the checkpoint.
  struct RowsIn {
    std::span<const std::byte> bytes;
    size_t length = 0;  // of a row, in floats
    // Copies the first out.size() floats of the row.
    void copy(size_t row, std::span<float> out) const;
  };
  struct Table {
    std::optional<StoredRows> rows;  // empty if the checkpoint holds replicas
    // By worker, if the checkpoint holds replicas. If all replicas have equal values, only the
    // first worker's entry holds them, and the others hold just the optimiser's state.
    std::vector<RowsIn> replicas;
    RowsIn mean;
    RowMatch match;           // maps the job's keys to those of the checkpoint
    uint32_t row_length = 0;  // the number of floats in a row of the job's table
    // The floats after these get initial values: stamps, or optimizer state that a saved model
    // lacks.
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
