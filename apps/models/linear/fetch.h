// Fetches a linear model's rows for a batch of sparse examples, each distinct key once, when the
// table is not entirely on this node.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "data/tabular/libsvm.h"
#include "hemiola/core/parameters.h"

namespace hemiola {

// Examples in CSR form. The feature indices of each example ascend.
struct SparseSpans {
  std::span<const uint64_t> offset;
  std::span<const uint32_t> index;
  std::span<const float> value;  // empty: all values are 1
  std::span<const float> label;
  // Set for memory-mapped examples, whose pages must be loaded and verified through it before use.
  const SparseExamples* on_disk = nullptr;

  size_t rows() const { return label.size(); }  // the number of examples
};

class LinearFetch {
 public:
  LinearFetch(TableId table, Key bias) : table_(table), bias_(bias) {}

  // Collects the distinct keys of a batch, followed by the key of the bias.
  void find(const SparseSpans& data, std::span<const uint32_t> examples);
  std::span<const Key> keys() const { return keys_; }

  // Fetches the rows of keys(). at() and places() stay valid until the step ends, even if find() is
  // called for the next batch meanwhile.
  void fetch(Parameters& params, Access access);

  // For each entry of example i of the batch: the index of its weight row in at().
  const uint32_t* places(size_t i) const { return places_.data() + starts_[i]; }
  float* const* at() const { return rows_.data(); }  // the addresses of the fetched rows
  float* bias() const { return rows_.back(); }

 private:
  struct Slot {
    uint32_t key_plus_1 = 0;  // 0: the slot is empty
    uint32_t place = 0;       // index in keys_
  };

  uint32_t place_of(uint32_t key);

  TableId table_;
  Key bias_;
  std::vector<Slot> slots_;  // open addressing, at most half full
  uint32_t shift_ = 0;       // a 64-bit hash, shifted right by this, is an index in slots_
  std::vector<Key> keys_;
  // Each entry's index in keys_, and where the entries of each example begin.
  std::vector<uint32_t> found_, found_starts_;  // for the batch of the last find()
  std::vector<uint32_t> places_, starts_;       // for the batch of the last fetch()
  std::vector<float*> rows_;
};

}  // namespace hemiola
