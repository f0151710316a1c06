// A saved model or checkpoint is a folder of files that several nodes write independently, and any
// of them may fail meanwhile. The manifest ties them together: it lists every file with its size
// and checksum, and it is written last, so a folder without one is incomplete. A checkpoint's
// manifest also records how far the *run* (one execution of a training job) had progressed.
//
// A model consists of *tables*, which are matrices of parameters whose rows are addressed by keys.
// In the names of the files, TABLE is a table's name and N the number of the node that wrote the
// file:
//
//   manifest.json            this structure, as JSON
//   TABLE.N.safetensors      a shard: keys (row numbers), values (rows x columns) and optimiser
//                            state (rows x state columns, if any); each row is in one shard.
//                            In a *sparse* table any 64-bit id can be a key, and the rows within a
//                            shard are grouped by a hash of the key. In a model that was saved
//                            during training, the name is TABLE-EPOCH.N.safetensors.
//   names.TABLE.txt          one line per row, if the rows have names, such as words
//   known.txt                optional text that predictions need, such as the items that each user
//                            has already rated, or the classes and columns of the training file
//   workers.N.safetensors    replaces the shards in the checkpoints of a job whose workers train
//                            their own copies of the tables and average them
//   state.EXTENSION or       in a checkpoint: state that the user's training program keeps outside
//   NAME.safetensors         the tables, under a name that the program chooses
//
// docs/guides/using-a-model.md describes the format for those who read it without Hemiola.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "hemiola/events.h"
#include "hemiola/storage/row_names.h"

namespace hemiola {

inline constexpr std::string_view kManifestFile = "manifest.json";
inline constexpr std::string_view kKnownFile = "known.txt";

// Whether the folder holds a complete checkpoint or model. The manifest is written last, so it is
// enough to look for that file. False if `folder` is an empty string.
bool has_manifest(const std::string& folder);

// A file of the folder. Its size and checksum are verified before it is used.
struct StoredFile {
  std::string name;  // in the same folder
  uint64_t bytes = 0;
  uint32_t crc32 = 0;

  bool operator==(const StoredFile&) const = default;
};

// A file with some of the rows of a table.
struct Shard {
  StoredFile file;
  uint32_t rows = 0;

  bool operator==(const Shard&) const = default;
};

struct StoredTable {
  std::string name;
  uint32_t rows = 0;           // 0 for a sparse table (any 64-bit id is a key)
  uint32_t columns = 0;        // floats of a row that belong to the model
  uint32_t state_columns = 0;  // floats of a row that belong to the optimiser
  std::vector<RowKind> kinds;  // what ranges of rows stand for, such as users and then items
  StoredFile names;            // has an empty name if the rows are only numbered
  std::vector<Shard> shards;
  // The optimizer that the state belongs to, such as "adagrad". It is empty for a table without an
  // optimizer, to whose rows updates are simply added.
  std::string optimizer = {};
  // In an `exact` table, each row records which updates it contains, so that work which is repeated
  // after a failure does not count twice. These records, the *stamps*, take the last
  // `stamp_columns` of the state columns. A table that delays the creation of rows or removes
  // unused ones has a column for the row's age, which is not a stamp but also counts in
  // `stamp_columns` (JobTable in row_names.h).
  bool exact = false;
  uint32_t stamp_columns = 0;
  // With Run::replica(), a program declares a flat array of parameters of which each worker has a
  // copy. If the table stores such an array, cut into rows, this is its length. The last row may be
  // only partly used. It is 0 for other tables.
  uint64_t replica_values = 0;

  bool sparse() const { return rows == 0; }
  uint64_t rows_in_shards() const;
  uint32_t row_length() const { return columns + state_columns; }
  bool operator==(const StoredTable&) const = default;
};

class ProgressLog;

// Holds a ProgressLog, which is the record of the work that a run has finished, by value but
// without exposing its definition.
class StoredProgress {
 public:
  StoredProgress();
  StoredProgress(ProgressLog log);
  StoredProgress(const StoredProgress& other);
  StoredProgress& operator=(const StoredProgress& other);
  ~StoredProgress();

  ProgressLog& operator*() { return *log_; }
  const ProgressLog& operator*() const { return *log_; }
  ProgressLog* operator->() { return log_.get(); }
  const ProgressLog* operator->() const { return log_.get(); }

 private:
  std::unique_ptr<ProgressLog> log_;  // never null
};

struct Manifest {
  static constexpr uint32_t kVersion = 3;

  std::string job;                              // the job's name
  std::string model;                            // the type of model (the setting model.kind)
  std::map<std::string, std::string> settings;  // of the job, as text, except for cluster.*
  std::map<std::string, double> facts;  // numbers needed to use the model, such as the mean rating
  std::vector<StoredTable> tables;      // in order of their numbers (TableId)
  StoredFile known;                     // known.txt; has an empty name if there is none

  // The remaining fields describe the run, and are set only in checkpoints.
  uint32_t sequence = 0;  // the checkpoint's number, from 1; 0 for a model
  std::string scheme;     // how the workers synchronised, such as "ssp(3)": SSP, staleness 3
  uint64_t seed = 0;
  uint32_t clock = 0;  // the slowest worker's steps since the set of nodes last changed
  uint32_t nodes = 1;
  uint32_t workers = 1;          // on each node
  uint32_t planned_workers = 1;  // the total number of workers when the job first started
  uint64_t examples = 0;         // the number of examples in an epoch
  uint64_t data = 0;             // a hash of the training data
  // Whether the files hold the workers' own copies of the model (replicas) instead of shards.
  bool averages = false;
  std::vector<StoredFile> replicas;  // by node
  StoredProgress progress_log;       // which work is done
  std::vector<EpochRecord> epochs;   // statistics of the finished epochs
  StoredFile program_file;           // the user program's state; has an empty name if there is none
  std::string program_note;          // opaque bytes that the program stored with that file

  std::vector<StoredFile> files() const;  // all but manifest.json
  uint64_t bytes() const;                 // of these files
  // The number of blocks (parts of the training data) that were already done in the unfinished
  // epoch when the checkpoint was taken.
  size_t blocks_done_in_epoch() const;
  // The number of finished epochs.
  uint32_t epoch() const { return static_cast<uint32_t>(epochs.size()); }
};

// Makes a StoredTable for each of the job's tables in `data.tables`, leaving `shards` and `names`
// empty.
std::vector<StoredTable> stored_tables(const JobData& data);

// The text ends with a checksum of itself.
std::string to_json(const Manifest& manifest);

// Throws Error, whose text begins with `path`, if the text is not a manifest, is damaged, has an
// unsupported version or is inconsistent. Set `part` for the partial manifest of a single node,
// which lists only that node's shards.
Manifest parse_manifest(std::string_view text, const std::string& path, bool part = false);

// The names of the files that are listed at the top. `rank` is the N in them.
std::string shard_name(const std::string& table, uint32_t rank);
std::string replicas_name(uint32_t rank);
std::string names_file_name(const std::string& table);

}  // namespace hemiola
