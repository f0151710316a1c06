// Matrix products for kernels that are compiled once per instruction set, in the manner of Goto,
// van de Geijn: Anatomy of High-Performance Matrix Multiplication (2008): one factor packed into
// panels, and tiles of the result in registers. The other factor is read where it is.
#pragma once

#include "hemiola/kernels/row_places.h"
#include "hemiola/kernels/simd_math.h"

namespace hemiola {
namespace {

// Calls tile.template operator()<R>(i) for tiles of R rows that cover m.
template <size_t R, class Tile>
HEMIOLA_INLINE void in_tiles(size_t m, const Tile& tile) {
  size_t i = 0;
  for (; i + R <= m; i += R) tile.template operator()<R>(i);
  if constexpr (R > 4) {
    for (; i + 4 <= m; i += 4) tile.template operator()<4>(i);
  }
  for (; i < m; ++i) tile.template operator()<1>(i);
}

// The columns of a product that belong to a panel. left.from<R>(i, k) reads the other factor:
// [r] is its value (i + r, k), and next() goes on to column k + 1.
template <class Left>
struct ProductPanel {
  Left left;
  size_t from, depth;  // which columns of it
  const float* panel;
  size_t n;  // columns that are wanted
  float scale;
  float* c;
  size_t ld;
  bool add;

  template <size_t V, size_t R>
  HEMIOLA_INLINE void tile(size_t i) const {
    Floats<kWidth> sums[R][V] = {};
    auto x = left.template from<R>(i, from);
    const float* const end = panel + depth * V * kWidth;
    for (const float* b = panel; b < end; b += V * kWidth, x.next()) {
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

// A packed matrix lies in panels of V registers, each with its k rows side by side. The last panel
// is as wide as it must be, in steps of kStep columns; columns that are missing there are zero.
template <size_t V, size_t kStep>
struct Packed {
  static constexpr size_t kPanel = V * kWidth;

  static HEMIOLA_INLINE size_t width_at(size_t j, size_t n) {
    const size_t left = (n - j + kStep - 1) / kStep * kStep;
    return left < kPanel ? left : kPanel;
  }

  // Rows 0 .. k-1, of n columns. A few rows at a time, so that memory is read in its order.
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

  // Rows first .. first + depth - 1 of k: column j of them is row j of `rows`.
  static void pack_columns(const RowPlaces& rows, size_t n, size_t depth, size_t first, size_t k,
                           float* packed) {
    const float* from[kPanel];
    for (size_t j = 0; j < n; j += kPanel) {
      const size_t width = width_at(j, n), here = n - j < width ? n - j : width;
      for (size_t z = 0; z < here; ++z) from[z] = rows[j + z];
      for (size_t z = j + kPanel; rows.at && z < j + 2 * kPanel && z < n; ++z)
        fetch<0>(rows[z], depth);
      float* to = packed + j * k + first * width;
      for (size_t r = 0; r < depth; ++r, to += width) {
        for (size_t z = 0; z < here; ++z) {
          HEMIOLA_LOAD(1, x, from[z] + r);
          to[z] = x;
        }
        for (size_t z = here; z < width; ++z) to[z] = 0;
      }
    }
  }

  // c = scale * left times packed, or with `add` c += it.
  template <class Left>
  static HEMIOLA_INLINE void multiply(const Left& left, size_t m, size_t k, const float* packed,
                                      size_t n, float scale, float* c, size_t ld, bool add) {
    for (size_t from = 0; from < k; from += Left::kDepth) {
      const size_t depth = k - from < Left::kDepth ? k - from : Left::kDepth;
      for (size_t j = 0; j < n; j += kPanel) {
        const size_t width = width_at(j, n);
        const ProductPanel<Left> panel{left,           from,  depth, packed + j * k + from * width,
                                       n - j,          scale, c + j, ld,
                                       add || from > 0};
        multiply_panel<V>(panel, width, m);
      }
    }
  }

 private:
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
