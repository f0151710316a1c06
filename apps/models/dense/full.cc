#include "models/dense/full.h"

#include <algorithm>
#include <numeric>

#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

// For at most this many examples, packing the weights costs more than it saves.
constexpr size_t kMaxUnpackedBatch = 32;

std::vector<uint32_t> multiples(size_t n, size_t of) {
  std::vector<uint32_t> all(n);
  for (size_t i = 0; i < n; ++i) all[i] = static_cast<uint32_t>(i * of);
  return all;
}

}  // namespace

DenseFull::DenseFull(const DenseLayer& layer, const DenseKernels& kernels, size_t batch)
    : layer_(layer),
      kernels_(kernels),
      inputs_(layer.inputs()),
      outputs_(layer.outputs),
      value_offsets_(std::max(inputs_, outputs_)),
      in_offsets_(multiples(batch, inputs_)),
      out_offsets_(multiples(batch, outputs_)),
      packed_(std::max({inputs_ * dense_rounded(outputs_), outputs_ * dense_rounded(inputs_),
                        batch * dense_rounded(outputs_)})) {
  std::iota(value_offsets_.begin(), value_offsets_.end(), 0);
}

void DenseFull::forward(const RowPlaces& weights, const DensePlanes& in, const DensePlanes& out,
                        size_t n) {
  const DenseCells x{in.begin(0), in_offsets_.data(), value_offsets_.data()};
  if (n <= kMaxUnpackedBatch && !weights.at && outputs_ % kDenseMaxWidth == 0) {
    kernels_.multiply_unpacked(x, n, inputs_, weights.base, weights.stride, outputs_, out.begin(0),
                               outputs_);
  } else {
    kernels_.pack(weights, inputs_, outputs_, packed_.data());
    kernels_.multiply(x, n, inputs_, packed_.data(), outputs_, 1, out.begin(0), outputs_, false);
  }
  const float* bias = weights[inputs_];
  kernels_.add_bias(out.begin(0), n, outputs_, bias, layer_.relu);
}

float* DenseFull::gradient() {
  if (gradient_.size() == 0) gradient_ = Arena<float>((inputs_ + 1) * outputs_);
  return gradient_.data();
}

void DenseFull::backward(const RowPlaces& weights, const DensePlanes& in, const DensePlanes& out,
                         float* d_out, float* d_in, size_t n, float scale) {
  float* bias = gradient() + inputs_ * outputs_;
  std::fill(bias, bias + outputs_, 0.f);
  backward_to(weights, in, out, d_out, d_in, n, scale, gradient(), outputs_, false);
}

bool DenseFull::backward_in_place(const RowPlaces& weights, const DensePlanes& in,
                                  const DensePlanes& out, float* d_out, float* d_in, size_t n,
                                  float scale) {
  HEMIOLA_CHECK(weights.at == nullptr);
  backward_to(weights, in, out, d_out, d_in, n, scale, weights.base, weights.stride, true);
  return true;
}

void DenseFull::backward_to(const RowPlaces& weights, const DensePlanes& in, const DensePlanes& out,
                            float* d_out, float* d_in, size_t n, float scale, float* to, size_t ld,
                            bool add) {
  if (layer_.relu) kernels_.mask(d_out, out.begin(0), n * outputs_);
  if (d_in) {
    kernels_.pack_transposed(weights, inputs_, outputs_, 0, outputs_, packed_.data());
    kernels_.multiply({d_out, out_offsets_.data(), value_offsets_.data()}, n, outputs_,
                      packed_.data(), inputs_, 1, d_in, inputs_, false);
  }
  kernels_.pack({nullptr, d_out, outputs_}, n, outputs_, packed_.data());
  kernels_.multiply({in.begin(0), value_offsets_.data(), in_offsets_.data()}, inputs_, n,
                    packed_.data(), outputs_, scale, to, ld, add);
  kernels_.add_columns(d_out, n, outputs_, outputs_, scale, to + inputs_ * ld);
}

}  // namespace hemiola
