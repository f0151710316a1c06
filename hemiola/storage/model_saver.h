// A finished model on disk: every node writes the rows that it owns, and readers put them together
// again. manifest.h lists the files.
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
#include "hemiola/table/rows/table_set.h"

namespace hemiola {

// One node's part in saving a model. The nodes go through kSteps steps together: after each step
// the results of step() are added up over all nodes, so no node goes on before all are done. An old
// model stays until the new one is on all disks.
//
// Going through the steps again replaces the model.
//
// REQUIRES: no worker trains from the first step to the end.
class ModelSaver {
 public:
  static constexpr uint32_t kSteps = 3;

  // `about`: without its tables. `known`: writes the text for ModelReader::known(), piece by piece;
  // used on node 0 only.
  using KnownText = std::function<void(const std::function<void(std::string_view)>& write)>;
  ModelSaver(std::string folder, Manifest about, JobData data, const TableSet& tables,
             KnownText known = {}, const FileStore& store = disk());

  // For models that are replaced while the run goes on: they have files of their own, so that one
  // of them is always whole. Call it before the first step, on all nodes.
  void set_epoch(uint32_t epoch);
  // On node 0: set_epoch() of the model in the folder; 0: there is none that has it.
  uint32_t epoch_there() const;

  // On node 0, before any node takes the first step. Nodes that were taken for dead while they
  // saved may wake: from now on they cannot touch the model.
  void fence();

  // How many numbers step() returns.
  size_t length() const;

  // `sums`: the summed results of the last step. A node's result tells the others if it failed.
  std::vector<double> step(uint32_t number, std::span<const double> sums);

  // Call this after the last step: node 0 writes the names and the manifest. Throws Error with
  // what failed on this node; its part is then removed.
  void finish(std::span<const double> sums);

  const std::string& folder() const { return folder_; }
  // Size of all files except the manifest; 0 until it is written, or if another node failed.
  uint64_t bytes() const { return bytes_; }

 private:
  bool leads() const { return tables_.place().self.value == 0; }
  size_t place_of(size_t table, uint32_t node) const;
  void write_shards(std::span<double> out);
  void take_shards(std::span<const double> sums);
  std::string shard_of(size_t table, uint32_t node) const;
  void remove_old_model();
  void write_texts();
  void write_known();
  void draft_manifest();

  const std::string folder_;
  Manifest manifest_;
  const JobData data_;
  const TableSet& tables_;
  const KnownText known_;
  const FileStore& store_;
  uint32_t epoch_ = 0;
  std::vector<std::string> old_;  // files that no model needs once the new one is published
  std::vector<std::unique_ptr<SafetensorsWriter>> shards_;  // by table, until committed
  Drafts drafts_;  // of the first node: the other files, the manifest last
  std::string failure_;
  std::optional<std::string> fenced_;  // the manifest in the folder at that time
  uint64_t bytes_ = 0;
};

}  // namespace hemiola
