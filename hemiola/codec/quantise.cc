// The codecs that spend the same number of bits on each value. A message holds the steps of all
// buckets, followed by the codes of all values.
#include <algorithm>
#include <cmath>

#include "hemiola/codec/kinds.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/kernels/vec.h"

namespace hemiola {
namespace {

class BitsCodec final : public Codec {
 public:
  BitsCodec(unsigned bits, size_t bucket) : bits_(bits), bucket_(bucket) {
    HEMIOLA_CHECK((bucket == 0) == (bits > 8) && bucket % kCodecBlock == 0);
  }

  size_t encode(std::span<const float> x, Random& random, std::span<std::byte> out) const override {
    HEMIOLA_CHECK(out.size() >= bytes_for(x.size()));
    auto* steps = reinterpret_cast<unsigned char*>(out.data());
    write(x, random, steps, steps + step_bytes(x.size()));
    return bytes_for(x.size());
  }

  DecodeError decode_into(std::span<const std::byte> message, size_t n,
                          const DecodeInto& into) const override {
    if (message.size() != bytes_for(n)) {
      return "a quantise message has the wrong size for its number of values";
    }
    const auto* steps = reinterpret_cast<const unsigned char*>(message.data());
    read(steps, steps + step_bytes(n), n, into);
    return {};
  }

  size_t bytes_for(size_t n) const override { return step_bytes(n) + (n * bits_ + 7) / 8; }

  double error_bound(size_t n) const override {
    if (bits_ > 8) return bits_ == 32 ? 0 : 0x1p-16;
    const double m = static_cast<double>(std::min(n, bucket_)), s = (1 << (bits_ - 1)) - 1;
    // |x - C(x)|^2 = |x|^2 - (sum |x|)^2 / m, and sum |x| >= |x|.
    if (bits_ == 1) return 1 - 1 / std::max(m, 1.0);
    // Theorem 3.2 of QSGD (see kinds.h) gives min(m / s^2, sqrt(m) / s). The first term improves to
    // m / (4 s^2), because rounding up with probability p has the variance p (1 - p) <= 1/4.
    return std::min(m / (4 * s * s), std::sqrt(m) / s);
  }

  bool biased() const override { return bits_ == 16 || bits_ == 1; }

 private:
  size_t step_bytes(size_t n) const {
    return bucket_ == 0 ? 0 : (n + bucket_ - 1) / bucket_ * sizeof(float);
  }

  void write(std::span<const float> x, Random& random, unsigned char* steps,
             unsigned char* codes) const {
    const size_t n = x.size();
    if (bits_ == 16) return kernels_.to_bf16(x.data(), n, codes);
    if (bits_ == 1) return kernels_.signs(x.data(), n, bucket_, steps, codes);
    if (bits_ < 16) return kernels_.quantise(x.data(), n, bits_, bucket_, random(), steps, codes);
    std::copy_n(reinterpret_cast<const unsigned char*>(x.data()), n * sizeof(float), codes);
  }

  void read(const unsigned char* steps, const unsigned char* codes, size_t n,
            const DecodeInto& into) const {
    if (bits_ == 16) return kernels_.from_bf16(codes, n, into);
    if (bits_ == 1) return kernels_.from_signs(steps, codes, n, bucket_, into);
    if (bits_ < 16) return kernels_.dequantise(steps, codes, n, bits_, bucket_, into);
    float buffer[1024];  // the message may be unaligned
    for (size_t i = 0, count; i < n; i += count) {
      count = into.add ? std::min(std::size(buffer), n - i) : n;
      auto* to = reinterpret_cast<unsigned char*>(into.add ? buffer : into.out + i);
      std::copy_n(codes + i * sizeof(float), count * sizeof(float), to);
      if (into.add) kernels_.axpy(into.out + i, into.weight, buffer, count);
    }
  }

  const unsigned bits_;
  const size_t bucket_;
  const CodecKernels& kernels_ = kernels_for<CodecKernels>();
};

}  // namespace

std::unique_ptr<const Codec> bits_codec(unsigned bits, size_t bucket) {
  return std::make_unique<BitsCodec>(bits, bucket);
}

}  // namespace hemiola
