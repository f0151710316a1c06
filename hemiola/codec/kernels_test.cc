#include "hemiola/codec/kernels.h"

#include <gtest/gtest.h>

#include <bit>
#include <cmath>
#include <limits>

#include "hemiola/codec/codec_for_test.h"
#include "hemiola/codec/kinds.h"
#include "hemiola/kernels/simd_for_test.h"

namespace hemiola {
namespace {

using test::kLengths;

constexpr float kNaN = std::numeric_limits<float>::quiet_NaN();
constexpr float kInfinity = std::numeric_limits<float>::infinity();

class CodecKernelsTest : public test::SimdTest {
 protected:
  const CodecKernels& fast() const { return kernels_for<CodecKernels>(GetParam()); }
};

std::vector<std::vector<float>> edge_case_vectors(size_t n) {
  std::vector<std::vector<float>> all;
  all.push_back(test::normal_vector(n, n));
  all.emplace_back(n, 0.0f);
  all.emplace_back(n, -0.0f);
  all.emplace_back(n, -3.5f);
  for (const float scale : {1e-38f, 1e-42f, 1e37f}) {
    all.push_back(test::normal_vector(n, n + 1));
    for (float& v : all.back()) v *= scale;
  }
  for (const float bad : {kNaN, -kNaN, kInfinity, -kInfinity}) {
    all.push_back(test::normal_vector(n, n + 2));
    for (size_t i = n / 2; i < n; i += 300) all.back()[i] = bad;
  }
  return all;
}

struct Coded {
  std::vector<unsigned char> steps, codes;

  Coded(size_t n, unsigned bits, size_t bucket)
      : steps((n + bucket - 1) / bucket * 4, 0xAB), codes((n * bits + 7) / 8 + 8, 0xCD) {}
  friend bool operator==(const Coded&, const Coded&) = default;
};

void expect_same_floats(std::span<const float> got, std::span<const float> want) {
  for (size_t i = 0; i < got.size(); ++i) {
    if (std::isnan(got[i]) && std::isnan(want[i])) continue;
    ASSERT_EQ(std::bit_cast<uint32_t>(got[i]), std::bit_cast<uint32_t>(want[i]))
        << "value " << i << " of " << got.size() << ": " << got[i] << ", not " << want[i];
  }
}

void expect_same_decoded(size_t n, const CodecKernels& fast, auto&& decode) {
  for (const bool add : {false, true}) {
    std::vector<float> got = test::normal_vector(n, 5), want = got;
    decode(fast, DecodeInto{got.data(), add, 0.3f});
    decode(CodecKernels::plain, DecodeInto{want.data(), add, 0.3f});
    expect_same_floats(got, want);
  }
}

TEST_P(CodecKernelsTest, Quantisation_matches_the_plain_reference) {
  for (const size_t n : kLengths) {
    for (const unsigned bits : {2u, 4u, 8u}) {
      for (const size_t bucket : {256u, 768u}) {
        for (const auto& x : edge_case_vectors(n)) {
          SCOPED_TRACE(testing::Message() << n << " values, " << bits << " bits, " << bucket);
          const uint64_t key = mix(n, bits);
          Coded got(n, bits, bucket), want(n, bits, bucket);
          fast().quantise(x.data(), n, bits, bucket, key, got.steps.data(), got.codes.data());
          CodecKernels::plain.quantise(x.data(), n, bits, bucket, key, want.steps.data(),
                                       want.codes.data());
          ASSERT_EQ(got.codes, want.codes);
          ASSERT_EQ(got.steps, want.steps);
          expect_same_decoded(n, fast(), [&](const CodecKernels& k, const DecodeInto& into) {
            k.dequantise(got.steps.data(), got.codes.data(), n, bits, bucket, into);
          });
        }
      }
    }
  }
}

TEST_P(CodecKernelsTest, Random_codes_decode_as_in_the_plain_reference) {
  Random random(3);
  for (const size_t n : kLengths) {
    for (const unsigned bits : {1u, 2u, 4u, 8u}) {
      Coded noise(n, bits, 256);
      for (auto& b : noise.codes) b = static_cast<unsigned char>(random());
      for (auto& b : noise.steps) b = static_cast<unsigned char>(random());
      expect_same_decoded(n, fast(), [&](const CodecKernels& k, const DecodeInto& into) {
        if (bits == 1) {
          k.from_signs(noise.steps.data(), noise.codes.data(), n, 256, into);
        } else {
          k.dequantise(noise.steps.data(), noise.codes.data(), n, bits, 256, into);
        }
      });
    }
  }
}

TEST_P(CodecKernelsTest, Sign_coding_matches_the_plain_reference) {
  for (const size_t n : kLengths) {
    for (const auto& x : edge_case_vectors(n)) {
      SCOPED_TRACE(testing::Message() << n << " values");
      Coded got(n, 1, 256), want(n, 1, 256);
      fast().signs(x.data(), n, 256, got.steps.data(), got.codes.data());
      CodecKernels::plain.signs(x.data(), n, 256, want.steps.data(), want.codes.data());
      ASSERT_EQ(got, want);
      expect_same_decoded(n, fast(), [&](const CodecKernels& k, const DecodeInto& into) {
        k.from_signs(got.steps.data(), got.codes.data(), n, 256, into);
      });
    }
  }
}

TEST_P(CodecKernelsTest, Bf16_conversion_matches_the_plain_reference) {
  for (const size_t n : kLengths) {
    for (const auto& x : edge_case_vectors(n)) {
      std::vector<unsigned char> got(2 * n + 3, 9), want = got;
      fast().to_bf16(x.data(), n, got.data());
      CodecKernels::plain.to_bf16(x.data(), n, want.data());
      ASSERT_EQ(got, want);
      expect_same_decoded(n, fast(), [&](const CodecKernels& k, const DecodeInto& into) {
        k.from_bf16(got.data(), n, into);
      });
    }
  }
}

TEST_P(CodecKernelsTest, Bf16_changes_of_rows_match_the_plain_reference) {
  const uint32_t some_keys[] = {0, 3, 4, 8};
  for (const size_t width : {1, 2, 3, 16, 70}) {
    for (const size_t stride : {width, width + 5}) {
      for (const uint32_t* keys : {&some_keys[0], static_cast<const uint32_t*>(nullptr)}) {
        const auto result_of = [&](const CodecKernels& k) {
          auto all = test::normal_vector(18 * stride, 1);
          const BasedRows rows{all.data(), &all[9 * stride], keys, 4, width, stride};
          std::vector<unsigned char> halves(8 * width + 3, 9);
          k.changes_to_bf16(rows, halves.data());
          k.changes_from_bf16(halves.data(), rows);
          return std::pair(all, halves);
        };
        EXPECT_EQ(result_of(fast()), result_of(CodecKernels::plain)) << width << " of " << stride;
      }
    }
  }
}

TEST_P(CodecKernelsTest, Axpy_matches_the_plain_reference_bit_for_bit) {
  for (const size_t n : kLengths) {
    const auto x = test::normal_vector(n, 1), y = test::normal_vector(n, 2);
    auto got = y, want = y;
    fast().axpy(got.data(), 0.7f, x.data(), n);
    CodecKernels::plain.axpy(want.data(), 0.7f, x.data(), n);
    expect_same_floats(got, want);
  }
}

HEMIOLA_FOR_EVERY_SIMD(CodecKernelsTest);

}  // namespace
}  // namespace hemiola
