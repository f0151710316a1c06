// The low-rank codec. For each matrix a message holds either the left factor (`rank` values per
// row) and the right factor (`rank` rows of the matrix's width), or the matrix itself.
#include <algorithm>
#include <cmath>
#include <cstring>

#include "hemiola/codec/kinds.h"
#include "hemiola/core/check.h"
#include "hemiola/kernels/vec.h"

namespace hemiola {
namespace {

// A matrix in the vector; if its last row is short, the rest counts as zeros.
struct MatrixPart {
  size_t first = 0, rows = 0, columns = 0, size = 0;

  size_t length(size_t row) const { return std::min(columns, size - row * columns); }
};

// Makes the columns of p, each `rows` long, orthonormal by Gram-Schmidt. A column that depends on
// those before it becomes zero. The projections are subtracted twice, because once is not accurate
// enough when columns are nearly parallel.
void orthonormalise(std::vector<double>& p, size_t rows, size_t rank) {
  for (size_t k = 0; k < rank; ++k) {
    double* column = p.data() + k * rows;
    const auto squared_norm = [&] {
      double sum = 0;
      for (size_t i = 0; i < rows; ++i) sum += column[i] * column[i];
      return sum;
    };
    const double before = squared_norm();
    for (int sweep = 0; sweep < 2; ++sweep) {
      for (size_t j = 0; j < k; ++j) {
        const double* other = p.data() + j * rows;
        double projection = 0;
        for (size_t i = 0; i < rows; ++i) projection += column[i] * other[i];
        for (size_t i = 0; i < rows; ++i) column[i] -= projection * other[i];
      }
    }
    const double after = squared_norm();
    const double scale = after <= 1e-12 * before || after == 0 ? 0 : 1 / std::sqrt(after);
    for (size_t i = 0; i < rows; ++i) column[i] *= scale;
  }
}

class LowrankCodec final : public Codec {
 public:
  LowrankCodec(size_t rank, std::vector<MatrixShape> shapes)
      : rank_(rank), shapes_(std::move(shapes)) {
    HEMIOLA_CHECK(rank > 0);
  }

  size_t encode(std::span<const float> x, CodecMemory& memory, Random& random,
                std::span<std::byte> out) const override {
    HEMIOLA_CHECK(out.size() >= bytes_for(x.size()));
    const std::vector<MatrixPart> parts = parts_of(x.size());
    size_t warm_size = 0;
    for (const MatrixPart& part : parts)
      warm_size += is_factorised(part) ? rank_ * part.columns : 0;
    if (memory.warm.size() != warm_size) memory.warm.assign(warm_size, 0);

    float* right = memory.warm.data();
    std::byte* at = out.data();
    for (const MatrixPart& part : parts) {
      const float* matrix = x.data() + part.first;
      if (is_factorised(part)) {
        const std::vector<float> left = iterate(matrix, part, right, random);
        at = put(put(at, left.data(), left.size()), right, rank_ * part.columns);
        right += rank_ * part.columns;
      } else {
        at = put(at, matrix, part.size);
      }
    }
    // Values that are not finite would stay in the memory for ever, so the next message starts
    // afresh.
    const auto finite = [](float v) { return std::isfinite(v); };
    if (!std::all_of(memory.warm.begin(), memory.warm.end(), finite)) memory.warm.clear();
    return static_cast<size_t>(at - out.data());
  }

  DecodeError decode_into(std::span<const std::byte> message, size_t n,
                          const DecodeInto& into) const override {
    if (message.size() != bytes_for(n)) {
      return "a lowrank message must have two factors for each matrix";
    }
    std::vector<float> floats(message.size() / sizeof(float));  // the message may be unaligned
    if (!floats.empty()) std::memcpy(floats.data(), message.data(), message.size());
    const float* at = floats.data();
    const float one = 1;
    for (const MatrixPart& part : parts_of(n)) {
      DecodeInto rows = into;
      rows.out += part.first;
      if (!is_factorised(part)) {
        kernels_.combine(&one, 1, at, 0, part.size, rows);
        at += part.size;
        continue;
      }
      const float* right = at + part.rows * rank_;
      for (size_t i = 0; i < part.rows; ++i, rows.out += part.columns) {
        kernels_.combine(at + i * rank_, rank_, right, part.columns, part.length(i), rows);
      }
      at = right + rank_ * part.columns;
    }
    return {};
  }

  size_t bytes_for(size_t n) const override {
    size_t floats = 0;
    for (const MatrixPart& part : parts_of(n)) {
      floats += is_factorised(part) ? rank_ * (part.rows + part.columns) : part.size;
    }
    return floats * sizeof(float);
  }

  // The decoded matrix is the projection of the input on the columns of the left factor, so the
  // error is never larger than the input.
  double error_bound(size_t n) const override { return bytes_for(n) < 4 * n ? 1 : 0; }
  bool biased() const override { return true; }

 private:
  bool is_factorised(const MatrixPart& part) const {
    return rank_ * (part.rows + part.columns) < part.size;
  }

  std::vector<MatrixPart> parts_of(size_t n) const {
    std::vector<MatrixPart> parts;
    size_t first = 0;
    for (const MatrixShape& shape : shapes_) {
      const size_t size = shape.rows * shape.columns;
      parts.push_back({first, shape.rows, shape.columns, size});
      first += size;
    }
    if (first == n) return parts;
    const size_t columns = static_cast<size_t>(std::ceil(std::sqrt(static_cast<double>(n))));
    return {{0, (n + columns - 1) / columns, columns, n}};
  }

  // One step of the subspace iteration, starting from the right factor Q: computes P = M Q, makes P
  // orthonormal, and sets Q = M^T P. Returns P in row-major order.
  std::vector<float> iterate(const float* matrix, const MatrixPart& part, float* right,
                             Random& random) const {
    randomise_zero_columns(right, part.columns, random);
    std::vector<double> p(rank_ * part.rows);
    for (size_t i = 0; i < part.rows; ++i) {
      for (size_t k = 0; k < rank_; ++k) {
        p[k * part.rows + i] =
            kernels_.dot(matrix + i * part.columns, right + k * part.columns, part.length(i));
      }
    }
    orthonormalise(p, part.rows, rank_);
    std::vector<float> left(part.rows * rank_);
    std::fill(right, right + rank_ * part.columns, 0.0f);
    for (size_t i = 0; i < part.rows; ++i) {
      for (size_t k = 0; k < rank_; ++k) {
        const float factor = left[i * rank_ + k] = static_cast<float>(p[k * part.rows + i]);
        kernels_.axpy(right + k * part.columns, factor, matrix + i * part.columns, part.length(i));
      }
    }
    return left;
  }

  // A column of zeros would stay zero, so it is initialised at random, as in the first message.
  void randomise_zero_columns(float* right, size_t columns, Random& random) const {
    for (size_t k = 0; k < rank_; ++k) {
      float* column = right + k * columns;
      if (std::any_of(column, column + columns, [](float v) { return v != 0; })) continue;
      for (size_t j = 0; j < columns; ++j) column[j] = static_cast<float>(random.uniform(-1, 1));
    }
  }

  static std::byte* put(std::byte* at, const float* values, size_t n) {
    if (n > 0) std::memcpy(at, values, n * sizeof(float));
    return at + n * sizeof(float);
  }

  const size_t rank_;
  const std::vector<MatrixShape> shapes_;
  const CodecKernels& kernels_ = kernels_for<CodecKernels>();
};

}  // namespace

std::unique_ptr<const Codec> lowrank_codec(size_t rank, std::vector<MatrixShape> shapes) {
  return std::make_unique<LowrankCodec>(rank, std::move(shapes));
}

}  // namespace hemiola
