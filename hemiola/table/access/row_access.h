// A worker's access to a table that is not rotated.
//
// The worker looks for each row in its node's partitions and then in the cache, and asks the event
// loop only for the rest. It also applies its pushes to the node's own rows itself, so the workers
// of a node do all this in parallel.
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
  // Waits only if the table is strict and the job has several workers.
  void prepare_push(ReadTime time, std::span<const Key> keys) override;
  void push(std::span<const Key> keys, std::span<const float> updates, OptimizerStep step,
            TablePush* report) override;
  bool reports_pushes() const override { return !table_.is_local; }
  void rows(ReadTime time, std::span<const Key> keys, Access access,
            std::span<float*> out) override;
  // If the node replicates all rows and has room for them, every row counts as available.
  void is_available(ReadTime time, std::span<const Key> keys, std::span<uint8_t> out) override;
  std::vector<Key> keys_to_announce(std::span<const Key> keys) override;
  void release_rows(RowUses& uses) override { std::swap(uses, uses_); }
  bool holds_rows() const override {
    return !uses_.owned.empty() || !uses_.written.empty() || !uses_.read.empty();
  }

 private:
  bool is_in_place(uint32_t partition) const { return in_place_[partition] != 0; }
  // Whether the event loop must pass changes of owned rows on to backups or subscribers.
  bool reports_changes() const {
    return tables_.place().nodes > 1 && (tables_.has_backups || table_.policy.has_subscriptions());
  }
  // A pull that may have to wait copies this node's rows after the wait, when they are fresher.
  bool copies_while_finding() const { return table_.is_local && table_.options.spec.sparse(); }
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
  // Reads parts of `pull_` until one has missing rows. Returns nullptr when the pull is complete.
  FetchCall* pull_parts();
  // Copies the fetched rows and this node's own rows of the current part.
  void finish_part();
  void sum_repeated(std::span<const float> updates);

  TableSet& tables_;
  NodeTable& table_;
  RowCache& cache_;
  CallPoster& calls_;
  TableStats& stats_;
  std::vector<uint8_t> in_place_;  // by partition: workers bypass the cache
  RowFinder finder_;
  RowUses uses_;  // the rows to which the worker holds pointers
  FetchCall fetch_;
  // What is left of the current pull.
  struct Pull {
    ReadTime time;
    std::span<const Key> keys;
    std::span<const OwnedRow> own;  // by position in `keys`: the row, if this node has it
    RowTargets out;
  } pull_;

  // Scratch space. Positions are those in the caller's list of keys.
  std::span<const OwnedRow> own_;            // by position: the row, if this node has it
  std::vector<Key> remote_keys_;             // the keys whose rows are used through the cache
  std::vector<uint32_t> remote_positions_;   // their positions
  std::vector<uint32_t> slots_;              // their indices in the cache
  std::vector<uint32_t> fetched_positions_;  // the positions of the keys in fetch_
  std::vector<const float*> updates_;        // by distinct key: the sum of its updates
  std::vector<float*> sum_of_;               // by distinct key: its part of sums_, if it repeats
  std::vector<float> sums_;
  std::vector<float> initial_;    // the initial value of a row that does not exist yet
  std::vector<float*> pointers_;  // receives the result of rows() in prepare_push()
};

}  // namespace hemiola::table
