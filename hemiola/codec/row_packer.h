// Writes rows (vectors of floats) of a parameter table into messages, and reads them back. In a
// message a row is either plain floats or compressed with some loss of precision (row_coding.h).
// Other threads may change a row while it is being written into a message.
#pragma once

#include <vector>

#include "hemiola/codec/row_coding.h"

namespace hemiola {

class RowPacker {
 public:
  // Encodes `row` into `to`, which has room for form.bytes(). `form` gives the row's length and
  // encoding. Throws NonFiniteValue if the row contains an infinity or a NaN.
  void put(const RowForm& form, const float* row, std::byte* to);

  // Encodes `delta`, the change that this node has made to its cached copy of another node's row
  // and has not sent yet. The cache keeps a vector `base` beside each copy, such that copy - base
  // is the unsent change. The caller has already added all of `delta` to `base`. This function
  // subtracts from `base` the part of `delta` that the encoding has rounded away, so that this part
  // is sent later (error feedback).
  // Returns false if everything was rounded away and nothing needs to be sent.
  bool put_change(const RowForm& form, const float* delta, float* base, std::byte* to);

  // Decodes the row at `from`. The returned floats are valid until the next call. If the row is not
  // compressed, they are those at `from` and not a copy.
  const float* get(const RowForm& form, const std::byte* from);

 private:
  std::vector<float> floats_;  // scratch space for one uncompressed row
};

}  // namespace hemiola
