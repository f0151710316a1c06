// Saves a model that is distributed over several nodes, without gathering it on one of them. The
// model consists of tables (matrices), and each of their rows is owned by one node. Every node
// writes the rows that it owns to files called shards, and node 0 adds the manifest, which lists
// the model's files (manifest.h). ModelReader puts the shards together again.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "hemiola/io/safetensors.h"
#include "hemiola/storage/manifest.h"
#include "hemiola/storage/names_file.h"
#include "hemiola/storage/shard.h"
#include "hemiola/table/table_set.h"

namespace hemiola {

// One node's part in saving a model. The nodes go through kSteps steps in lockstep. After each step
// the caller sums the results of step() over all nodes, which also acts as a barrier:
//
//   0. Each node writes its shards under temporary names.
//   1. Node 0 writes the manifest under a temporary name, and removes the folder's old model if
//      its file names collide with those of the new one.
//   2. Each node renames its shards. finish() then *publishes* the manifest, that is, gives it its
//      final name.
//
// An old model thus stays until every node has written its part of the new one. The same object can
// run the steps again, which replaces the saved model.
//
// REQUIRES: no worker trains from the first step until finish().
class ModelSaver {
 public:
  static constexpr uint32_t kSteps = 3;

  // `base_manifest` is the manifest to write, to which this class adds the list of tables. `data`
  // describes the tables, including the names of their rows (such as words or user ids), and
  // `tables` holds this node's rows. `known` is called on node 0 only. It passes to `write`, piece
  // by piece, a text that is saved with the model and says what the training data contained, such
  // as the triples of a knowledge graph (ModelReader::known()). `store` is the interface to the
  // file system.
  using KnownText = std::function<void(const std::function<void(std::string_view)>& write)>;
  ModelSaver(std::string folder, Manifest base_manifest, JobData data, const TableSet& tables,
             KnownText known = {}, const FileStore& store = disk());

  // Adds the epoch to the shards' file names, for models that are replaced during the run, so that
  // a complete model exists at all times. Call it on all nodes before the first step. 0 says that
  // the model belongs to no particular epoch.
  void set_epoch(uint32_t epoch);
  // On node 0: returns the set_epoch() value of the model in the folder, or 0 if there is none.
  uint32_t epoch_in_folder() const;

  // Sets the rows that step 0 writes the next time it runs, one entry for each table. They come
  // from tables_at_rest() (shard.h), which waits until no rows are in transit between nodes.
  // Without this call step 0 writes the rows that the node owns at that time.
  void set_shards(std::vector<ShardContent> shards) { contents_ = std::move(shards); }

  // Call this on node 0 before any node takes the first step. A node that was removed from the job
  // in the middle of saving may still be running; this call deletes its temporary files, so that it
  // can no longer change the model.
  void fence();

  // How many numbers step() returns.
  size_t length() const;

  // Performs step `number`. `sums` holds the summed results of the previous step, through which
  // nodes learn that saving has failed on one of them.
  std::vector<double> step(uint32_t number, std::span<const double> sums);

  // Call this with the summed results of the last step. Node 0 then publishes the files of row
  // names and the manifest. Throws Error if saving has failed on this node. Node 0 also throws if
  // another node's shards are not in the folder. The node's temporary files are then removed.
  void finish(std::span<const double> sums);

  const std::string& folder() const { return folder_; }
  // The size of all files except the manifest. It is 0 until finish() has published a manifest,
  // which happens only on node 0, and only if saving has succeeded on all nodes.
  uint64_t bytes() const { return bytes_; }

 private:
  // Whether this is node 0. place() gives this node's position among the job's nodes.
  bool is_leader() const { return tables_.place().self.value == 0; }
  // Where the row count, size and checksum of a shard are among the numbers that step() returns.
  size_t result_index(size_t table, uint32_t node) const;
  void write_shards(std::span<double> out);
  void record_shards(std::span<const double> sums);  // lists all nodes' shards in the manifest
  std::string shard_of(size_t table, uint32_t node) const;  // the shard's file name
  void remove_old_model();
  void write_texts();  // the row names, and the text from `known`
  void write_known();
  void draft_manifest();  // writes the manifest under a temporary name

  const std::string folder_;
  Manifest manifest_;
  const JobData data_;
  const TableSet& tables_;
  const KnownText known_;
  const FileStore& store_;
  uint32_t epoch_ = 0;
  std::vector<ShardContent> contents_;  // by table; see set_shards()
  std::vector<std::string> old_;        // files that no model needs once the new one is published
  std::vector<std::unique_ptr<SafetensorsWriter>> shards_;  // by table, until they are renamed
  // On node 0: the other files that still have temporary names, with the manifest last.
  Drafts drafts_;
  std::string failure_;  // why saving has failed on this node; empty if it has not
  ErrorCode failure_code_ = ErrorCode::invalid_input;
  std::optional<std::string> fenced_;  // the manifest that fence() saw; step 1 fails if it changes
  uint64_t bytes_ = 0;
};

}  // namespace hemiola
