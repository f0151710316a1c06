// Collects the distinct keys of a batch of triples, so that each row is fetched and updated once.
#pragma once

#include <span>
#include <vector>

#include "hemiola/core/parameters.h"
#include "hemiola/core/types.h"

namespace hemiola {

// A key's *slot* is its index among the distinct keys, in the order in which they are first seen.
class KgeRows {
 public:
  explicit KgeRows(TableId table) : table_(table) {}

  void clear();
  // Returns the key's slot. A new key gets the next one.
  uint32_t slot(Key key);
  // Like slot(), but also counts the key in uses().
  uint32_t use(Key key) {
    const uint32_t at = slot(key);
    ++uses_[at];
    return at;
  }

  size_t size() const { return keys_.size(); }
  std::span<const Key> keys() const { return keys_; }
  uint32_t uses(size_t slot) const { return uses_[slot]; }

  // The pointers are valid until the step ends.
  void fetch(Parameters& params, Access access);
  float* operator[](size_t slot) const { return rows_[slot]; }
  float* const* at() const { return rows_.data(); }  // the pointers to all rows, by slot

 private:
  // An entry of the hash table from key to slot, which uses open addressing. It is in use if its
  // `round` equals round_, so clear() empties the table by incrementing round_.
  struct Place {
    uint32_t key = 0;  // keys are consecutive row numbers, so 32 bits are enough
    uint32_t slot = 0;
    uint64_t round = 0;
  };

  void grow();

  TableId table_;
  uint64_t round_ = 1;
  std::vector<Place> places_ = std::vector<Place>(1024);
  std::vector<Key> keys_;
  std::vector<uint32_t> uses_;
  std::vector<float*> rows_;
};

void kge_fetch(TableId table, std::span<const Key> keys, Access access, Parameters& params,
               std::span<float*> out);

}  // namespace hemiola
