#include "hemiola/table/store/distinct_keys.h"

#include <bit>

namespace hemiola::table {

void DistinctKeys::find(std::span<const Key> all) {
  Result* result = recent_.find(all);
  if (result == nullptr) compute(all, *(result = &recent_.add(all)));
  keys_ = std::span(result->keys).subspan(1, result->count);
  inverse_indices_ = result->inverse_indices;
}

// Each position is written to both lists, and kept in one, which avoids an unpredictable branch.
void DistinctKeys::find_repetitions() {
  first_positions_.resize(keys_.size() + 1);
  repetitions_.resize(inverse_indices_.size() - keys_.size() + 1);
  uint32_t seen = 0;
  for (uint32_t position = 0; position < inverse_indices_.size(); ++position) {
    first_positions_[seen] = repetitions_[position - seen] = position;
    seen += inverse_indices_[position] == seen ? 1 : 0;
  }
  first_positions_.pop_back();
  repetitions_.pop_back();
}

void DistinctKeys::compute(std::span<const Key> all, Result& result) {
  cells_.assign(std::bit_ceil(3 * all.size() + 2), 0);
  const int shift = 64 - std::countr_zero(cells_.size());
  const size_t mask = cells_.size() - 1;
  // keys[0] stands for a free cell. It is set to the key that is being looked up, so that one
  // comparison ends the search both at a free cell and at the cell that has the key.
  if (result.keys.size() < all.size() + 2) result.keys.resize(all.size() + 2);
  result.inverse_indices.resize(all.size());
  Key* const keys = result.keys.data();
  uint32_t* const cells = cells_.data();
  uint32_t* const inverse_indices = result.inverse_indices.data();
  uint32_t count = 0;
  for (size_t i = 0; i < all.size(); ++i) {
    const Key key = all[i];
    keys[0] = key;
    size_t at = ((key.value ^ key.value >> 32) * 0x9e3779b97f4a7c15ULL) >> shift;
    while (keys[cells[at]] != key) at = (at + 1) & mask;
    // Whether a key is new cannot be predicted, so there is no branch on it.
    const uint32_t is_new = cells[at] == 0;
    keys[count + 1] = key;
    count += is_new;
    cells[at] += is_new * count;
    inverse_indices[i] = cells[at] - 1;
  }
  result.count = count;
}

}  // namespace hemiola::table
