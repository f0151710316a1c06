#include "hemiola/average/groups/codec.h"

#include <gtest/gtest.h>

#include <cmath>

#include "hemiola/average/replicas/messages.h"

namespace hemiola {
namespace {

constexpr size_t kValues = 40;

LinkCodecContext context_of(const char* codec) {
  static const std::vector<float> start(kValues, 5);
  LinkCodecContext context;
  context.codec = make_codec(codec);
  context.start = start;
  context.chunking.values = 7;  // so that blocks begin and end within chunks
  return context;
}

std::vector<float> some_values(uint64_t seed) {
  Random random(seed);
  std::vector<float> values(kValues);
  for (float& v : values) v = static_cast<float>(10 * random.normal());
  return values;
}

double largest_abs_difference(std::span<const float> a, std::span<const float> b) {
  double most = 0;
  for (size_t i = 0; i < a.size(); ++i) most = std::max(most, std::abs(0.0 + a[i] - b[i]));
  return most;
}

// Worker 1 repeatedly sends the same two overlapping blocks to worker 2.
TEST(GroupCodec, The_decoded_blocks_get_closer_to_the_values_with_every_message) {
  for (const char* codec : {"bf16", "quantise(8)", "quantise(4)"}) {
    LinkCodecContext context = context_of(codec);
    GroupCodec sender(context, WorkerId{1}), receiver(context, WorkerId{2});
    const auto values = some_values(3);
    const Block blocks[] = {{0, 25}, {20, 20}};
    double before = 50;
    for (int turn = 0; turn < 8; ++turn) {
      double error = 0;
      for (const Block& of : blocks) {
        const auto part = std::span(values).subspan(of.from, of.count);
        const Bytes decoded =
            receiver.decode_block(WorkerId{1}, of, sender.encode_block(WorkerId{2}, of, part));
        const std::span floats(reinterpret_cast<const float*>(decoded.data()), of.count);
        error = std::max(error, largest_abs_difference(floats, part));
      }
      EXPECT_LE(error, std::max(0.7 * before, 1e-5)) << codec << " " << turn;
      before = error;
    }
    EXPECT_LT(before, 0.05) << codec;
  }
}

TEST(GroupCodec, After_forget_the_error_is_that_of_a_first_message_again) {
  LinkCodecContext context = context_of("quantise(8)");
  GroupCodec sender(context, WorkerId{1}), receiver(context, WorkerId{2});
  const auto values = some_values(4);
  const Block all{0, kValues};
  double error = 0;
  for (int turn = 0; turn < 2; ++turn) {
    const Bytes decoded =
        receiver.decode_block(WorkerId{1}, all, sender.encode_block(WorkerId{2}, all, values));
    error =
        largest_abs_difference({reinterpret_cast<const float*>(decoded.data()), kValues}, values);
    sender.forget();
    receiver.forget();
  }
  EXPECT_LT(error, 1);
  EXPECT_GT(error, 1e-3);
}

TEST(GroupCodec, Two_workers_encode_equal_values_identically_with_equal_random_numbers) {
  LinkCodecContext one = context_of("quantise(4)"), other = context_of("quantise(4)");
  GroupCodec a(one, WorkerId{1}), b(other, WorkerId{7});
  auto x = some_values(5), y = x;
  Random draws_a = a.shared_random(9, 3), draws_b = b.shared_random(9, 3);
  const auto first = a.compress(x, draws_a), second = b.compress(y, draws_b);
  EXPECT_EQ(x, y);
  EXPECT_EQ(first, second);
  std::vector<float> unpacked(kValues);
  b.decompress(first, unpacked);
  EXPECT_EQ(unpacked, x);
  EXPECT_THROW(b.decompress(std::span(first).first(first.size() - 1), unpacked), InvalidMessage);
}

}  // namespace
}  // namespace hemiola
