// The batches that a node would have to send again if another failed.
#pragma once

#include <deque>
#include <vector>

#include "hemiola/core/memory/bytes.h"
#include "hemiola/core/types.h"

namespace hemiola {

// Keeps a batch until all of its rows were reported safe. Numbers begin at 1 and wrap around.
class Journal {
 public:
  struct Batch {
    uint32_t left = 0;  // rows that are not safe yet
    TableId table;
    std::vector<Bytes> bodies;  // messages as they were sent
  };

  // REQUIRES: numbers do not fall. A number that is left out has nothing to be kept.
  void add(uint32_t number, TableId table, Bytes body, uint32_t rows);

  // N rows of the batch are safe. False: the report is impossible.
  bool report(uint32_t number, uint32_t rows);

  // No batch through this one is kept.
  bool done_through(uint32_t number) const {
    return batches_.empty() || static_cast<int32_t>(first_ - number) > 0;
  }

  // No batch below this one is kept.
  uint32_t low() const { return first_; }
  size_t bytes() const { return bytes_; }

  // Calls f(number, batch) for those that are kept, oldest first.
  template <class F>
  void each(F&& f) const {
    for (size_t i = 0; i < batches_.size(); ++i) {
      if (batches_[i].left != 0) f(first_ + static_cast<uint32_t>(i), batches_[i]);
    }
  }

 private:
  std::deque<Batch> batches_;
  uint32_t first_ = 1;  // number of batches_.front()
  size_t bytes_ = 0;
};

}  // namespace hemiola
