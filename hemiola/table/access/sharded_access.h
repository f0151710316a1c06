// What CachedAccess and StepAccess have in common. The worker reads and updates its node's own rows
// itself, so the workers of a node do this in parallel.
#pragma once

#include "hemiola/table/access/table_access.h"

namespace hemiola::table {

class ShardedAccess : public TableAccess {
 public:
  ShardedAccess(TableSet& tables, NodeTable& table, CallPoster& calls, TableStats& stats);

  FetchCall* begin_pull(ReadTime time, ReadKind kind, KeyBatch& batch, RowTargets out) final;
  FetchCall* continue_pull() final;
  // Sums the updates of each key. Throws Error if a gradient is not finite.
  void prepare_push(ReadTime time, std::span<const Key> keys,
                    std::span<const float> updates) override;
  void push(OptimizerStep step, TablePush* report) override;
  bool reports_pushes() const final { return !table_.is_local; }

 protected:
  // A long pull is done in several rounds, to limit the memory of the rows in flight.
  struct Round {
    ReadTime time;
    KeyBatch* batch = nullptr;
    bool is_last = false;  // the own rows are read after the last round, when they are freshest
    std::span<const KeyBatch::Part> parts;
    std::span<const Key> keys;  // of these parts
    RowTargets out;             // for these keys
  };
  // Returns whether `fetch_` must be done before end_round(), which completes `round.out`.
  virtual bool begin_round(const Round& round) = 0;
  virtual void end_round(const Round& round) = 0;

  // Whether the event loop must pass changes of owned rows on to backups or subscribers.
  bool reports_changes() const {
    return tables_.place().nodes > 1 && (tables_.has_backups || table_.policy.has_subscriptions());
  }
  void count_own_rows(ReadTime time, size_t rows);

  TableSet& tables_;
  NodeTable& table_;
  CallPoster& calls_;
  TableStats& stats_;
  FetchCall fetch_;
  KeyBatch* pushed_ = nullptr;  // from prepare_push() on

 private:
  FetchCall* pull_rounds();
  void read_own_rows();

  Round round_;
  size_t parts_read_ = 0;
  RowTargets out_;
  std::vector<MutableBytes> sums_;  // for each remote part of `pushed_`, and then for its own keys
  std::vector<float*> sum_of_;      // by key of `pushed_`
  std::vector<float> initial_;      // the initial value of a row that does not exist yet
};

}  // namespace hemiola::table
