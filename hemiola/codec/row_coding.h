// Compression of a table's rows. Each row is encoded on its own, and equally on every machine, so
// the sender knows exactly what the receiver gets. The rounding error of an update is sent with the
// next update (row_packer.h), and that of a fetched row is corrected by the next fetch.
//
// `quantise(B)` rounds to the nearest multiple of a unit, the smallest power of two for which no
// value of the row exceeds 2^(B-1) - 1 units in magnitude. Both lossy codings send optimiser state
// as bf16, so that small sums are not lost next to large ones, and round it towards zero, so that a
// growing sum is never overestimated.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "hemiola/core/table_spec.h"

namespace hemiola {

struct RowCoding {
  enum class Kind : uint8_t { floats, bf16, quantise };

  Kind kind = Kind::floats;
  uint32_t bits = 0;  // quantise: 2, 4 or 8

  bool lossy() const { return kind != Kind::floats; }
  // The coding of fetched rows, given that updates use this one.
  RowCoding for_fetches() const { return {kind, bits == 0 ? 0u : 8u}; }
};

// Parses none, bf16, quantise(2), quantise(4) or quantise(8), and otherwise throws Error.
RowCoding parse_row_coding(std::string_view text);

// The wire format of one table's rows. Every row takes the same number of bytes, a multiple of 4.
class RowForm {
 public:
  explicit RowForm(uint32_t row_length) : RowForm(row_length, row_length, {}) {}
  // The first `values` columns belong to the model, and the others are optimiser state.
  RowForm(uint32_t row_length, uint32_t values, RowCoding coding);

  uint32_t row_length() const { return row_length_; }
  bool lossy() const { return coding_.lossy(); }
  size_t bytes() const { return bytes_; }

  void encode(const float* row, std::byte* to) const;
  void decode(const std::byte* from, float* row) const;

 private:
  uint32_t row_length_;
  uint32_t values_;
  RowCoding coding_;
  size_t bytes_, value_bytes_ = 0;  // of an encoded row, and of its part without optimiser state
};

}  // namespace hemiola
