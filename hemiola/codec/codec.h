// Codecs: send a vector of floats in fewer bytes, with a known error.
//
// A codec has no state and works in any thread; a CodecMemory holds what an encoder must remember.
// Both ends know the vector's length and the codec, so a message has neither. For one seed all
// machines write the same bytes and decode the same floats, whatever their instruction set:
// replicas stay equal bit by bit.
//
// If a value is not finite, its whole bucket (quantise, sign) or matrix (lowrank) decodes to values
// that are not finite. Decoding trusts nothing: a message of the wrong size, or with places outside
// the vector, is refused and changes nothing.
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

// What an encoder remembers from one message to the next: one for each link or replica, always for
// vectors of the same length. Part of a checkpoint.
struct CodecMemory {
  std::vector<float> warm;  // lowrank: the last right factors
};

// Why a message was refused; empty when it was not.
using Refusal = std::string_view;

// A codec by name. Texts such as "quantise(4)" convert to it; they throw Error if they cannot.
struct CodecRule {
  enum class Kind : uint8_t { none, bf16, quantise, topk, sign, lowrank };

  Kind kind = Kind::none;
  uint32_t bits = 0, bucket = 0;  // quantise
  double share = 0;               // topk: of the values that are sent
  uint32_t rank = 0;              // lowrank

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
  virtual size_t encode(std::span<const float> x, CodecMemory& memory, Random& random,
                        std::span<std::byte> out) const = 0;

  // Replaces `out`, which has the length of the vector.
  [[nodiscard]] Refusal decode(std::span<const std::byte> message, std::span<float> out) const {
    return decode_into(message, out.size(), {out.data()});
  }
  // out += weight * vector; the same floats as with the result of decode().
  [[nodiscard]] Refusal decode_add(std::span<const std::byte> message, float weight,
                                   std::span<float> out) const {
    return decode_into(message, out.size(), {out.data(), true, weight});
  }
  [[nodiscard]] virtual Refusal decode_into(std::span<const std::byte> message, size_t n,
                                            const DecodeInto& into) const = 0;

  // The largest message for a vector of n.
  virtual size_t bytes_for(size_t n) const = 0;
  // The squared length of the error (for an unbiased codec: its mean) is at most this times that of
  // a vector of n values.
  virtual double error_bound(size_t n) const = 0;
  // The mean of decoded vectors differs from what was encoded: sums need error feedback.
  virtual bool biased() const = 0;
};

// A matrix within a flat vector, for lowrank: rows one after the other.
struct MatrixShape {
  size_t rows = 0;
  size_t columns = 0;
};

// lowrank cuts a vector into matrices of these `shapes` if their total size fits, else makes it
// nearly square.
std::unique_ptr<const Codec> make_codec(const CodecRule& rule,
                                        std::vector<MatrixShape> shapes = {});

// Appends a message to `out` and returns its size.
size_t encode_to(Writer& out, const Codec& codec, std::span<const float> x, CodecMemory& memory,
                 Random& random);

}  // namespace hemiola
