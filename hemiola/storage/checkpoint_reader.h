// An open checkpoint: gives any row of the model, and the state of each worker.
//
// Rows are found by their names, so the job's data may have been reordered, refreshed or extended
// since. Rows that were not there yet have their initial values.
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
#include "hemiola/storage/row_match.h"
#include "hemiola/storage/stored_rows.h"

namespace hemiola {

// Throws Error if the checkpoint's tables have other shapes than the job's. Tables whose rows
// depend on the data may have more rows or fewer.
void require_fits(const Manifest& manifest, const JobData& now);

// Files are mapped, so only what is read takes memory; and if the data have changed, 4 bytes for
// each row.
class CheckpointReader {
 public:
  // REQUIRES: the checkpoint is verified. Throws Error if its files contradict the manifest.
  explicit CheckpointReader(GoodCheckpoint checkpoint);
  // Keys are those of the job as it is now. Throws Error too if the job does not fit, or if the
  // checkpoint has none of its rows.
  CheckpointReader(GoodCheckpoint checkpoint, const JobData& now);

  const std::string& path() const { return good_.path; }
  const Manifest& manifest() const { return good_.manifest; }

  // Whether all rows are the ones that they were.
  bool same_rows() const;
  // The data have less than half of what a table has learnt.
  bool finds_few() const;
  // What has changed in the data, for people: "212 new entities, 3 are gone". Empty: nothing.
  std::string changes() const;

  // A row of the model, followed by the optimiser's state: for tables as it was, for replicas the
  // mean over all. row.size() must be the table's row length.
  void row(TableId table, Key key, std::span<float> row) const;

  // Only for averages.
  void replica_row(WorkerId worker, TableId table, Key key, std::span<float> row) const;

  // The state that the scheme kept on a node. Its functions throw Error for missing fields.
  // REQUIRES: same_rows().
  std::unique_ptr<StateFields> kept(uint32_t node) const;
  // The momentum of the scheme, packed like the replicas' values, with zeros for new rows; empty if
  // it had none.
  std::vector<float> momentum() const;

 private:
  // A tensor of rows.
  struct RowsIn {
    std::span<const std::byte> bytes;
    size_t length = 0;                                  // of a row
    void copy(size_t row, std::span<float> out) const;  // its first floats
  };
  // Where to find the rows of a table.
  struct Table {
    std::optional<StoredRows> rows;
    // Averages, by worker: the ends of rows. What is missing is as the first worker has it.
    std::vector<RowsIn> replicas;
    RowsIn mean;
    RowMatch match;
  };

  const StoredTable& spec(size_t table) const { return good_.manifest.tables[table]; }
  void match_rows(size_t table);
  // False, and initial values, if the row is new. Else `key` becomes its number in the checkpoint.
  bool find(TableId table, Key& key, std::span<float> row) const;
  RowsIn rows_in(const SafetensorsFile& file, const std::string& name, uint64_t rows,
                 uint64_t length) const;
  void open_replicas(size_t table);

  const GoodCheckpoint good_;
  JobData now_;                                          // empty: as it was
  std::vector<std::unique_ptr<SafetensorsFile>> files_;  // averages: by node
  std::vector<Table> tables_;
};

}  // namespace hemiola
