// The rows of other nodes that one worker has requested for one step. They stay in their
// RowRequests, where the worker applies those of its pushes that they lack.
#pragma once

#include "hemiola/table/node_table.h"
#include "hemiola/table/store/key_index.h"

namespace hemiola::table {

class StepRows {
 public:
  struct Row {
    float* values = nullptr;
    const RowRequest* request = nullptr;
  };

  // The rows' memory counts towards `bytes_in_use` until they are destroyed.
  StepRows(const NodeTable& table, Clock needed, std::atomic<size_t>& bytes_in_use)
      : table_(table), needed_(needed), bytes_in_use_(bytes_in_use) {}
  ~StepRows() { bytes_in_use_ -= bytes_of(rows_.size(), table_); }
  StepRows(const StepRows&) = delete;
  StepRows& operator=(const StepRows&) = delete;

  static size_t bytes_of(size_t rows, const NodeTable& table);
  // A step is *overgrown* if it has grown by a quarter since its last announcement.
  void note_announced() { announced_rows_ = rows_.size(); }
  bool is_overgrown() const { return 4 * rows_.size() > 5 * announced_rows_; }

  Clock needed() const { return needed_; }
  void reserve(size_t rows) { index_.reserve(rows), rows_.reserve(rows); }
  bool contains(Key key) const { return index_.find(key) != KeyIndex::kAbsent; }
  const Row& operator[](uint32_t slot) const { return rows_[slot]; }

  // These return the request that the caller must send, or null. add() requests the rows that are
  // missing, and appends the slots of all `keys`. renew() requests again those that are not
  // missing.
  std::shared_ptr<RowRequest> add(NodeId owner, std::span<const Key> keys,
                                  std::vector<uint32_t>& slots);
  std::shared_ptr<RowRequest> renew(NodeId owner, std::span<const Key> keys);
  const std::vector<const RowRequest*>& unanswered();

  // Returns false if so many pushes have accumulated that it is cheaper to fetch the rows again.
  bool note_pushes(std::span<const std::shared_ptr<RemoteUpdates>> pushes);
  // Makes the rows ready for reading. REQUIRES: unanswered() is empty.
  void replay_pushes();

 private:
  // REQUIRES: the index gives `keys` the next free slots.
  std::shared_ptr<RowRequest> make_request(NodeId owner, std::vector<Key> keys);

  const NodeTable& table_;
  const Clock needed_;
  std::atomic<size_t>& bytes_in_use_;
  size_t announced_rows_ = 0;
  KeyIndex index_;         // of slots
  std::vector<Row> rows_;  // by slot
  std::vector<std::shared_ptr<RowRequest>> requests_;
  std::vector<const RowRequest*> unanswered_;  // some may have been answered meanwhile
  // The worker's pushes since the first request or the last replay. Earlier ones reach the owner
  // before any further request.
  std::vector<std::shared_ptr<RemoteUpdates>> pushes_;
  size_t pushed_rows_ = 0;
};

}  // namespace hemiola::table
