// Writes a table's rows into messages, and reads them back. Other threads may change a row while it
// is being written.
#pragma once

#include <vector>

#include "hemiola/codec/row_coding.h"

namespace hemiola {

class RowPacker {
 public:
  // `to` has room for form.bytes(). Throws NonFiniteValue for an infinity or a NaN.
  void put(const RowForm& form, const float* row, std::byte* to);

  // Encodes the unsent change of a copy. The caller has already added `delta` to `base`. What the
  // encoding rounds away is subtracted from `base` again, so that it is sent later. Returns false
  // if everything was rounded away.
  bool put_change(const RowForm& form, const float* delta, float* base, std::byte* to);

  // The result is valid until the next call. It points to `from` if the row is not compressed.
  const float* get(const RowForm& form, const std::byte* from);

 private:
  std::vector<float> floats_;  // scratch space for one uncompressed row
};

}  // namespace hemiola
