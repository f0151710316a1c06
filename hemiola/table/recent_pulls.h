// The last pulls from one node to one owner. A push with the same keys names its pull, which saves
// sending the keys and looking them up again.
//
// Both nodes keep this list, and change it with the same messages in the same order. The sender
// therefore knows what the owner still has.
#pragma once

#include <algorithm>
#include <memory>
#include <vector>

#include "hemiola/table/store/key_index.h"
#include "hemiola/table/store/row_store.h"

namespace hemiola::table {

struct PulledKeys {
  uint32_t request = 0;
  std::vector<Key> keys;
  FoundRows rows = {};  // only at the owner
};

class RecentPulls {
 public:
  RecentPulls(uint32_t nodes, uint32_t tables)
      : max_keys_(kMaxKeysOfNode / std::max(tables, 4U) / nodes) {}

  void add(std::shared_ptr<PulledKeys> pull) {
    keys_ += pull->keys.size();
    pulls_.push_back(std::move(pull));
    while (keys_ > max_keys_ || pulls_.size() > kMaxPulls) take(pulls_.begin());
  }
  // These remove the pull that they return. The result is null if there is none.
  std::shared_ptr<PulledKeys> take_named(uint64_t request) {
    return take(std::ranges::find(pulls_, request, &PulledKeys::request));
  }
  std::shared_ptr<PulledKeys> take_with(std::span<const Key> keys) {
    return take(
        std::ranges::find_if(pulls_, [&](auto& pull) { return same_keys(pull->keys, keys); }));
  }

 private:
  // An owner needs 32 bytes for each key, and no table gets more than a quarter.
  static constexpr size_t kMaxKeysOfNode = size_t{1} << 20, kMaxPulls = 32;
  using Pulls = std::vector<std::shared_ptr<PulledKeys>>;

  std::shared_ptr<PulledKeys> take(Pulls::iterator at) {
    if (at == pulls_.end()) return nullptr;
    std::shared_ptr<PulledKeys> pull = std::move(*at);
    pulls_.erase(at);
    keys_ -= pull->keys.size();
    return pull;
  }

  size_t max_keys_;
  size_t keys_ = 0;
  Pulls pulls_;  // the oldest first
};

}  // namespace hemiola::table
