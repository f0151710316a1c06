// The codecs among which make_codec() chooses.
#pragma once

#include "hemiola/codec/codec.h"

namespace hemiola {

// A codec that spends the same number of bits on each value.
//
// - 32 bits: the floats as they are.
// - 16 bits: bfloat16, rounded to nearest, with 8 bits of precision.
// - 8, 4 and 2 bits: unbiased quantisation. Consecutive values are grouped into buckets, and each
//   value is rounded up or down at random to one of 2^bits - 1 levels between plus and minus the
//   largest magnitude in its bucket. That magnitude never exceeds the bucket's Euclidean norm, so
//   the variance bounds of QSGD hold (Alistarh, Grubic, Li, Tomioka, Vojnovic: QSGD, NIPS 2017,
//   theorem 3.2). QSGD itself scales by the norm, which wastes more levels on values that do not
//   occur.
// - 1 bit: the signs, times the mean magnitude of the bucket. Karimireddy, Rebjock, Stich, Jaggi:
//   Error Feedback Fixes SignSGD (ICML 2019).
//
// REQUIRES: `bucket`, the number of values in a bucket, is a multiple of kCodecBlock (256), and is
// 0 only for 32 and 16 bits.
std::unique_ptr<const Codec> bits_codec(unsigned bits, size_t bucket);

// Of a vector of n values, sends the ceil(share * n) of largest magnitude, preferring the lower
// index in a tie. The gaps between their indices are sent as variable-length integers. Stich,
// Cordonnier, Jaggi: Sparsified SGD with Memory (NeurIPS 2018). REQUIRES: 0 < share <= 1.
std::unique_ptr<const Codec> topk_codec(double share);

}  // namespace hemiola
