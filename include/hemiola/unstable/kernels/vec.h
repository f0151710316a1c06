// Vectorised operations on float arrays, with the instruction set chosen at run time.
#pragma once

#include <cstdint>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/kernels/vec_kernels.h"

namespace hemiola {

// `baseline` uses only the instructions that every processor of the architecture has.
enum class Simd : uint8_t { baseline, avx2, avx512 };

// The widest instruction set that both this machine and this build support.
Simd simd_here();

// K is a struct of function pointers, such as VecKernels. Its static instances K::baseline, K::avx2
// and K::avx512 come from one `*simd.cc` file that is compiled for each instruction set. A further
// instance, K::plain, is a scalar reference implementation for tests.
// REQUIRES: simd <= simd_here().
template <class K>
const K& kernels_for(Simd simd = simd_here()) {
  HEMIOLA_CHECK(simd <= simd_here());
#if defined(__x86_64__)
  if (simd == Simd::avx512) return K::avx512;
  if (simd == Simd::avx2) return K::avx2;
#endif
  return K::baseline;
}

// Returns the best variant of the vector operations. Call it once before an inner loop and keep the
// reference. Thread safety: any thread may call it at any time.
inline const VecKernels& vec() {
  static const VecKernels& chosen = kernels_for<VecKernels>();
  return chosen;
}

}  // namespace hemiola
