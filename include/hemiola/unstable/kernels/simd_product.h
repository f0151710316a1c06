// Matrix multiplication for scattered rows, which a BLAS cannot take. It follows Goto, van de
// Geijn: Anatomy of High-Performance Matrix Multiplication (2008). The right factor is packed into
// panels of a few columns, tiles of the result are accumulated in registers, and the left factor is
// read in place.
#pragma once

#include <utility>

#include "hemiola/unstable/kernels/row_places.h"
#include "hemiola/unstable/kernels/simd_math.h"

namespace hemiola {
namespace {

// Covers m rows with tiles, and calls tile.template operator()<R>(i) for the tile of R rows that
// begins at row i. The rows that are left over get tiles of 4 rows or of 1.
template <size_t R, class Tile>
HEMIOLA_INLINE void in_tiles(size_t m, const Tile& tile) {
  size_t i = 0;
  for (; i + R <= m; i += R) tile.template operator()<R>(i);
  if constexpr (R > 4) {
    for (; i + 4 <= m; i += 4) tile.template operator()<4>(i);
  }
  for (; i < m; ++i) tile.template operator()<1>(i);
}

// Interleaves the lanes of a and b, starting at lane kFrom.
template <size_t kFrom, size_t... I>
HEMIOLA_INLINE Floats<kWidth> zip(Floats<kWidth> a, Floats<kWidth> b, std::index_sequence<I...>) {
  return __builtin_shufflevector(a, b, (kFrom + I / 2 + I % 2 * kWidth)...);
}

// Transposes a square matrix that is held in kWidth registers.
HEMIOLA_INLINE void transpose(Floats<kWidth> (&x)[kWidth]) {
  constexpr size_t kHalf = kWidth / 2;
#pragma GCC unroll 4
  for (size_t round = 1; round < kWidth; round *= 2) {
    Floats<kWidth> y[kWidth];
#pragma GCC unroll 8
    for (size_t i = 0; i < kHalf; ++i) {
      y[2 * i] = zip<0>(x[i], x[i + kHalf], std::make_index_sequence<kWidth>());
      y[2 * i + 1] = zip<kHalf>(x[i], x[i + kHalf], std::make_index_sequence<kWidth>());
    }
#pragma GCC unroll 16
    for (size_t i = 0; i < kWidth; ++i) x[i] = y[i];
  }
}

// Computes the columns of the product that belong to one panel. left.from<R>(i, k) returns a cursor
// over the left factor, whose [r] is element (i + r, k) and whose next() advances to column k + 1.
// Left::kDepth is the largest number of the left factor's columns that one ProductPanel handles,
// and Left::rows(v) is the height of a tile that is v registers wide.
template <class Left>
struct ProductPanel {
  Left left;
  size_t from, depth;  // the first of the left factor's columns to use, and their number
  const float* panel;
  size_t apart;  // the stride of the panel's rows
  size_t n;      // the number of columns to write
  float scale;   // multiplies the product
  float* c;      // the result
  size_t ld;     // the row stride of c
  bool add;      // add to c instead of overwriting it

  // Computes the tile that begins at row i, is R rows high and is V registers wide.
  template <size_t V, size_t R>
  HEMIOLA_INLINE void tile(size_t i) const {
    Floats<kWidth> sums[R][V] = {};
    auto x = left.template from<R>(i, from);
    const float* const end = panel + depth * apart;
    for (const float* b = panel; b < end; b += apart, x.next()) {
      Floats<kWidth> right[V];
#pragma GCC unroll 4
      for (size_t v = 0; v < V; ++v) right[v] = load<kWidth>(b + v * kWidth);
#pragma GCC unroll 16
      for (size_t r = 0; r < R; ++r) {
        const float value = x[r];
#pragma GCC unroll 4
        for (size_t v = 0; v < V; ++v) sums[r][v] += value * right[v];
      }
    }
#pragma GCC unroll 16
    for (size_t r = 0; r < R; ++r) put<V>(sums[r], c + (i + r) * ld);
  }

  // Writes one row of a tile, multiplied by `scale`, to the result at `to`.
  template <size_t V>
  HEMIOLA_INLINE void put(const Floats<kWidth>* sums, float* to) const {
    if (n >= V * kWidth) {
#pragma GCC unroll 4
      for (size_t v = 0; v < V; ++v, to += kWidth) {
        store<kWidth>(to, add ? load<kWidth>(to) + scale * sums[v] : scale * sums[v]);
      }
      return;
    }
    float aside[V * kWidth];
#pragma GCC unroll 4
    for (size_t v = 0; v < V; ++v) store<kWidth>(aside + v * kWidth, sums[v]);
    for (size_t j = 0; j < n; ++j) to[j] = add ? to[j] + scale * aside[j] : scale * aside[j];
  }
};

// A packed matrix of k rows and n columns consists of panels that are V registers wide, each with
// its k rows stored consecutively. The last panel is only as wide as needed, rounded up to a
// multiple of kStep columns and padded with zeros.
template <size_t V, size_t kStep>
struct Packed {
  static constexpr size_t kPanel = V * kWidth;

  // The width of the panel that begins at column j.
  static HEMIOLA_INLINE size_t width_at(size_t j, size_t n) {
    const size_t left = (n - j + kStep - 1) / kStep * kStep;
    return left < kPanel ? left : kPanel;
  }

  // Packs the k x n matrix `rows`, a few rows at a time so that memory is read sequentially.
  static void pack_rows(const RowPlaces& rows, size_t k, size_t n, float* packed) {
    constexpr size_t kRows = 4;
    const size_t whole = n / kPanel * kPanel;
    for (size_t first = 0; first < k; first += kRows) {
      const size_t count = k - first < kRows ? k - first : kRows;
      const float* from[kRows];
      for (size_t r = 0; r < count; ++r) from[r] = rows[first + r];
      for (size_t j = 0; j < whole; j += kPanel) {
        for (size_t r = 0; r < count; ++r) {
          CopyPart part{packed + j * k + (first + r) * kPanel, from[r] + j};
          sweep<kWidth>(kPanel, 0, part);
        }
      }
    }
    const size_t width = width_at(whole, n);
    float* to = packed + whole * k;
    for (size_t r = 0; r < k && whole < n; ++r, to += width) {
      CopyPart part{to, rows[r] + whole};
      sweep<kWidth>(n - whole, 0, part);
      for (size_t z = n - whole; z < width; ++z) to[z] = 0;
    }
  }

  // Packs the transpose of the n x depth matrix `rows` into the k x n matrix `packed`, beginning
  // with its row `first`.
  static void pack_columns(const RowPlaces& rows, size_t n, size_t depth, size_t first, size_t k,
                           float* packed) {
    for (size_t j = 0; j < n; j += kPanel) {
      const size_t width = width_at(j, n);
      for (size_t z = j; z < j + width; z += kWidth) {
        for (size_t next = z + kWidth; rows.at && next < z + 2 * kWidth && next < n; ++next)
          fetch<0>(rows[next], depth);
        pack_strip(rows, z, n, depth, packed + j * k + first * width + (z - j), width);
      }
    }
  }

  // Computes c = scale * left * packed, or adds that to c if `add` is set. `left` is m x k, and
  // `ld` is the row stride of c. If `apart` is not 0, `packed` is instead an ordinary row-major
  // matrix with that row stride, and kStep must divide n.
  template <class Left>
  static HEMIOLA_INLINE void multiply(const Left& left, size_t m, size_t k, const float* packed,
                                      size_t n, float scale, float* c, size_t ld, bool add,
                                      size_t apart = 0) {
    for (size_t from = 0; from < k; from += Left::kDepth) {
      const size_t depth = k - from < Left::kDepth ? k - from : Left::kDepth;
      for (size_t j = 0; j < n; j += kPanel) {
        const size_t width = width_at(j, n);
        const size_t step = apart > 0 ? apart : width;
        const float* const right = packed + (apart > 0 ? j : j * k) + from * step;
        const ProductPanel<Left> panel{left,  from,  depth, right, step,
                                       n - j, scale, c + j, ld,    add || from > 0};
        multiply_panel<V>(panel, width, m);
      }
    }
  }

 private:
  // Packs the kWidth rows of `rows` that begin at row z as columns of a panel that is `width` wide.
  // Rows from n onwards count as zero.
  static HEMIOLA_INLINE void pack_strip(const RowPlaces& rows, size_t z, size_t n, size_t depth,
                                        float* to, size_t width) {
    const float* from[kWidth];
    for (size_t i = 0; i < kWidth; ++i) from[i] = z + i < n ? rows[z + i] : nullptr;
    size_t r = 0;
    for (; r + kWidth <= depth; r += kWidth) {
      Floats<kWidth> square[kWidth];
#pragma GCC unroll 16
      for (size_t i = 0; i < kWidth; ++i) {
        square[i] = from[i] ? load<kWidth>(from[i] + r) : Floats<kWidth>{};
      }
      transpose(square);
#pragma GCC unroll 16
      for (size_t i = 0; i < kWidth; ++i) store<kWidth>(to + (r + i) * width, square[i]);
    }
    for (; r < depth; ++r) {
      for (size_t i = 0; i < kWidth; ++i) to[r * width + i] = from[i] ? load<1>(from[i] + r) : 0;
    }
  }

  // The tiles are at most U registers wide.
  template <size_t U, class Left>
  static HEMIOLA_INLINE void multiply_panel(const ProductPanel<Left>& panel, size_t width,
                                            size_t m) {
    if constexpr (U * kWidth > kStep) {
      if (width < U * kWidth) return multiply_panel<U - 1>(panel, width, m);
    }
    in_tiles<Left::rows(U)>(m, [&]<size_t R>(size_t i) { panel.template tile<U, R>(i); });
  }
};

}  // namespace
}  // namespace hemiola
