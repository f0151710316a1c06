#include "hemiola/table/store/key_index.h"

#include <bit>
#include <utility>

namespace hemiola::table {

uint32_t& KeyIndex::find_or_insert(Key key, uint32_t initial) {
  if (5 * size_ >= 3 * cells_.size()) rehash(2 * cells_.size());
  Cell& cell = cells_[position_of(key)];
  if (cell.value == kAbsent) {
    cell = {key, initial};
    ++size_;
  }
  return cell.value;
}

// Later cells of the same run move up into the gap, so no tombstones accumulate.
void KeyIndex::erase(Key key) {
  size_t gap = position_of(key);
  if (cells_[gap].value == kAbsent) return;
  const size_t mask = cells_.size() - 1;
  for (size_t at = after(gap); cells_[at].value != kAbsent; at = after(at)) {
    const size_t from_home = (at - home_of(cells_[at].key)) & mask;
    if (from_home < ((at - gap) & mask)) continue;
    cells_[gap] = cells_[at];
    gap = at;
  }
  cells_[gap].value = kAbsent;
  --size_;
}

void KeyIndex::reserve(size_t keys) {
  const size_t cells = std::bit_ceil(keys * 5 / 3 + 1);
  if (cells > cells_.size()) rehash(cells);
}

void KeyIndex::shrink() {
  const size_t cells = std::bit_ceil(2 * size_ + 8);
  if (cells < cells_.size()) rehash(cells);
}

void KeyIndex::rehash(size_t cells) {
  const std::vector<Cell> old = std::exchange(cells_, std::vector<Cell>(cells));
  for (const Cell& cell : old) {
    if (cell.value != kAbsent) cells_[position_of(cell.key)] = cell;
  }
}

}  // namespace hemiola::table
