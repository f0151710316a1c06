// The manifest of a saved model or checkpoint lists every file with its size and checksum. It is
// written last, so a folder without one is incomplete. N is the node that wrote a file:
//
//   manifest.json            this structure, as JSON
//   TABLE.N.safetensors      a shard: keys, values (rows x columns) and any optimiser state. Each
//                            row is in one shard; a sparse table's rows are grouped by a hash of
//                            the key. One saved during training is TABLE-EPOCH.N.safetensors.
//   names.TABLE.txt          one line per row, if the rows have names
//   known.txt                optional text that predictions need (Description::known)
//   workers.N.safetensors    replaces the shards in a checkpoint of averaged tables
//   position.bin             in a checkpoint: where the program is, and its registered state
//   state.EXTENSION or       in a checkpoint: state that the program keeps outside the tables,
//   NAME.safetensors         under a name of its choice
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

// Whether the folder holds a complete checkpoint or model. False if `folder` is an empty string.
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
  uint32_t rows = 0;           // 0 for a sparse table
  uint32_t columns = 0;        // floats of a row that belong to the model
  uint32_t state_columns = 0;  // floats of a row that belong to the optimiser
  std::vector<RowKind> kinds;  // what ranges of rows stand for, such as users and then items
  StoredFile names;            // has an empty name if the rows are only numbered
  std::vector<Shard> shards;
  // The optimizer that the state belongs to, such as "adagrad"; empty if updates are simply added.
  std::string optimizer = {};
  // As in JobTable (row_names.h). The stamps are the last of the state columns.
  bool exactly_once = false;
  uint32_t stamp_columns = 0;
  // If the table stores a Run::replica(), its length, which may not fill the last row; otherwise 0.
  uint64_t replica_values = 0;

  bool sparse() const { return rows == 0; }
  uint64_t rows_in_shards() const;
  uint32_t row_length() const { return columns + state_columns; }
  bool operator==(const StoredTable&) const = default;
};

class ProgressLog;

// Holds a ProgressLog by value without exposing its definition.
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
  static constexpr uint32_t kVersion = 4;  // which differs from 3 only in `position_file`

  std::string job;                              // the job's name
  std::string model;                            // the type of model (the setting model.kind)
  std::map<std::string, std::string> settings;  // of the job, as text, except for cluster.*
  std::map<std::string, double> facts;  // numbers needed to use the model, such as the mean rating
  std::vector<StoredTable> tables;      // in order of their numbers (TableId)
  StoredFile known;                     // known.txt; has an empty name if there is none

  // The remaining fields describe the run, and are set only in checkpoints.
  uint32_t sequence = 0;  // the checkpoint's number, from 1; 0 for a model
  std::string scheme;     // such as "ssp(3)"
  uint64_t seed = 0;
  uint32_t clock = 0;  // the slowest worker's steps since the last membership change
  uint32_t nodes = 1;
  uint32_t workers = 1;          // on each node
  uint32_t planned_workers = 1;  // the total number of workers when the job first started
  uint64_t examples = 0;         // the number of examples in an epoch
  uint64_t data = 0;             // a hash of the training data
  // Whether the files hold replicas instead of shards.
  bool averages = false;
  std::vector<StoredFile> replicas;  // by node
  StoredProgress progress_log;
  std::vector<EpochRecord> epochs;  // statistics of the finished epochs
  StoredFile position_file;
  StoredFile program_file;   // the user program's state; has an empty name if there is none
  std::string program_note;  // opaque bytes that the program stored with that file
  StoredFile grid_file;      // the state of compressed exact steps; may have an empty name too

  std::vector<StoredFile> files() const;  // all but manifest.json
  uint64_t bytes() const;                 // of these files
  // The number of blocks that are done in the unfinished epoch.
  size_t blocks_done_in_epoch() const;
  // The number of finished epochs.
  uint32_t epoch() const { return static_cast<uint32_t>(epochs.size()); }
};

// Describes `data.tables`, leaving `shards` and `names` empty.
std::vector<StoredTable> stored_tables(const JobData& data);

// The text ends with a checksum of itself.
std::string to_json(const Manifest& manifest);

// Throws Error, whose text begins with `path`, if the text is not a manifest, is damaged, has an
// unsupported version or is inconsistent.
Manifest parse_manifest(std::string_view text, const std::string& path);

// The names of the files that are listed at the top. `rank` is the N in them.
std::string shard_name(const std::string& table, uint32_t rank);
std::string replicas_name(uint32_t rank);
std::string names_file_name(const std::string& table);

}  // namespace hemiola
