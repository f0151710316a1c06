// Says where a pull (a read of many rows of a parameter table, by their keys) writes each row.
//
// A caller with repeated keys pulls each row only once, but may want an array with a row for every
// key. If it says where in that array each pulled row belongs, the pull writes it there directly,
// and not into an intermediate buffer. The caller then copies the row to the other positions of the
// same key.
#pragma once

#include <cstdint>
#include <span>

namespace hemiola::table {

struct RowTargets {
  float* array = nullptr;
  // The number of floats in a row of `array`. Only the first `columns` floats of a pulled row are
  // copied.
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
