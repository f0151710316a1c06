// The keys of a pull or push without their repetitions, and grouped by owner. In skewed data most
// keys repeat, so this saves most of the look-ups and of the traffic.
#pragma once

#include <array>
#include <span>
#include <vector>

#include "hemiola/table/store/row_store.h"

namespace hemiola::table {

struct KeyBatch {
  // The keys for one message.
  struct Part {
    NodeId owner;
    size_t first = 0;  // in KeyBatch::keys
    std::span<const Key> keys;
  };

  std::span<const Key> own_keys() const {
    return keys.first(remote.empty() ? keys.size() : remote[0].first);
  }
  std::span<const Key> remote_keys() const { return keys.subspan(own_keys().size()); }

  std::span<const Key> keys;     // first those whose rows the worker uses in place
  std::vector<uint32_t> places;  // for each key of the caller's list: its index in `keys`
  std::vector<Part> remote;
  FoundRows own_rows;
};

// Makes one worker's batches for one table. A step usually names the same list to prefetch, to pull
// and to push, so the batches of the last four lists are remembered.
class KeyBatcher {
 public:
  struct Grouping {
    const Partitioning* partitioning = nullptr;
    std::vector<uint32_t> group_of;  // by partition
    // By group. Those that are used in place come first, and have no owner. With fewer than two
    // groups the keys stay in the order of their first occurrence.
    std::vector<std::optional<NodeId>> owners;
    size_t keys_per_part = 0;
  };

  KeyBatcher() = default;  // all keys are own keys
  explicit KeyBatcher(Grouping grouping) : grouping_(std::move(grouping)) {}

  // The result is valid until the next call.
  KeyBatch& batch_of(std::span<const Key> list);

 private:
  struct Entry {
    std::vector<Key> list;
    std::vector<Key> keys;  // the memory of batch.keys
    KeyBatch batch;
  };

  // Leaves batch.keys in `ungrouped_`.
  void remove_repetitions(std::span<const Key> list, KeyBatch& batch);
  void group(Entry& entry);
  void cut_into_parts(KeyBatch& batch) const;

  Grouping grouping_;
  std::array<Entry, 4> recent_;
  Entry unremembered_;
  size_t remembered_ = 0;
  // Scratch space.
  std::vector<Key> ungrouped_;
  std::vector<uint32_t> cells_;       // a hash table of indices into ungrouped_; 0: free
  std::vector<uint32_t> new_places_;  // by ungrouped key
  std::vector<uint32_t> ends_;        // by group
};

}  // namespace hemiola::table
