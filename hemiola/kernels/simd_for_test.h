// Helpers that run a test of numerical kernels (vectorised inner loops) once for each instruction
// set that this machine has. Simd::baseline is what the compiler targets without extra flags, and
// simd_here() is the widest set that both this machine and this build support.
#pragma once

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "hemiola/kernels/vec.h"

namespace hemiola::test {

class SimdTest : public testing::TestWithParam<Simd> {
 public:
  static std::string name_of(const testing::TestParamInfo<Simd>& tried) {
    return std::vector{"baseline", "avx2", "avx512"}[static_cast<size_t>(tried.param)];
  }

 protected:
  void SetUp() override {
    if (GetParam() > simd_here()) GTEST_SKIP() << "this machine lacks the instruction set";
  }
};

// Runs each test of `Suite`, a fixture derived from SimdTest, once for each instruction set.
#define HEMIOLA_FOR_EVERY_SIMD(Suite)                                                              \
  INSTANTIATE_TEST_SUITE_P(Simd, Suite, testing::Values(Simd::baseline, Simd::avx2, Simd::avx512), \
                           Suite::name_of)

// K is a struct of pointers to kernel functions, with one instance for each instruction set.
// Returns the scalar reference version K::plain, and every SIMD version that this machine can run.
template <class K>
std::vector<const K*> all_kernels() {
  std::vector<const K*> all = {&K::plain};
  for (const Simd simd : {Simd::baseline, Simd::avx2, Simd::avx512}) {
    if (simd <= simd_here()) all.push_back(&kernels_for<K>(simd));
  }
  return all;
}

}  // namespace hemiola::test
