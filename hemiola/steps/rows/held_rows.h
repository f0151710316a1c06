// The partitions that one node holds, as they are at the start of its open step. They survive
// membership changes.
//
// Everything here is a function of the committed steps alone, including the order of the rows, the
// counts for `admit_after` and the time at which a row expires. All copies are therefore equal.
//
// Thread safety: it belongs to the event loop, except where noted.
#pragma once

#include <algorithm>
#include <atomic>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "hemiola/steps/options.h"
#include "hemiola/steps/rows/messages.h"
#include "hemiola/table/recovery/row_source.h"
#include "hemiola/table/store/partition_view.h"
#include "hemiola/table/store/row_targets.h"

namespace hemiola::steps {

class HeldRows {
 public:
  explicit HeldRows(const Options& options);

  // The rows with which the job starts. Without a source they have their initial values.
  struct Origin {
    std::unique_ptr<RowSource> source = nullptr;
    uint64_t bytes = 0;
  };
  void set_origin(Origin origin) { origin_ = std::move(origin); }
  RowStatus status() const;
  RowResult result_of(uint64_t step) const;
  const PartitionSet& held() const { return held_; }
  uint64_t bytes_of_all_partitions() const {  // an estimate
    return bytes * kPartitions / std::max<size_t>(held_.count(), 1);
  }

  void load_from_origin(uint32_t partition);
  void write_copy(uint32_t partition, Writer& out) const;
  void install_copy(uint32_t partition, Reader& in);
  void drop(uint32_t partition);

  // Rows that are not stored here get their initial values.
  void read(TableId table, std::span<const Key> keys, const table::RowTargets& out);
  void read_initial(TableId table, std::span<const Key> keys, const table::RowTargets& out) const;
  // Applies `update` and lets rows expire. Throws NonFiniteValue.
  void commit(uint64_t step);

  // The open step's mean gradients of all held rows, once they are known.
  std::optional<std::vector<RowGradient>> update;
  // Each partition is saved by one of its holders.
  PartitionSet to_save;
  // False in a node that has joined, until it holds rows and every row has two copies.
  bool has_been_filled = false;

  // The program may call these between two steps. With `freezes`, the views stay valid and
  // unchanged during later steps, at a cost of frozen_bytes().
  std::vector<PartitionView> views_to_save(TableId table, bool freezes);
  uint64_t frozen_bytes() const;

  // Any thread may use these.
  std::atomic<uint64_t> bytes = 0, room = 0, memory_limit = 0;  // see RowMemory
  std::atomic<double> share_to_save = 0;                        // of its partitions
  std::atomic<bool> can_make_room = false;  // it has second copies, or is handing rows over

 private:
  struct Table;

  void for_each_table(uint32_t partition, const auto& action) const;
  void count_bytes();
  void apply(const RowGradient& gradient, uint64_t step);
  void expire(Table& table, uint64_t step);

  const Sabotage sabotage_;
  std::vector<std::shared_ptr<Table>> tables_;  // shared with the views
  PartitionSet held_;
  std::optional<Origin> origin_;  // until the first commit
};

}  // namespace hemiola::steps
