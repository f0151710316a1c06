// A worker's access to a distributed parameter table whose rows are cached one by one
// (row_service.h). Tables whose rows move between nodes in whole groups use RotatedAccess instead.
// Rows are addressed by keys, and each is stored by one node, its owner.
//
// The worker looks for each row in the partitions (groups of rows) that its node owns, and then in
// the node's cache. It asks the node's event loop to fetch only the remaining rows. The worker also
// applies its pushes (updates) to the node's own rows (those that it owns) itself, so the workers
// of a node do all this in parallel.
//
// A ReadTime says which training steps' updates the rows must contain. A table is *local*
// (NodeTable::is_local) if this node is the only one and its workers apply all their updates
// themselves, without the event loop. table_access.h describes the public methods in detail.
#pragma once

#include "hemiola/table/access/table_access.h"
#include "hemiola/table/store/row_finder.h"

namespace hemiola::table {

class RowAccess final : public TableAccess {
 public:
  // `tables` is the node's state of all tables and `table` that of this one. `calls` posts requests
  // to the event loop. `stats` counts the accesses to local and remote rows.
  RowAccess(TableSet& tables, NodeTable& table, CallPoster& calls, TableStats& stats);
  ~RowAccess() override;

  // A *pull* copies rows into the array that `out` describes. Both methods return nullptr when the
  // pull is complete, and otherwise a request that the event loop must serve before continue_pull()
  // is called. `kind` says whether the node may *subscribe* to the rows, so that their owners send
  // it later changes. It matters only for a sparse table, which creates rows on first use.
  FetchCall* begin_pull(ReadTime time, ReadKind kind, std::span<const Key> keys,
                        RowTargets out) override;
  FetchCall* continue_pull() override;
  // A push waits only in prepare_push(), and only if the job has several workers and the table must
  // be bitwise reproducible. Owners then apply updates only at the end of a training step, so
  // prepare_push() fetches the rows into the cache, where the worker can see its own updates.
  // push() takes the same keys, with the learning rate in `step`. If reports_pushes() is true, it
  // fills `report` for the event loop with the updates that it has not applied itself and, if
  // reports_changes(), with the own rows that it has changed.
  void prepare_push(ReadTime time, std::span<const Key> keys) override;
  void push(std::span<const Key> keys, std::span<const float> updates, OptimizerStep step,
            TablePush* report) override;
  bool reports_pushes() const override { return !table_.is_local; }
  // Returns pointers to the rows, which the worker holds until release_rows(). `access` says
  // whether it only reads the rows or also changes them.
  void rows(ReadTime time, std::span<const Key> keys, Access access,
            std::span<float*> out) override;
  // Sets out[i] to 1 if the row of keys[i] can be used without waiting, and otherwise to 0. If the
  // node is set to keep copies of all rows and has room for them, every row counts as available.
  void is_available(ReadTime time, std::span<const Key> keys, std::span<uint8_t> out) override;
  // The worker will use `keys` soon. Returns those that the event loop must know about, for example
  // to prefetch their rows.
  std::vector<Key> keys_to_announce(std::span<const Key> keys) override;
  // Ends the use of the pointers from rows(), and moves the list of those rows into `uses`, which
  // must be empty.
  void release_rows(RowUses& uses) override { std::swap(uses, uses_); }
  // Whether release_rows() has any rows to list.
  bool holds_rows() const override {
    return !uses_.owned.empty() || !uses_.written.empty() || !uses_.read.empty();
  }

 private:
  // Whether workers use the rows of this partition directly in this node's storage, and not through
  // the cache.
  bool is_in_place(uint32_t partition) const { return in_place_[partition] != 0; }
  // Whether the event loop must be told when this worker changes a row that this node owns, so that
  // the change reaches the row's backup on another node and the nodes that have subscribed to the
  // row.
  bool reports_changes() const {
    return tables_.place().nodes > 1 && (tables_.has_backups || table_.policy.has_subscriptions());
  }
  // Whether a pull copies each row as soon as it has found it. That is done for local tables that
  // are sparse. A pull that may have to wait copies this node's rows after the wait, when they are
  // fresher.
  bool copies_while_finding() const { return table_.is_local && table_.options.spec.sparse(); }
  // Looks the keys up among this node's own rows, and fills own_. With `creates` it also creates
  // missing rows (RowFinder::find_or_create()), unless the table must be bitwise reproducible and
  // is not local. Even own rows are then used through the cache.
  void find_own(std::span<const Key> keys, bool creates);
  // Fills remote_keys_ and remote_positions_, and lists in `fetch_` the own rows that are leased
  // out (see missing_rows()).
  void list_remote_keys(ReadTime time, std::span<const Key> keys);
  // Calls use(position, slot) for each key in remote_keys_ whose cached copy is fresh enough.
  // `position` is the key's index in the caller's list, and `slot` is the copy's index in the
  // cache. Lists the others in `fetch_`.
  template <class Use>
  void find_copies(ReadTime time, Use&& use);
  // The rows that the worker must wait for: those to fetch, and own rows that are *leased out*,
  // which means that another node may change them and must first give them back.
  size_t missing_rows() const { return fetch_.keys.size() + fetch_.leased_out.size(); }
  // Counts the missing rows in stats_, after they have arrived.
  void count_fetched(ReadTime time);
  // A pull is done in parts of about 4 MiB. This reads parts of `pull_` until one has missing rows,
  // and then returns `fetch_`. It returns nullptr when the pull is complete.
  FetchCall* pull_parts();
  // Copies the fetched rows and this node's own rows of the current part.
  void finish_part();
  // Adds up the updates of each key that occurs several times in a push, and fills updates_.
  void sum_repeated(std::span<const float> updates);

  TableSet& tables_;
  NodeTable& table_;
  RowCache& cache_;
  CallPoster& calls_;
  TableStats& stats_;
  std::vector<uint8_t> in_place_;  // by partition: is_in_place()
  RowFinder finder_;               // looks up this node's own rows
  RowUses uses_;                   // the rows to which the worker holds pointers
  FetchCall fetch_;                // the request to the event loop for missing rows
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
