#include "hemiola/core/finite.h"

#include <gtest/gtest.h>

#include <bit>
#include <cstdint>
#include <limits>
#include <vector>

namespace hemiola {
namespace {

TEST(Finite, A_single_non_finite_value_is_found_at_any_position_for_any_length) {
  using Limits = std::numeric_limits<float>;
  const auto as_bf16 = [](const std::vector<float>& floats) {
    std::vector<uint16_t> halves;
    for (const float f : floats) {
      halves.push_back(static_cast<uint16_t>(std::bit_cast<uint32_t>(f) >> 16));
    }
    require_finite_bf16(std::as_bytes(std::span(halves)));
  };
  for (size_t length = 0; length < 70; ++length) {
    std::vector<float> values(length, Limits::lowest());
    EXPECT_NO_THROW(require_finite(values));
    EXPECT_NO_THROW(as_bf16(values));
    for (float& value : values) {
      for (const float bad : {Limits::quiet_NaN(), Limits::infinity(), -Limits::infinity()}) {
        value = bad;
        EXPECT_THROW(require_finite(values), NonFiniteValue);
        EXPECT_THROW(as_bf16(values), NonFiniteValue);
      }
      value = Limits::max();
    }
  }
}

}  // namespace
}  // namespace hemiola
