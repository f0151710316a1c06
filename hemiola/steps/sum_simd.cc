// Only the newest processors convert vectors of floats to 64-bit integers, but all since AVX2 can
// shift them. So the conversion takes the float apart and shifts its mantissa.
#include "hemiola/steps/sum_kernels.h"

namespace hemiola::steps {
namespace {

template <bool kFirst>
int add_fixed_values(uint64_t* __restrict sum, const float* __restrict values, size_t count,
                     float weight, int top) {
  int largest = 0;
  for (size_t i = 0; i < count; ++i) {
    const auto bits = __builtin_bit_cast(int32_t, values[i] * weight);
    const int exponent = bits >> 23 & 0xff;
    largest = exponent > largest ? exponent : largest;
    const int distance = top - exponent;
    const int shift = distance < 0 ? 0 : distance > 63 ? 63 : distance;
    const uint64_t mantissa = static_cast<uint32_t>((bits & 0x7fffff) | 0x800000);
    const uint64_t magnitude = mantissa << 39 >> static_cast<uint64_t>(shift);
    const auto sign = static_cast<uint64_t>(static_cast<int64_t>(bits >> 31));  // all ones if < 0
    sum[i] = (kFirst ? 0 : sum[i]) + ((magnitude ^ sign) - sign);
  }
  return largest;
}

template <bool kFirst>
int add_float_values(float* __restrict sum, const float* __restrict values, size_t count,
                     float weight) {
  int largest = 0;
  for (size_t i = 0; i < count; ++i) {
    const float product = values[i] * weight;
    const int exponent = __builtin_bit_cast(int32_t, product) >> 23 & 0xff;
    largest = exponent > largest ? exponent : largest;
    sum[i] = kFirst ? product : sum[i] + product;
  }
  return largest;
}

int add_in_fixed_point(uint64_t* sum, const float* values, size_t count, float weight, int top,
                       bool first) {
  return first ? add_fixed_values<true>(sum, values, count, weight, top)
               : add_fixed_values<false>(sum, values, count, weight, top);
}

int add_in_floats(float* sum, const float* values, size_t count, float weight, bool first) {
  return first ? add_float_values<true>(sum, values, count, weight)
               : add_float_values<false>(sum, values, count, weight);
}

}  // namespace

constinit const SumKernels SumKernels::HEMIOLA_SIMD = {add_in_fixed_point, add_in_floats};

}  // namespace hemiola::steps
