#include "hemiola/codec/row_packer.h"

#include <gtest/gtest.h>

#include "hemiola/unstable/kernels/vec.h"

namespace hemiola {
namespace {

// A cached copy of a row with its base, and the sum of the updates that the owner has received.
struct Copy {
  explicit Copy(const char* coding) : form(3, 3, parse_row_coding(coding)), message(form.bytes()) {}

  bool send() {
    std::vector<float> delta(3);
    if (!vec().take_delta(value.data(), base.data(), delta.data(), 3)) return false;
    if (!packer.put_change(form, delta.data(), base.data(), message.data())) return false;
    const float* got = packer.get(form, message.data());
    for (size_t i = 0; i < 3; ++i) owner[i] += got[i];
    return true;
  }

  RowForm form;
  std::vector<std::byte> message;
  RowPacker packer;
  std::vector<float> value{0, 0, 0}, base{0, 0, 0}, owner{0, 0, 0};
};

TEST(RowPacker, The_rounding_error_stays_in_the_copy_and_reaches_the_owner_later) {
  Copy copy("quantise(2)");
  copy.value = {100, 30, -7};
  EXPECT_TRUE(copy.send());
  EXPECT_NE(copy.owner, copy.value);
  EXPECT_EQ(copy.base, copy.owner);
  for (int i = 0; i < 40; ++i) copy.send();
  for (size_t i = 0; i < 3; ++i) EXPECT_NEAR(copy.owner[i], copy.value[i], 1e-6);
}

TEST(RowPacker, Nothing_is_sent_if_the_change_is_zero_or_is_rounded_away) {
  Copy copy("bf16");
  copy.value = {1, 2, 3};
  EXPECT_TRUE(copy.send());
  EXPECT_EQ(copy.owner, copy.value);
  EXPECT_FALSE(copy.send());
  Copy tiny("quantise(2)");
  tiny.value = {1e-44f, 0, 0};
  EXPECT_FALSE(tiny.send());
  EXPECT_EQ(tiny.base, tiny.owner);
}

TEST(RowPacker, A_whole_row_is_exact_as_floats_and_rounded_as_bf16) {
  const std::vector<float> row{1.001f, -2, 0.5f};
  RowPacker packer;
  const RowForm floats(3);
  std::vector<std::byte> message(floats.bytes());
  packer.put(floats, row.data(), message.data());
  EXPECT_EQ(packer.get(floats, message.data())[0], row[0]);
  const RowForm halves(3, 3, parse_row_coding("bf16"));
  packer.put(halves, row.data(), message.data());
  EXPECT_EQ(packer.get(halves, message.data())[0], 1.0f);
  EXPECT_EQ(packer.get(halves, message.data())[2], 0.5f);
}

}  // namespace
}  // namespace hemiola
