// A worker's access to a rotated table (rotation/rotation.h). A key is the number of a partition,
// and a "row" is a whole partition. A step uses only a few of them, so every access is a call to
// the event loop.
#pragma once

#include "hemiola/table/access/table_access.h"

namespace hemiola::table {

class RotatedAccess final : public TableAccess {
 public:
  RotatedAccess(NodeTable& table, CallPoster& calls, TableStats& stats);

  // Waits for the partitions itself, and so always returns nullptr.
  FetchCall* begin_pull(ReadTime time, ReadKind kind, KeyBatch& batch, RowTargets out) override;
  FetchCall* continue_pull() override { return nullptr; }
  void prepare_push(ReadTime time, std::span<const Key> keys,
                    std::span<const float> updates) override;
  void push(OptimizerStep step, TablePush* report) override;
  bool reports_pushes() const override { return false; }
  void rows(ReadTime time, std::span<const Key> keys, Access access,
            std::span<float*> out) override;
  void is_available(ReadTime time, std::span<const Key> keys, std::span<uint8_t> out) override;
  std::vector<Key> announce(std::span<const Key> keys, Clock first, Clock last) override;
  void release_rows(RowUses&) override { holds_rows_ = false; }
  bool holds_rows() const override { return holds_rows_; }

 private:
  // Waits until fetch_.rows points to the partitions of `batch`.
  void fetch(ReadTime time, const KeyBatch& batch, Access access);

  NodeTable& table_;
  CallPoster& calls_;
  TableStats& stats_;
  FetchCall fetch_;
  bool holds_rows_ = false;
  std::vector<float*> pointers_;  // to the partitions of the current push
  std::span<const float> updates_;
};

}  // namespace hemiola::table
