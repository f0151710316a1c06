#include "hemiola/steps/grid.h"

#include <gtest/gtest.h>

#include <cmath>
#include <functional>
#include <numeric>

#include "hemiola/core/random.h"
#include "hemiola/steps/accumulator.h"
#include "hemiola/unstable/kernels/vec.h"

namespace hemiola::steps {
namespace {

void for_each_instruction_set(
    const std::function<void(const GridKernels&, Random&, size_t)>& check) {
  for (Simd simd = Simd::baseline; simd <= simd_here(); simd = Simd{uint8_t(uint8_t(simd) + 1)}) {
    Random random(1);
    for (int block = 0; block < 3000 && !testing::Test::HasFailure(); ++block) {
      SCOPED_TRACE(testing::Message() << "set " << static_cast<int>(simd) << ", block " << block);
      check(kernels_for<GridKernels>(simd), random,
            block % 2 ? kBlockValues : 1 + random.below(64));
    }
  }
}

std::vector<uint64_t> random_integers(Random& random, size_t count, uint64_t most_bits) {
  const uint64_t bits = random.below(most_bits + 1);
  std::vector<uint64_t> values(count);
  for (uint64_t& value : values)
    value = bits == 0 ? 0 : static_cast<uint64_t>(static_cast<int64_t>(random()) >> (64 - bits));
  return values;
}

const float* random_dither(Random& random) {
  return &dither_table()[random.below(dither_table().size())];
}

// Without `volatile`, this could be computed with the same shortcuts as the kernels.
uint64_t rounded(float value, float scale, float dither) {
  const volatile float scaled = value * scale;
  return static_cast<uint64_t>(std::llrint(scaled + dither));
}

TEST(GridKernels, Adding_equals_the_scalar_version) {
  for_each_instruction_set([](const GridKernels& kernels, Random& random, size_t count) {
    const float scale = power_of_two(static_cast<int>(random.below(160)) - 80), weight = 0.37F;
    const double size = std::exp2(random.uniform(-30, 40)) / scale;
    std::vector<float> values(count);
    for (float& value : values)
      value = random.chance(0.1) ? 0 : static_cast<float>(random.normal() * size);
    const float* dither = random_dither(random);
    const bool first = random.chance(0.5);
    std::vector<uint64_t> sum = random_integers(random, count, 60), expected = sum;
    int largest = 0;
    for (size_t i = 0; i < count; ++i) {
      expected[i] = (first ? 0 : expected[i]) + rounded(values[i] * weight, scale, dither[i]);
      largest = std::max(largest, std::bit_cast<int>(values[i] * weight) >> 23 & 0xff);
    }
    EXPECT_EQ(kernels.add(sum.data(), values.data(), count, weight, scale, dither, first), largest);
    EXPECT_EQ(sum, expected);
  });
}

TEST(GridKernels, Rounding_a_total_equals_the_scalar_version) {
  for_each_instruction_set([](const GridKernels& kernels, Random& random, size_t count) {
    std::vector<uint64_t> values = random_integers(random, count, 58), expected;
    uint64_t magnitudes = 0;
    for (const uint64_t value : values)
      magnitudes += static_cast<uint64_t>(std::abs(static_cast<int64_t>(value)));
    EXPECT_EQ(kernels.sum_of_magnitudes(values.data(), count), magnitudes);
    const float scale = power_of_two(10 - static_cast<int>(std::bit_width(magnitudes)));
    const float* dither = random_dither(random);
    for (size_t i = 0; i < count; ++i)
      expected.push_back(
          rounded(static_cast<float>(static_cast<int64_t>(values[i])), scale, dither[i]));
    kernels.coarsen(values.data(), count, scale, dither);
    EXPECT_EQ(values, expected);
  });
}

std::vector<std::byte> packed_slowly(const std::vector<uint64_t>& values) {
  std::vector<uint64_t> codes;
  __uint128_t total = 0;
  for (const uint64_t value : values)
    total += codes.emplace_back(static_cast<int64_t>(value) < 0 ? 2 * ~value + 1 : 2 * value);
  if (total == 0) return {std::byte{0}};
  size_t low_bits = 0, place = 8;
  while (total >> low_bits >= 128) ++low_bits;
  std::vector bytes{static_cast<std::byte>(1 + low_bits)};
  const auto put = [&](uint64_t bit) {
    bytes.resize(place / 8 + 1);
    bytes.back() |= static_cast<std::byte>(bit << place++ % 8);
  };
  for (size_t first = 0; first < low_bits; first += 8) {
    for (size_t k = 0; k < kBlockValues; ++k) {
      const size_t i = k % 8 * 8 + k / 8;
      for (size_t bit = first; bit < std::min(first + 8, low_bits); ++bit)
        put(i < codes.size() ? codes[i] >> bit & 1 : 0);
    }
  }
  for (const uint64_t code : codes) {
    place += code >> low_bits;
    put(1);
  }
  return bytes;
}

TEST(GridKernels, Packing_equals_the_scalar_version_and_loses_nothing) {
  for_each_instruction_set([](const GridKernels& kernels, Random& random, size_t count) {
    std::vector<uint64_t> values = random_integers(random, count, 64);
    if (random.chance(0.3)) values[random.below(count)] = random_integers(random, 1, 64)[0];
    if (random.chance(0.02)) values.assign(count, uint64_t{1} << 63);
    std::vector<std::byte> packed(kMostPackedBytes);
    packed.resize(
        static_cast<size_t>(kernels.pack(values.data(), count, packed.data()) - packed.data()));
    ASSERT_EQ(packed, packed_slowly(values));

    std::vector<uint64_t> sum(count, 7);
    const std::byte* end = packed.data() + packed.size();
    EXPECT_EQ(kernels.add_packed(std::vector(sum).data(), count, packed.data(), end - 1), nullptr);
    EXPECT_EQ(kernels.add_packed(sum.data(), count, packed.data(), end), end);
    for (size_t i = 0; i < count; ++i) EXPECT_EQ(sum[i], values[i] + 7);
  });
}

TEST(RoundingGrid, The_dither_has_no_bias_keeps_zeros_and_cancels_in_pairs) {
  const std::span<const float> table = dither_table();
  EXPECT_EQ(std::accumulate(table.begin(), table.end(), 0.0), 0);
  EXPECT_LT(std::ranges::max(table), 0.5F);
  EXPECT_EQ(table[dither_phase(3, 6, 1)], -table[dither_phase(3, 7, 1)]);
}

// Takes steps with one tensor of normal gradients, as the protocol would.
class CompressedSteps {
 public:
  using Distort = std::function<double(size_t)>;  // a factor for each value
  static constexpr size_t kValues = 12'800;

  explicit CompressedSteps(uint32_t bits) : options_{.tensors = {{"t", kValues}}, .bits = bits} {
    for (int warm_up = 0; warm_up < 2; ++warm_up) step();
  }

  // Returns the relative error of the values from `first_checked` on.
  double step(const Distort& distort = [](size_t) { return 1; }, uint32_t terms = 8) {
    std::vector<std::vector<float>> gradients(terms, std::vector<float>(kValues));
    std::vector<double> mean(kValues);
    for (std::vector<float>& gradient : gradients) {
      for (size_t i = 0; i < kValues; ++i)
        mean[i] += (gradient[i] = static_cast<float>(random_.normal() * distort(i))) /
                   static_cast<double>(terms);
    }
    StepOutcome outcome{terms, {.weight = static_cast<double>(terms)}, {add(gradients)}};
    const Exponent largest = outcome.largest[0];
    was_repeated =
        !open_.ranges[0].fits(largest, terms) || sum_.grid().has_fallen(0, largest, open_);
    if (was_repeated) {
      open_ = {open_.step, 1, {Range::around(largest)}};
      add(gradients);
    }
    const Chunk all{0, kValues};
    const std::vector terms_here{sum_.sums_in(sum_.segment(), all)};
    const size_t there = sum_.partial_sum(all, terms_here, outcome).size();
    const size_t back = sum_.finish(all, terms_here, {}, outcome, open_, true).value().size();
    bits_sent = 8.0 * static_cast<double>(there + back) / kValues;
    sum_.commit(outcome);
    bits_expected = 8 * sum_.traffic(outcome) / kValues;
    open_ = {open_.step + 1, 0, {open_.ranges[0].after(largest)}};

    double error = 0, size = 0;
    for (size_t i = first_checked; i < kValues; ++i) {
      EXPECT_TRUE(mean[i] != 0 || sum_.result(0)[i] == 0);
      error += std::pow(sum_.result(0)[i] - mean[i], 2);
      size += mean[i] * mean[i];
    }
    return std::sqrt(error / size);
  }

  size_t first_checked = 0;
  bool was_repeated = false;
  double bits_sent = 0, bits_expected = 0;  // per value, in the last step

 private:
  Exponent add(const std::vector<std::vector<float>>& gradients) {
    sum_.clear();
    Exponent largest = 0;
    const auto terms = static_cast<uint32_t>(gradients.size());
    for (uint32_t index = 0; index < terms; ++index) {
      const std::span<const float> gradient = gradients[index];
      largest = std::max(largest, sum_.add({&gradient, 1}, 1, open_, index, terms)[0]);
    }
    return largest;
  }

  const Options options_;
  Accumulator sum_{options_};
  OpenStep open_{.ranges = {Range{}}};
  Random random_{1};
};

constexpr double kErrorAt8Bits = 0.025;

TEST(RoundingGrid, A_step_takes_about_twice_the_bits_and_admission_expects_no_more) {
  for (const uint32_t bits : {8, 4}) {
    CompressedSteps steps(bits);
    EXPECT_LT(steps.step(), kErrorAt8Bits * (1 << (8 - bits)));
    EXPECT_FALSE(steps.was_repeated);
    EXPECT_LT(steps.bits_sent, 2 * bits + 1);
    EXPECT_LE(steps.bits_expected, steps.bits_sent);
    EXPECT_GT(steps.bits_expected, 0.8 * steps.bits_sent);
  }
}

TEST(RoundingGrid, A_sudden_fall_repeats_one_step_and_costs_no_accuracy) {
  CompressedSteps steps(8);
  for (const bool is_first : {true, false}) {
    EXPECT_LT(steps.step([](size_t) { return 1e-3; }), kErrorAt8Bits);
    EXPECT_EQ(steps.was_repeated, is_first);
  }
}

TEST(RoundingGrid, Nothing_is_clipped_and_a_spike_does_not_spoil_the_next_step) {
  CompressedSteps steps(8);
  EXPECT_LT(steps.step([](size_t i) { return i % 1000 == 0 ? 500 : 1; }), kErrorAt8Bits);
  EXPECT_LT(steps.step(), kErrorAt8Bits);
  EXPECT_LT(steps.step([](size_t) { return 1e4; }), kErrorAt8Bits);
  EXPECT_LT(steps.step(), kErrorAt8Bits);
  EXPECT_FALSE(steps.was_repeated);
}

TEST(RoundingGrid, Each_block_has_its_own_unit_and_unused_rows_cost_almost_nothing) {
  CompressedSteps steps(8);
  const auto rows = [](size_t i) {
    return i < kBlockValues ? 1 : i < 10 * kBlockValues ? 1e-4 : 0;
  };
  steps.step(rows);
  EXPECT_LT(steps.bits_sent, 1);
  for (int step = 0; step < 20; ++step) steps.step(rows);
  steps.first_checked = kBlockValues;
  EXPECT_LT(steps.step(rows), kErrorAt8Bits);
  // Of 200 blocks, ten take 7 bits a value each way, and the others three bytes.
  EXPECT_NEAR(steps.bits_expected, (10 * 64 * 2 * 7 + 190 * 3 * 8) / 12'800.0, 1e-9);
  EXPECT_NEAR(steps.bits_expected, steps.bits_sent, 0.1 * steps.bits_sent);
}

TEST(RoundingGrid, The_error_does_not_depend_on_the_number_of_micro_batches) {
  CompressedSteps steps(8);
  for (const uint32_t terms : {64, 64, 1, 64, 3})
    EXPECT_LT(steps.step([](size_t) { return 1; }, terms), kErrorAt8Bits) << terms;
}

}  // namespace
}  // namespace hemiola::steps
