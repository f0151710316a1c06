// Compression of the individual rows of a table, which is a matrix of parameters that is
// distributed over the nodes.
//
// Messages about tables hold many short rows, so each row is encoded on its own and has a fixed
// size. `bf16` rounds each value to 8 significant bits. `quantise(B)` rounds each value to the
// nearest multiple of a unit, which is the smallest power of two for which no value of the row
// exceeds 2^(B-1) - 1 units in magnitude. A row may end with optimiser state, such as AdaGrad's
// sums. Both codings send that as bf16, so that small sums are not lost next to large ones. They
// round it towards zero, so that a growing sum is never overestimated.
//
// The codings are deterministic and equal on every machine, so the sender knows exactly what the
// receiver gets. Nodes cache the rows that other nodes store: they *fetch* a row, change their
// copy, and send back the difference as an update. The rounding error of an update stays in the
// sender's copy and is sent with the next update (row_packer.h). The error of a fetched row is
// corrected by the next fetch.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "hemiola/core/table_spec.h"

namespace hemiola {

struct RowCoding {
  enum class Kind : uint8_t { floats, bf16, quantise };  // `floats` means no compression

  Kind kind = Kind::floats;
  uint32_t bits = 0;  // quantise: 2, 4 or 8

  bool lossy() const { return kind != Kind::floats; }
  // Given that updates use this coding, returns the coding of fetched rows. It is the same, except
  // that `quantise` always has 8 bits.
  RowCoding for_fetches() const { return {kind, bits == 0 ? 0u : 8u}; }
};

// Parses none (for Kind::floats), bf16, quantise(2), quantise(4) or quantise(8). Otherwise throws
// an Error that lists them.
RowCoding parse_row_coding(std::string_view text);

// The wire format of one table's rows. Every row takes the same number of bytes, a multiple of 4.
class RowForm {
 public:
  // For uncompressed rows of `row_length` floats.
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
