// Writes rows of a parameter table into messages in their wire format (row_coding.h) and reads them
// back. Other threads may change a row while it is written.
#pragma once

#include <vector>

#include "hemiola/codec/row_coding.h"

namespace hemiola {

class RowPacker {
 public:
  // `form` gives the row's length and encoding. `to` has room for form.bytes(). Throws
  // NonFiniteValue.
  void put(const RowForm& form, const float* row, std::byte* to);

  // Writes `delta`, the change of a cached row that has not been sent yet. The cache keeps a `base`
  // for each row, such that value - base is the unsent change. The caller has already added all of
  // `delta` to `base`. This subtracts the rounding error again, so that the error is sent later.
  // Returns false if everything was rounded away and nothing needs to be sent.
  bool put_change(const RowForm& form, const float* delta, float* base, std::byte* to);

  // The row's floats, valid until the next call.
  const float* get(const RowForm& form, const std::byte* from);

 private:
  std::vector<float> floats_;
};

}  // namespace hemiola
