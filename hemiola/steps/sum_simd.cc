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

template <class T>
T load(const std::byte* array, size_t i) {
  T value;
  __builtin_memcpy(&value, array + i * sizeof(T), sizeof(T));
  return value;
}

// Calls store(i, the sum of the terms' values i). Intermediate sums stay in the first-level cache,
// and the last addition shares its loop with `store`.
template <class T, class Store>
void for_each_total(SumTerms terms, size_t count, Store store) {
  if (terms.count == 1) {
    const std::byte* only = terms.arrays[0];
    for (size_t i = 0; i < count; ++i) store(i, load<T>(only, i));
    return;
  }
  constexpr size_t kBlock = 512;
  T scratch[2][kBlock];
  for (size_t first = 0; first < count; first += kBlock) {
    const size_t size = count - first < kBlock ? count - first : kBlock;
    const std::byte* left = terms.arrays[0] + first * sizeof(T);
    const std::byte* right = terms.arrays[1] + first * sizeof(T);
    for (size_t next = 2; next < terms.count; ++next) {
      T* sum = scratch[next % 2];
      for (size_t i = 0; i < size; ++i) sum[i] = load<T>(left, i) + load<T>(right, i);
      left = reinterpret_cast<const std::byte*>(sum);
      right = terms.arrays[next] + first * sizeof(T);
    }
    for (size_t i = 0; i < size; ++i) store(first + i, load<T>(left, i) + load<T>(right, i));
  }
}

template <class T>
void combine(std::byte* total, SumTerms terms, size_t count) {
  for_each_total<T>(terms, count, [total](size_t i, T sum) {
    __builtin_memcpy(total + i * sizeof(T), &sum, sizeof(T));
  });
}

double to_double(float sum) { return sum; }

// Equals double(int64_t(sum)). Each half becomes the mantissa of a double, the upper one with a
// bias of 2^63, and only the last addition rounds.
double to_double(uint64_t sum) {
  const auto high =
      __builtin_bit_cast(double, sum >> 32 ^ __builtin_bit_cast(uint64_t, 0x1p84 + 0x1p63));
  const auto low =
      __builtin_bit_cast(double, (sum & 0xffffffff) | __builtin_bit_cast(uint64_t, 0x1p52));
  return (high - (0x1p84 + 0x1p63 + 0x1p52)) + low;
}

template <class T>
void finish(float* result, SumTerms terms, size_t count, double factor) {
  for_each_total<T>(terms, count, [result, factor](size_t i, T sum) {
    result[i] = static_cast<float>(to_double(sum) * factor);
  });
}

}  // namespace

constinit const SumKernels SumKernels::HEMIOLA_SIMD = {add_in_fixed_point, add_in_floats,
                                                       combine<uint64_t>,  combine<float>,
                                                       finish<uint64_t>,   finish<float>};

}  // namespace hemiola::steps
