// Writes rows into messages, in the form of their table, while others may change them.
#pragma once

#include <vector>

#include "hemiola/codec/row_coding.h"

namespace hemiola {

class RowPacker {
 public:
  // `to` has room for form.bytes(). Throws NonFiniteValue.
  void put(const RowForm& form, const float* row, std::byte* to);

  // Writes `delta`, a copy's unsent change, which the caller has added to `base`. Takes out of
  // `base` what the form drops, so that value - base is still what is unsent. False: the form
  // dropped all, and nothing need be sent.
  bool put_change(const RowForm& form, const float* delta, float* base, std::byte* to);

  // The row's floats, valid until the next call.
  const float* get(const RowForm& form, const std::byte* from);

 private:
  std::vector<float> floats_;
};

}  // namespace hemiola
