// Looks up owned rows for one local worker or one other node. An update usually follows a read of
// the same keys, so find_or_create() reuses the result of the earlier find().
#pragma once

#include <utility>

#include "hemiola/table/store/recent_lists.h"
#include "hemiola/table/store/row_store.h"

namespace hemiola::table {

// See RowStore::find() and RowStore::create_missing(). A result is valid until the next call.
class RowFinder {
 public:
  explicit RowFinder(RowStore& store) : store_(&store) {}

  std::span<OwnedRow> find(std::span<const Key> keys, const RowTargets* copies = nullptr) {
    forget_moved_rows();
    // A dense table needs no search, so the result is not worth remembering.
    std::vector<OwnedRow>& rows =
        recent_.add(store_->partitioning().sparse() ? keys : keys.first(0));
    if (rows.size() < keys.size()) rows.resize(keys.size());
    store_->find(keys, rows, copies);
    return std::span(rows).first(keys.size());
  }

  std::span<OwnedRow> find_or_create(std::span<const Key> keys) {
    forget_moved_rows();
    std::vector<OwnedRow>* const known = recent_.find(keys);
    std::vector<OwnedRow>& rows = known ? *known : recent_.add({});
    if (rows.size() < keys.size()) rows.resize(keys.size());
    if (!known) store_->find(keys, rows);
    store_->create_missing(keys, rows);
    return std::span(rows).first(keys.size());
  }

 private:
  void forget_moved_rows() {
    if (std::exchange(removals_, store_->removals()) != store_->removals()) recent_ = {};
  }

  RowStore* store_;
  uint64_t removals_ = 0;  // the store's count of removals when recent_ was last checked
  RecentLists<std::vector<OwnedRow>> recent_;
};

}  // namespace hemiola::table
