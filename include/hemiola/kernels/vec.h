// Float kernels for rows, for this machine's instruction set.
#pragma once

#include <cstdint>

#include "hemiola/core/check.h"
#include "hemiola/kernels/vec_kernels.h"

namespace hemiola {

enum class Simd : uint8_t { baseline, avx2, avx512 };

// The widest instruction set that this machine and this build have.
Simd simd_here();

// K::baseline, K::avx2 and K::avx512 are one `*simd.cc`, compiled for each set; K::plain is their
// oracle in tests: scalar and obviously right. REQUIRES: simd <= simd_here().
template <class K>
const K& kernels_for(Simd simd = simd_here()) {
  HEMIOLA_CHECK(simd <= simd_here());
#if defined(__x86_64__)
  if (simd == Simd::avx512) return K::avx512;
  if (simd == Simd::avx2) return K::avx2;
#endif
  return K::baseline;
}

// Thread safety: any thread, at any time. Keep the reference outside of hot loops.
inline const VecKernels& vec() {
  static const VecKernels& chosen = kernels_for<VecKernels>();
  return chosen;
}

}  // namespace hemiola
