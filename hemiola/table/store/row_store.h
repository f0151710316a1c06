// The partitions of one table that are on this node, and the look-up of their rows.
//
// Workers and the event loop use owned rows in parallel. A reader-writer lock protects the
// partitions' structure. A look-up in a sparse table takes it once for a list of keys, and
// exclusively only to create rows. NodeTable::apply() locks the values.
#pragma once

#include <memory>
#include <mutex>
#include <optional>
#include <shared_mutex>
#include <span>
#include <vector>

#include "hemiola/core/parameters.h"
#include "hemiola/table/store/partition.h"
#include "hemiola/table/store/push_counts.h"
#include "hemiola/table/store/row_targets.h"

namespace hemiola::table {

class RowStore {
 public:
  // `spec` must outlive the store, which starts without partitions.
  explicit RowStore(const TableSpec& spec, uint32_t admit_after = 1);

  const Partitioning& partitioning() const { return shape_.partitioning; }

  // Any thread may call the next five methods.

  // out[i].values is nullptr if the row does not exist or is not owned here. If `copies` is given,
  // the rows are also copied while they are in the processor's cache.
  void find(std::span<const Key> keys, std::span<OwnedRow> out,
            const RowTargets* copies = nullptr) const;
  // Completes a result of find(): creates the missing rows of owned partitions. If `admit_after` is
  // above 1, this counts as a push to each such key, and the rows that need more pushes stay
  // missing.
  void create_missing(std::span<const Key> keys, std::span<OwnedRow> out);
  // How many pushes it takes from now to create the missing row of this key.
  uint32_t pushes_to_admit(Key key) const;
  Key key_of(const OwnedRow& row) const;
  // The address and row stride of the whole table, if make_array() was called.
  std::optional<Parameters::Direct> array() const;

  // Hold lock_shared() while you read a Partition, and lock() while you add rows to one or replace
  // it.
  [[nodiscard]] std::shared_lock<std::shared_mutex> lock_shared() const {
    return std::shared_lock(mutex_);
  }
  [[nodiscard]] std::unique_lock<std::shared_mutex> lock() { return std::unique_lock(mutex_); }

  // The memory for counting pushes to missing rows. REQUIRES: lock() or lock_shared().
  size_t bytes_of_push_counts() const;
  // See PushCounts::entries(); empty if the table counts nothing. The second throws Error if they
  // are malformed. REQUIRES: a lock, as for the partition.
  std::span<const uint64_t> push_counts(uint32_t partition) const;
  void set_push_counts(uint32_t partition, std::span<const uint64_t> entries);

  // Returns the partition with this number, or nullptr if this node has no copy of it.
  Partition* partition(uint32_t number) const { return partitions_[number].get(); }
  // reset() replaces this node's copy by one with initial values, and drop() deletes it.
  Partition& reset(uint32_t number);
  void drop(uint32_t number);
  // nullptr if this node does not own the partition.
  Partition* owned(uint32_t number) const { return owned_[number]; }
  // REQUIRES: no worker runs. OwnedRow::flags are needed only if the job has other nodes.
  void own(uint32_t number, bool with_flags);
  void disown(uint32_t number);
  // REQUIRES: lock(), the partition is owned, and no worker uses the table.
  void remove_rows(uint32_t number, std::span<const uint32_t> slots);
  // The number of rows removed so far. Each removal makes all earlier results of find() invalid.
  uint64_t removals() const { return removals_; }
  // The sums of Partition::bytes(). REQUIRES: lock_shared().
  size_t owned_bytes() const { return shape_.owned_bytes; }
  size_t backup_bytes() const { return shape_.backup_bytes; }
  // Allocates all partitions of a dense table in one array.
  void make_array();

 private:
  void find_sparse(std::span<const Key> keys, std::span<OwnedRow> out,
                   const RowTargets* copies) const;
  // Counts a push to a missing row, and returns whether the row is to be created.
  bool admit(uint32_t partition, uint64_t hash);

  const uint32_t admit_after_;
  mutable std::shared_mutex mutex_;
  PartitionShape shape_;
  Arena<float> array_;  // the memory of make_array()
  std::vector<std::unique_ptr<Partition>> partitions_;
  std::vector<Partition*> owned_;        // the same, but only those that this node owns
  std::vector<PushCounts> push_counts_;  // by partition; empty if every push creates its row
  uint64_t removals_ = 0;
};

// The rows of one list of keys. A push usually follows a pull of the same keys, and then reuses the
// pull's look-up.
class FoundRows {
 public:
  // See RowStore::find() and RowStore::create_missing(). REQUIRES: `keys` are those of the earlier
  // calls since forget().
  std::span<OwnedRow> find(const RowStore& store, std::span<const Key> keys,
                           const RowTargets* copies = nullptr);
  std::span<OwnedRow> find_or_create(RowStore& store, std::span<const Key> keys);
  void forget() { removals_.reset(); }

 private:
  std::vector<OwnedRow> rows_;
  std::optional<uint64_t> removals_;  // RowStore::removals() at the last look-up
};

}  // namespace hemiola::table
