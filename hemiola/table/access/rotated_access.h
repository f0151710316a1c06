// A worker's access to a *rotated* table. That is a matrix of parameters which is cut into a few
// large partitions, each of which moves as a whole to the node that needs it next, as in
// distributed SGD for matrix factorisation (DSGD; see rotation/rotation.h). A key is the number of
// a partition, and here a "row" is a whole partition. A training step uses only a few partitions,
// so every access is a request to the node's event loop, the thread that handles its messages and
// knows where the partitions are. table_access.h describes the methods in full.
#pragma once

#include "hemiola/table/access/table_access.h"

namespace hemiola::table {

class RotatedAccess final : public TableAccess {
 public:
  // `table` is the node's state of the table, and `calls` posts requests to the event loop.
  // `stats` counts the accesses to partitions that were local, and to those that had to be fetched.
  RotatedAccess(NodeTable& table, CallPoster& calls, TableStats& stats);

  // A *pull* reads rows. This waits until the partitions are on this node, and copies them into the
  // array that `out` describes. It returns nullptr, which means that no request is left for the
  // caller to wait for. `time.clock`, here and below, is the number of steps that the worker has
  // completed. `kind` is ignored.
  FetchCall* begin_pull(ReadTime time, ReadKind kind, std::span<const Key> keys,
                        RowTargets out) override;
  FetchCall* continue_pull() override { return nullptr; }
  // A *push* updates rows. prepare_push() waits until the partitions are on this node, and push()
  // then adds `updates` to them, ignoring `step` (the learning rate). Other kinds of table describe
  // in `report` what the event loop still has to do for a push. Here nothing is left to do, so
  // `report` is unused and reports_pushes() is false.
  void prepare_push(ReadTime time, std::span<const Key> keys) override;
  void push(std::span<const Key> keys, std::span<const float> updates, OptimizerStep step,
            TablePush* report) override;
  bool reports_pushes() const override { return false; }
  // Waits until the partitions are on this node, and sets `out` to pointers to them. `access` says
  // whether the worker will read or write them.
  void rows(ReadTime time, std::span<const Key> keys, Access access,
            std::span<float*> out) override;
  // Sets out[i] to 1 if partition keys[i] is currently on this node, and otherwise to 0.
  void is_available(ReadTime time, std::span<const Key> keys, std::span<uint8_t> out) override;
  // The worker will use `keys` soon. Returns those that the event loop should prefetch, which are
  // all of them, without repetitions.
  std::vector<Key> keys_to_announce(std::span<const Key> keys) override;
  // The worker no longer uses the pointers that rows() has returned. The argument is unused.
  void release_rows(RowUses&) override { holds_rows_ = false; }
  bool holds_rows() const override { return holds_rows_; }

 private:
  NodeTable& table_;
  CallPoster& calls_;
  TableStats& stats_;
  FetchCall fetch_;  // the request to the event loop for partitions
  bool holds_rows_ = false;
  std::vector<float*> pointers_;  // to the partitions of the current pull or push
};

}  // namespace hemiola::table
