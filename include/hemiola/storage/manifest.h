// What is saved in a folder: a model, or a checkpoint, which has the state of the run too.
//
//   manifest.json            written last: without it there is nothing
//   TABLE.N.safetensors      a shard: keys (row numbers), values (rows x columns), state (rows x
//                            state columns, if any). Each row is in one shard
//   names.TABLE.txt          a line for each row, if rows have names
//   known.txt                what answers leave out, if the model has such a list
//   workers.N.safetensors    checkpoints under averages have these instead of shards: see
//                            replicas_of() in shard_content.h
//
// docs/guides/using-a-model.md describes the format for readers without this program.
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

// Its size and checksum are compared before it is used.
struct StoredFile {
  std::string name;  // in the same folder
  uint64_t bytes = 0;
  uint32_t crc32 = 0;

  bool operator==(const StoredFile&) const = default;
};

// Some rows of a table, whichever node wrote them.
struct Shard {
  StoredFile file;
  uint32_t rows = 0;

  bool operator==(const Shard&) const = default;
};

struct StoredTable {
  std::string name;
  uint32_t rows = 0;
  uint32_t columns = 0;        // floats of a row that belong to the model
  uint32_t state_columns = 0;  // floats of a row that belong to the optimiser
  std::vector<RowKind> kinds;  // as in JobTable
  StoredFile names;            // empty name: rows have only numbers
  std::vector<Shard> shards;

  uint32_t row_length() const { return columns + state_columns; }
  bool operator==(const StoredTable&) const = default;
};

class ProgressLog;

// Holds the engine's record of finished work by value, without exposing its definition.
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

  // The version of the file that was read. to_json() always writes kVersion. Checkpoints of version
  // 2 have two passes for each epoch and no restart points.
  uint32_t version = kVersion;

  std::string job;
  std::string model;                            // model.kind
  std::map<std::string, std::string> settings;  // of the job, as `key=value` would set them
  std::map<std::string, double> facts;  // numbers that are needed to use the model: Task::facts
  std::vector<StoredTable> tables;      // in order of TableId
  StoredFile known;                     // empty name: there is none

  // The rest is about the run: only checkpoints have it.
  uint32_t sequence = 0;  // counts the checkpoints in their folder, from 1; 0: this is a model
  std::string scheme;
  uint64_t seed = 0;
  uint32_t clock = 0;  // of the slowest worker
  uint32_t nodes = 1;
  uint32_t workers = 1;              // on each node
  uint32_t planned_workers = 1;      // how many workers the training data were cut for
  uint64_t examples = 0;             // in a pass over the training data
  uint64_t data = 0;                 // their digest
  bool averages = false;             // has replicas instead of shards
  std::vector<StoredFile> replicas;  // by node
  StoredProgress progress_log;       // which work is done
  uint64_t cut = 0;  // hash of the plan of blocks, if the log has some of an unfinished epoch
  std::vector<EpochRecord> epochs;  // finished ones, for people

  std::vector<StoredFile> files() const;  // all but manifest.json
  uint64_t bytes() const;                 // of these files
  // Whether the checkpoint was trained on other data than those with this digest and this number of
  // examples. Version 2 used another hash function, so for it only the number can be compared.
  bool has_other_data(uint64_t digest, uint64_t example_count) const {
    return version >= 3 ? data != digest : examples != example_count;
  }
  // How many blocks of the unfinished epoch were done when the checkpoint was taken.
  size_t unfinished_blocks() const;
  uint32_t epoch() const { return static_cast<uint32_t>(epochs.size()); }
};

// The job's tables, without shards and names.
std::vector<StoredTable> stored_tables(const JobData& data);

// With a checksum of the text at its end.
std::string to_json(const Manifest& manifest);

// Throws Error, one sentence that begins with `path`, if the text is no manifest, was changed,
// has another version, or contradicts itself. `part`: a node's part, which has only some shards.
Manifest parse_manifest(std::string_view text, const std::string& path, bool part = false);

std::string shard_name(const std::string& table, uint32_t rank);
std::string replicas_name(uint32_t rank);
std::string names_file_name(const std::string& table);

}  // namespace hemiola
