// Lossy compression of float vectors. kinds.h describes the individual codecs.
//
// A Codec is immutable and may be used by any thread. Both ends know the codec and the length of
// the vector, so a message contains neither.
//
// Guarantees:
// - For a given seed, all machines write the same bytes and decode the same floats.
// - An infinity or NaN is not hidden. Under quantise and sign, its whole bucket decodes to values
//   that are not finite.
// - A message of the wrong size, or with indices outside the vector, is refused and changes
//   nothing.
#pragma once

#include <cstddef>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "hemiola/codec/kernels.h"
#include "hemiola/core/random.h"
#include "hemiola/core/wire.h"

namespace hemiola {

// Why a message was refused; empty when it was not.
using DecodeError = std::string_view;

// The name and parameters of a codec. A string such as "quantise(4)" converts to it, and the
// conversion throws Error for an unknown codec.
struct CodecRule {
  enum class Kind : uint8_t { none, bf16, quantise, topk, sign };

  Kind kind = Kind::none;
  uint32_t bits = 0, bucket = 0;  // quantise: bits per value, and values per scale
  double share = 0;               // topk: the fraction of the values that are sent

  CodecRule(Kind k = Kind::none) : kind(k) {}
  CodecRule(std::string_view text);
  CodecRule(const char* text) : CodecRule(std::string_view(text)) {}
  CodecRule(const std::string& text) : CodecRule(std::string_view(text)) {}

  std::string name() const;  // "quantise(4)"
  friend bool operator==(const CodecRule&, const CodecRule&) = default;
};

class Codec {
 public:
  virtual ~Codec() = default;

  // Writes a message of at most bytes_for(x.size()) bytes; returns its size. REQUIRES: that much
  // room in `out`.
  virtual size_t encode(std::span<const float> x, Random& random,
                        std::span<std::byte> out) const = 0;

  [[nodiscard]] DecodeError decode(std::span<const std::byte> message, std::span<float> out) const {
    return decode_into(message, out.size(), {out.data()});
  }
  // Adds `weight` times the decoded vector to `out`. The result is exactly the same as if the
  // vector had first been obtained from decode().
  [[nodiscard]] DecodeError decode_add(std::span<const std::byte> message, float weight,
                                       std::span<float> out) const {
    return decode_into(message, out.size(), {out.data(), true, weight});
  }
  [[nodiscard]] virtual DecodeError decode_into(std::span<const std::byte> message, size_t n,
                                                const DecodeInto& into) const = 0;

  virtual size_t bytes_for(size_t n) const = 0;
  // For vectors of n values, an upper bound on |error|^2 / |x|^2. For an unbiased codec, it bounds
  // the expected value.
  virtual double error_bound(size_t n) const = 0;
  // A biased codec needs error feedback.
  virtual bool biased() const = 0;
};

std::unique_ptr<const Codec> make_codec(const CodecRule& rule);

// Appends a message to `out` and returns its size.
size_t encode_to(Writer& out, const Codec& codec, std::span<const float> x, Random& random);

}  // namespace hemiola
