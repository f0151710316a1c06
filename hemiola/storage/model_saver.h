// Saves a distributed model without gathering it. Every node writes its shards, and node 0 adds the
// manifest.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "hemiola/storage/shard.h"
#include "hemiola/table/table_set.h"
#include "hemiola/unstable/io/safetensors.h"
#include "hemiola/unstable/storage/manifest.h"
#include "hemiola/unstable/storage/names_file.h"

namespace hemiola {

// The nodes take kSteps steps in lockstep, and the caller sums their results after each:
//
//   0. Each node writes its shards under temporary names.
//   1. Node 0 drafts the manifest, and removes the old model if their file names collide.
//   2. Each node renames its shards. finish() then publishes the manifest.
//
// An old model thus stays until the new one is written. The steps may be repeated to save again.
// REQUIRES: no worker trains from the first step until finish().
class ModelSaver {
 public:
  static constexpr uint32_t kSteps = 3;

  // Produces the text of ModelReader::known() piece by piece. It is called on node 0 only.
  using KnownText = std::function<void(const std::function<void(std::string_view)>& write)>;
  ModelSaver(std::string folder, Manifest base_manifest, JobData data, const TableSet& tables,
             KnownText known = {}, const FileStore& store = disk());

  // Puts the epoch (0: none) into the shards' names, so that a complete model exists even while it
  // is being replaced. Call it on all nodes before the first step.
  void set_epoch(uint32_t epoch);
  // On node 0: returns the set_epoch() value of the model in the folder, or 0 if there is none.
  uint32_t epoch_in_folder() const;

  // Makes the next step 0 write this result of tables_at_rest() instead of the rows owned then.
  void set_shards(std::vector<ShardContent> shards) { contents_ = std::move(shards); }

  // Call it on node 0 before any node's first step. It deletes all temporary files, so that a node
  // that was removed in the middle of saving can no longer change the model.
  void fence();

  // How many numbers step() returns.
  size_t length() const;

  // `sums` has the summed results of the previous step, which also carry failures.
  std::vector<double> step(uint32_t number, std::span<const double> sums);

  // Call this with the summed results of the last step. Node 0 then publishes the files of row
  // names and the manifest. Throws Error if saving has failed on this node. Node 0 also throws if
  // another node's shards are not in the folder. The node's temporary files are then removed.
  void finish(std::span<const double> sums);

  const std::string& folder() const { return folder_; }
  // The size of all files but the manifest. It is 0 until finish() has published that, on node 0.
  uint64_t bytes() const { return bytes_; }

 private:
  bool is_leader() const { return tables_.place().self.value == 0; }
  // Where the row count, size and checksum of a shard are among the numbers that step() returns.
  size_t result_index(size_t table, uint32_t node) const;
  void write_shards(std::span<double> out);
  void record_shards(std::span<const double> sums);  // lists all nodes' shards in the manifest
  std::string shard_of(size_t table, uint32_t node) const;  // the shard's file name
  void remove_old_model();
  void write_texts();  // the row names, and the text from `known`
  void write_known();
  void draft_manifest();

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
