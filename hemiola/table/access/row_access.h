// A worker's access to a distributed parameter table whose rows are cached one by one
// (row_service.h).
//
// The worker looks for each row in the partitions (groups of rows) that its node owns, and then in
// the node's cache. It asks the node's event loop to fetch only the remaining rows. The worker also
// applies its pushes (updates) to the node's own rows itself, so the workers of a node do all this
// in parallel. table_access.h describes the public methods.
#pragma once

#include "hemiola/table/access/table_access.h"
#include "hemiola/table/store/row_finder.h"

namespace hemiola::table {

class RowAccess final : public TableAccess {
 public:
  RowAccess(TableSet& tables, NodeTable& table, CallPoster& calls, TableStats& stats);
  ~RowAccess() override;

  FetchCall* begin_pull(ReadTime time, ReadKind kind, std::span<const Key> keys,
                        RowTargets out) override;
  FetchCall* continue_pull() override;
  void prepare_push(ReadTime time, std::span<const Key> keys) override;
  void push(std::span<const Key> keys, std::span<const float> updates, OptimizerStep step,
            TablePush* report) override;
  bool reports_pushes() const override { return !table_.is_local; }
  void rows(ReadTime time, std::span<const Key> keys, Access access,
            std::span<float*> out) override;
  void here(ReadTime time, std::span<const Key> keys, std::span<uint8_t> out) override;
  std::vector<Key> keys_to_announce(std::span<const Key> keys) override;
  void give_up_rows(RowUses& uses) override { std::swap(uses, uses_); }
  bool holds_rows() const override {
    return !uses_.owned.empty() || !uses_.written.empty() || !uses_.read.empty();
  }

 private:
  // Workers use the rows of this partition directly in the owner's storage, and not through the
  // cache.
  bool is_in_place(uint32_t partition) const { return in_place_[partition] != 0; }
  // Whether the event loop must be told when this worker changes a row that this node owns, so that
  // it can update the backup and other nodes' copies.
  bool reports_changes() const {
    return tables_.place().nodes > 1 && (tables_.has_backups || table_.policy.has_subscriptions());
  }
  // A pull that may wait copies this node's rows afterwards, when they are fresher.
  bool copies_while_finding() const { return table_.is_local && table_.options.spec.sparse(); }
  // Fills own_. With `creates` it may create missing rows.
  void find_own(std::span<const Key> keys, bool creates);
  void list_remote_keys(ReadTime time, std::span<const Key> keys);
  // Calls use(position, slot) for each remote key with a fresh copy, where `slot` is the copy's
  // index in the cache. Lists the others in `fetch_`.
  template <class Use>
  void find_copies(ReadTime time, Use&& use);
  size_t missing_rows() const { return fetch_.keys.size() + fetch_.leased_out.size(); }
  void count_fetched(ReadTime time);
  // Reads parts of `pull_` until one has to wait for `fetch_`, and returns that.
  FetchCall* pull_parts();
  void finish_part();
  // Fills updates_.
  void sum_repeated(std::span<const float> updates);

  TableSet& tables_;
  NodeTable& table_;
  RowCache& cache_;
  CallPoster& calls_;
  TableStats& stats_;
  std::vector<uint8_t> in_place_;  // by partition
  RowFinder finder_;
  RowUses uses_;     // the rows to which the worker holds pointers
  FetchCall fetch_;  // the request to the event loop for missing rows
  // What is left of the current pull.
  struct Pull {
    ReadTime time;
    std::span<const Key> keys;
    std::span<const OwnedRow> own;  // by key
    RowTargets out;
  } pull_;

  // Scratch space. Positions are those in the caller's list of keys.
  std::span<const OwnedRow> own_;  // by position
  std::vector<Key> remote_keys_;
  std::vector<uint32_t> remote_positions_;
  std::vector<uint32_t> slots_;
  std::vector<uint32_t> fetched_positions_;
  std::vector<const float*> updates_;  // by distinct key: the sum of its updates
  std::vector<float*> sum_of_;         // by distinct key: its part of sums_, if it repeats
  std::vector<float> sums_;
  std::vector<float> initial_;
  std::vector<float*> pointers_;
};

}  // namespace hemiola::table
