// A worker's access to a table whose remote rows are cached. It looks for each row in its node's
// partitions and then in the cache, and asks the event loop only for the rest.
#pragma once

#include "hemiola/table/access/sharded_access.h"

namespace hemiola::table {

class CachedAccess final : public ShardedAccess {
 public:
  CachedAccess(TableSet& tables, NodeTable& table, CallPoster& calls, TableStats& stats);
  ~CachedAccess() override;

  // Waits only if the table is strict and the job has several workers.
  void prepare_push(ReadTime time, std::span<const Key> keys,
                    std::span<const float> updates) override;
  void rows(ReadTime time, std::span<const Key> keys, Access access,
            std::span<float*> out) override;
  // If the node replicates all rows and has room for them, every row counts as available.
  void is_available(ReadTime time, std::span<const Key> keys, std::span<uint8_t> out) override;
  std::vector<Key> announce(std::span<const Key> keys, Clock first, Clock last) override;
  void release_rows(RowUses& uses) override { std::swap(uses, uses_); }
  bool holds_rows() const override {
    return !uses_.owned.empty() || !uses_.written.empty() || !uses_.read.empty();
  }

 private:
  bool is_in_place(uint32_t partition) const { return in_place_[partition] != 0; }
  // Fills own_. With `creates` it also creates missing rows, unless the table is strict and not
  // local. Even own rows are then used through the cache.
  void find_own(std::span<const Key> keys, bool creates);
  // Also lists in `fetch_` the own rows that are leased out.
  void list_remote_keys(ReadTime time, std::span<const Key> keys);
  // Calls use(position, slot) for each key in remote_keys_ whose copy is fresh enough, and lists
  // the others in `fetch_`.
  template <class Use>
  void find_copies(ReadTime time, Use&& use);
  size_t missing_rows() const { return fetch_.keys.size() + fetch_.leased_out.size(); }
  void count_fetched(ReadTime time);
  bool begin_round(const Round& round) override;
  void end_round(const Round& round) override;

  RowCache& cache_;
  std::vector<uint8_t> in_place_;  // by partition: workers bypass the cache
  RowUses uses_;                   // the rows to which the worker holds pointers

  // Scratch space. Positions are those in the caller's list of keys.
  std::vector<OwnedRow> own_;                // by position: the row, if this node has it
  std::vector<Key> remote_keys_;             // the keys whose rows are used through the cache
  std::vector<uint32_t> remote_positions_;   // their positions
  std::vector<uint32_t> slots_;              // their indices in the cache
  std::vector<uint32_t> fetched_positions_;  // the positions of the keys in fetch_
  std::vector<float*> pointers_;             // receives the result of rows() in prepare_push()
};

}  // namespace hemiola::table
