// Building blocks for writing a SIMD kernel once and compiling it for several instruction sets. The
// body of a kernel's loop is a struct, called a *part*, whose run<W>(i) handles the W floats from
// index i on. sweep() applies a part to an array.
//
// Include this header only where HEMIOLA_SIMD is defined as baseline, avx2 or avx512. Everything is
// in an unnamed namespace, so that the linker cannot mix up the instruction sets.
#pragma once

#include <cstddef>

namespace hemiola {
namespace {

enum Width : size_t { baseline = 4, avx2 = 8, avx512 = 16 };  // floats in a register
constexpr size_t kWidth = HEMIOLA_SIMD;

// The asm constraint for a value that is read and written in a vector register, on x86-64 and ARM.
#if defined(__x86_64__)
#define HEMIOLA_VECTOR_REGISTER "+v"
#else
#define HEMIOLA_VECTOR_REGISTER "+w"
#endif

#define HEMIOLA_INLINE inline __attribute__((always_inline))

// W floats in a register. `Value` is the register, `Place` is the type for loads and stores (it
// needs no alignment), and `Bits` has an integer in each lane.
template <size_t W>
struct Pack {
  typedef float Value __attribute__((vector_size(W * 4)));
  typedef float Place __attribute__((vector_size(W * 4), aligned(4), may_alias));
  typedef int Bits __attribute__((vector_size(W * 4)));
};

template <>
struct Pack<1> {
  using Value = float;
  using Place = float;
  using Bits = int;
};

template <size_t W>
using Floats = typename Pack<W>::Value;

// The empty asm statement hides from the compiler that the value came from memory. It then cannot
// reload the value after another thread has changed it, nor turn a loop into memcpy, in which the
// thread sanitizer would report the intended races of lock-free updates.
#define HEMIOLA_LOAD(W, name, from)                                                       \
  typename Pack<W>::Value name = *reinterpret_cast<const typename Pack<W>::Place*>(from); \
  asm("" : HEMIOLA_VECTOR_REGISTER(name))
#define HEMIOLA_STORE(W, to, value) *reinterpret_cast<typename Pack<W>::Place*>(to) = (value)

// Covers the indices from i up to n with the widest registers, and the rest with narrower ones.
template <size_t W, class Part>
HEMIOLA_INLINE void sweep(size_t n, size_t i, Part& part) {
  if constexpr (W == kWidth) {
    for (; i + W <= n; i += W) part.template run<W>(i);
    sweep<(W > 4 ? W / 2 : 1)>(n, i, part);
  } else if constexpr (W >= 4) {
    if (i + W <= n) {
      part.template run<W>(i);
      i += W;
    }
    sweep<(W > 4 ? W / 2 : 1)>(n, i, part);
  } else {
    for (; i < n; ++i) part.template run<1>(i);
  }
}

// Parts for sweep() that copy an array, or add it to another.
struct CopyPart {
  float* to;
  const float* from;

  template <size_t W>
  HEMIOLA_INLINE void run(size_t i) {
    HEMIOLA_LOAD(W, x, from + i);
    HEMIOLA_STORE(W, to + i, x);
  }
};

struct AddPart {
  float* to;
  const float* from;

  template <size_t W>
  HEMIOLA_INLINE void run(size_t i) {
    HEMIOLA_LOAD(W, x, from + i);
    HEMIOLA_LOAD(W, y, to + i);
    HEMIOLA_STORE(W, to + i, y + x);
  }
};

// The sum of the lanes of v.
template <size_t W>
HEMIOLA_INLINE float sum_of(typename Pack<W>::Value v) {
  if constexpr (W == 16) {
    return sum_of<8>(__builtin_shufflevector(v, v, 0, 1, 2, 3, 4, 5, 6, 7) +
                     __builtin_shufflevector(v, v, 8, 9, 10, 11, 12, 13, 14, 15));
  } else if constexpr (W == 8) {
    return sum_of<4>(__builtin_shufflevector(v, v, 0, 1, 2, 3) +
                     __builtin_shufflevector(v, v, 4, 5, 6, 7));
  } else {
    const typename Pack<4>::Value half = v + __builtin_shufflevector(v, v, 2, 3, 0, 1);
    return half[0] + half[1];
  }
}

// A T<W> for each width that sweep() may use.
template <template <size_t> class T>
struct EachWidth {
  T<kWidth> wide{};
  T<8> eight{};
  T<4> four{};
  T<1> one{};

  template <size_t W>
  HEMIOLA_INLINE auto& at() {
    if constexpr (W == kWidth)
      return wide;
    else if constexpr (W == 8)
      return eight;
    else if constexpr (W == 4)
      return four;
    else
      return one;
  }
};

// Accumulates a sum during sweep(), in one register for each width.
struct Total {
  EachWidth<Floats> sums;

  template <size_t W>
  HEMIOLA_INLINE void add(Floats<W> x) {
    sums.at<W>() += x;
  }

  HEMIOLA_INLINE float sum() const {
    float all_of = sums.one + sum_of<kWidth>(sums.wide);
    if constexpr (kWidth > 8) all_of += sum_of<8>(sums.eight);
    if constexpr (kWidth > 4) all_of += sum_of<4>(sums.four);
    return all_of;
  }
};

// Prefetches n floats for reading, or with kWrite for writing, one cache line of 64 bytes at a
// time. The locality hint 3 asks for all levels of the cache, and 2 for all but the first.
template <int kWrite>
HEMIOLA_INLINE void fetch(const float* row, size_t n) {
  const char* at = reinterpret_cast<const char*>(row);
  for (size_t b = 0; b < n * sizeof(float); b += 64) {
    __builtin_prefetch(at + b, kWrite, kWrite ? 3 : 2);
  }
}

}  // namespace
}  // namespace hemiola
