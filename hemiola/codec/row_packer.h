// Writes rows of a parameter table into messages in their wire format (row_coding.h) and reads them
// back. Other threads may change a row while it is written.
#pragma once

#include <vector>

#include "hemiola/codec/row_coding.h"

namespace hemiola {

class RowPacker {
 public:
  // `to` has room for form.bytes(). Throws NonFiniteValue.
  void put(const RowForm& form, const float* row, std::byte* to);

  // Writes `delta`, the unsent change of a cached row. `base` is the row's value without its unsent
  // changes, and the caller has already added `delta` to it. Subtracts the rounding error from
  // `base`, so that value - base is still the unsent change. Returns false if everything was
  // rounded away and nothing needs to be sent.
  bool put_change(const RowForm& form, const float* delta, float* base, std::byte* to);

  // The row's floats, valid until the next call.
  const float* get(const RowForm& form, const std::byte* from);

 private:
  std::vector<float> floats_;
};

}  // namespace hemiola
