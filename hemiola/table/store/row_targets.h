// Says where a pull writes each row, so that a caller who has removed repeated keys needs no
// intermediate buffer.
#pragma once

#include <cstdint>
#include <span>

namespace hemiola::table {

struct RowTargets {
  float* array = nullptr;
  // The floats in a row of `array`. Only that many of each pulled row are copied.
  size_t columns = 0;
  // The i-th pulled row goes to row positions[i] of `array`, or to row i if `positions` is empty.
  std::span<const uint32_t> positions = {};

  float* operator[](size_t i) const {
    return array + (positions.empty() ? i : positions[i]) * columns;
  }
  // Returns the targets that remain when the first `count` pulled rows are skipped.
  RowTargets after(size_t count) const {
    if (positions.empty()) return {array + count * columns, columns};
    return {array, columns, positions.subspan(count)};
  }
};

}  // namespace hemiola::table
