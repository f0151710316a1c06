// Where a pull (a read of many rows of a parameter table) puts its copies.
//
// A caller with repeated keys pulls each row only once, but may want an array with a row for every
// key. If it can say where each row belongs, the rows need no second copy.
#pragma once

#include <cstdint>
#include <span>

namespace hemiola::table {

struct RowTargets {
  float* array = nullptr;
  size_t columns = 0;  // the floats in a row of `array`; so many of each row are copied
  // For each key, its row in `array`. If it is empty, the rows follow each other.
  std::span<const uint32_t> positions = {};

  float* operator[](size_t i) const {
    return array + (positions.empty() ? i : positions[i]) * columns;
  }
  // The targets of the keys after the first `count`.
  RowTargets after(size_t count) const {
    if (positions.empty()) return {array + count * columns, columns};
    return {array, columns, positions.subspan(count)};
  }
};

}  // namespace hemiola::table
