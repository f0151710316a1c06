// compress=auto: which codec pays on a link, and why. Mostly none does: compression pays only if
// the link is slow compared to the encoder.
#pragma once

#include <span>
#include <string>

#include "hemiola/codec/codec.h"

namespace hemiola {

// Speed of a codec on one core of this machine, in bytes of floats (4 per value) per second.
struct CodecSpeed {
  CodecRule codec;
  double encode = 0;
  double decode = 0;
};

struct CodecChoice {
  CodecRule codec;
  double seconds = 0;        // for a vector, by the model below
  double dense_seconds = 0;  // without codec
  std::string reason;
};

// Chooses a codec for vectors of n values. The model adds up the times to encode, send and decode,
// which favours none. A codec with a larger error must save a fifth of the time of the best one
// with a smaller error, so the choice is never slower than none. Offer only `speeds` of codecs that
// are unbiased, or nearly exact without memory: what nobody asked for must not change what is
// learnt. REQUIRES: link_bytes_per_second > 0. Throws Error for an unknown codec.
CodecChoice auto_codec(double link_bytes_per_second, std::span<const CodecSpeed> speeds, size_t n);

}  // namespace hemiola
