// A worker's access to a *rotated* table: one whose few large partitions move as a whole to the
// node that needs them next, as in DSGD (rotation/rotation.h). Each key names a partition. A step
// uses only a few partitions, so every access is a call to the event loop, which knows where they
// are. table_access.h describes the methods.
#pragma once

#include "hemiola/table/access/table_access.h"

namespace hemiola::table {

class RotatedAccess final : public TableAccess {
 public:
  // `table` is the node's state of the table, and `calls` posts requests to the event loop.
  RotatedAccess(NodeTable& table, CallPoster& calls, TableStats& stats);

  FetchCall* begin_pull(ReadTime time, ReadKind kind, std::span<const Key> keys,
                        RowTargets out) override;
  FetchCall* continue_pull() override { return nullptr; }
  void prepare_push(ReadTime time, std::span<const Key> keys) override;
  void push(std::span<const Key> keys, std::span<const float> updates, OptimizerStep step,
            TablePush* report) override;
  bool reports_pushes() const override { return false; }
  void rows(ReadTime time, std::span<const Key> keys, Access access,
            std::span<float*> out) override;
  // Sets out[i] to 1 if this node currently owns partition keys[i], and otherwise to 0.
  void here(ReadTime time, std::span<const Key> keys, std::span<uint8_t> out) override;
  // Returns the keys to prefetch, which are all of `keys` without repetitions.
  std::vector<Key> keys_to_announce(std::span<const Key> keys) override;
  // The worker no longer uses the pointers that rows() has returned.
  void give_up_rows(RowUses&) override { holds_rows_ = false; }
  bool holds_rows() const override { return holds_rows_; }

 private:
  NodeTable& table_;
  CallPoster& calls_;
  TableStats& stats_;
  FetchCall fetch_;
  bool holds_rows_ = false;
  std::vector<float*> pointers_;
};

}  // namespace hemiola::table
