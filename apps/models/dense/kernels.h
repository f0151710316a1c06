// The kernels of the neural network, compiled once for each instruction set.
//
// In a matrix product the left factor may be scattered in memory (DenseCells), so a convolution
// needs no im2col. The right factor is packed in the order in which the product reads it.
//
// Inline functions here need `always_inline`, because the linker might otherwise keep a version for
// an instruction set that the processor lacks.
#pragma once

#include <cstddef>
#include <cstdint>

#include "hemiola/unstable/kernels/row_places.h"

namespace hemiola {

// A view of a matrix whose value (i, j) is base[row[i] + column[j]].
struct DenseCells {
  const float* base = nullptr;
  const uint32_t* row = nullptr;
  const uint32_t* column = nullptr;
};

// Kind::momentum is Polyak's heavy-ball method. Kind::nesterov follows Sutskever et al. (ICML
// 2013). Kind::adam has decoupled weight decay, as in Loshchilov, Hutter (ICLR 2019), Algorithm 2.
struct DenseStep {
  enum class Kind : uint8_t { sgd, momentum, nesterov, adagrad, adam };

  Kind kind = Kind::sgd;
  float rate = 0;
  float momentum = 0;
  // Weight decay. It is added to the gradient, except that Adam applies it directly to the values,
  // multiplied by the learning rate.
  float l2 = 0;
  float clip_factor = 1;  // multiplies the gradient; below 1 when the gradient is clipped
};

constexpr float kAdamBeta1 = 0.9f, kAdamBeta2 = 0.999f;

// The floats of optimiser state for a row of n values. Adam has the running means of the gradients
// and of their squares, and their two bias corrections, 1 - beta^t after t steps.
[[gnu::always_inline]] constexpr size_t dense_state_size(DenseStep::Kind kind, size_t n) {
  return kind == DenseStep::Kind::sgd ? 0 : kind == DenseStep::Kind::adam ? 2 * n + 2 : n;
}

// The columns of a packed matrix are padded to a multiple of a width that depends on the
// instruction set, and is at most this.
constexpr size_t kDenseMaxWidth = 16;
[[gnu::always_inline]] constexpr size_t dense_rounded(size_t n) {
  return (n + kDenseMaxWidth - 1) / kDenseMaxWidth * kDenseMaxWidth;
}

// `plain` is the scalar reference for tests. `baseline` runs on every CPU of the architecture.
struct DenseKernels {
  static const DenseKernels plain, baseline, avx2, avx512;

  // Packs k rows of n floats as the right factor of a product. `packed` has room for k *
  // dense_rounded(n) floats, and is aligned to 64 bytes.
  void (*pack)(const RowPlaces& rows, size_t k, size_t n, float* packed);

  // Packs the transpose of rows 0 .. n-1, columns 0 .. depth-1: column i becomes row first + i of
  // the right factor, which has k rows in all.
  void (*pack_transposed)(const RowPlaces& rows, size_t n, size_t depth, size_t first, size_t k,
                          float* packed);

  // c = scale * a * b, or c += scale * a * b if `add` is set. a is m x k; b is k x n and packed;
  // rows of c are ld floats apart.
  void (*multiply)(const DenseCells& a, size_t m, size_t k, const float* packed, size_t n,
                   float scale, float* c, size_t ld, bool add);

  // c = a * b, where b is not packed: its rows are `ld_b` floats apart. Packing is worth its cost
  // only if a has more than about 32 rows. REQUIRES: kDenseMaxWidth divides n.
  void (*multiply_unpacked)(const DenseCells& a, size_t m, size_t k, const float* b, size_t ld_b,
                            size_t n, float* c, size_t ld);

  // Converts n bytes of an input image to floats: to[i] = (bytes[i] - mean[i]) * scale[i].
  void (*normalise)(const uint8_t* bytes, const float* mean, const float* scale, size_t n,
                    float* to);

  // y[i][j] += bias[j] for m rows of n floats; then with relu, negative values become 0.
  void (*add_bias)(float* y, size_t m, size_t n, const float* bias, bool relu);

  // The gradient of relu: sets the gradient d[i] to 0 where the output y[i] is 0.
  void (*mask)(float* d, const float* y, size_t n);

  // to[j] += scale * the sum of column j of d, which has m rows of n floats, ld apart.
  void (*add_columns)(const float* d, size_t m, size_t n, size_t ld, float scale, float* to);

  // Max pooling, bias and relu: to = max(0, bias + the largest of 2 x 2 pixels). `top` and `bottom`
  // are two adjacent rows of the image. Each is twice as wide as the output row, which has `pixels`
  // pixels of n channels. For each output, `which` receives the position of the first largest
  // value: 0 and 1 in `top`, 2 and 3 in `bottom`. It is 4 where relu has made the output 0.
  void (*pool)(const float* top, const float* bottom, size_t pixels, size_t n, const float* bias,
               float* to, uint8_t* which);

  // The gradient of pool(): each value of d goes to the position that `which` names, and the other
  // positions become 0.
  void (*unpool)(const float* d, const uint8_t* which, size_t pixels, size_t n, float* top,
                 float* bottom);

  void (*update)(float* values, float* state, const float* gradient, size_t n,
                 const DenseStep& step);
};

}  // namespace hemiola
