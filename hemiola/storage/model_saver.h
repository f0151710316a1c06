// Saves a distributed model without gathering it in memory. The caller brings all nodes through
// three steps in lockstep, and may repeat them to save again:
//
//   1. The leader calls fence().
//   2. Each node writes its shards into a hidden folder of drafts, and holds them as a snapshot.
//   3. The leader fetches those that are not on its disk, and moves all into place. It removes the
//      old model first only if their file names collide.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "hemiola/storage/shard.h"
#include "hemiola/storage/snapshot_parts.h"

namespace hemiola {

// A node has one for each generation. The methods throw Error.
class ModelSaver {
 public:
  // Produces the text of ModelReader::known() piece by piece. It is called on the leader only.
  using KnownText = std::function<void(const std::function<void(std::string_view)>& write)>;
  // `seed` is the same on all nodes, and differs between generations and runs.
  ModelSaver(std::string folder, Manifest base_manifest, JobData data, uint64_t seed, uint32_t rank,
             KnownText known = {}, const FileStore& store = disk());
  ~ModelSaver() {
    if (has_drafts_) remove_drafts();  // the generation has ended during a save
  }

  // Returns the `epoch` of the model in the folder, or 0 if there is none.
  uint32_t epoch_in_folder() const;

  // Deletes all drafts, so that a leader that was removed while it saved cannot change the model.
  void fence();
  // Unless `epoch` is 0 it goes into the shards' names, so that a complete model exists even while
  // it is being replaced.
  void write(const std::vector<ShardContent>& shards, uint32_t epoch, WorkerPort& port);
  // Returns the size of all files but the manifest. REQUIRES: write() has succeeded on all nodes.
  uint64_t publish(const std::vector<Member>& members, WorkerPort& port);
  // On all nodes, when the leader has published or given up.
  void remove_drafts();

  const std::string& folder() const { return folder_; }

 private:
  std::string drafts() const;
  // Returns the files that can be removed once `manifest` is published.
  std::vector<std::string> remove_old_model(const Manifest& manifest) const;

  const std::string folder_;
  const JobData data_;
  const uint32_t rank_;
  const KnownText known_;
  const FileStore& store_;
  Manifest manifest_;  // without shards; it keeps the texts, which are written only once
  bool has_published_ = false, has_drafts_ = false;
  Snapshot written_;    // its id changes with each write()
  std::string fenced_;  // the manifest that fence() saw; publish() fails if it has changed
};

}  // namespace hemiola
