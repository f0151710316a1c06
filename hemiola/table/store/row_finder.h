// Looks up rows of a parameter table by their keys. It finds only the rows that this node *owns*,
// which means that the node holds their authoritative values. Each RowFinder serves the requests of
// one local worker or of one other node.
//
// An update usually follows a read of the same keys, so find_or_create() reuses the result of the
// earlier find(). That result stays correct until the table removes rows that have not been updated
// for a configured number of training steps, because only such a removal moves rows in memory.
#pragma once

#include <utility>

#include "hemiola/table/store/recent_lists.h"
#include "hemiola/table/store/row_store.h"

namespace hemiola::table {

// Both methods return one OwnedRow for each key, whose `values` points to the row's floats. find()
// sets that pointer to null for rows that do not exist or that this node does not own.
// find_or_create() also creates the missing rows that this node owns, except those whose keys have
// had fewer updates than the table's setting `admit_after` requires (RowStore::create_missing()). A
// returned span is valid until the next call.
//
// If `copies` is given, find() also copies the rows that it finds into the array that `copies`
// describes. The table must then be sparse, which means that its keys are arbitrary 64-bit numbers.
class RowFinder {
 public:
  explicit RowFinder(RowStore& store) : store_(&store) {}

  std::span<OwnedRow> find(std::span<const Key> keys, const RowTargets* copies = nullptr) {
    forget_moved_rows();
    // In a dense table, whose keys are 0 to n - 1, rows are found without a search, so the result
    // is not worth remembering.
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
  // The results of find() for the last four lists of keys.
  RecentLists<std::vector<OwnedRow>> recent_;
};

}  // namespace hemiola::table
