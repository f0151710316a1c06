// Helpers that run a test once for each instruction set that this machine has.
#pragma once

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "hemiola/unstable/kernels/vec.h"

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

// `Suite` must derive from SimdTest.
#define HEMIOLA_FOR_EVERY_SIMD(Suite)                                                              \
  INSTANTIATE_TEST_SUITE_P(Simd, Suite, testing::Values(Simd::baseline, Simd::avx2, Simd::avx512), \
                           Suite::name_of)

template <class K>
std::vector<const K*> all_kernels() {
  std::vector<const K*> all = {&K::plain};
  for (const Simd simd : {Simd::baseline, Simd::avx2, Simd::avx512}) {
    if (simd <= simd_here()) all.push_back(&kernels_for<K>(simd));
  }
  return all;
}

}  // namespace hemiola::test
