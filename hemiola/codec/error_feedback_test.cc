#include "hemiola/codec/error_feedback.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "hemiola/codec/codec_for_test.h"

namespace hemiola {
namespace {

using test::decoded;
using test::kCodecs;
using test::normal_vector;

struct Sender {
  std::unique_ptr<const Codec> codec;
  ErrorFeedback feedback{*codec};
  Random random{11};

  explicit Sender(const char* text) : codec(make_codec(text)) {}

  std::vector<float> send(std::span<const float> x) {
    test::Message message(codec->bytes_for(x.size()));
    message.resize(feedback.encode(x, random, message));
    return decoded(*codec, message, x.size());
  }
};

TEST(ErrorFeedback, The_decoded_vectors_and_the_residual_add_up_to_the_inputs) {
  for (const char* text : kCodecs) {
    for (const size_t n : {1u, 50u, 900u}) {
      Sender sender(text);
      std::vector<double> input_sum(n, 0), got(n, 0);
      for (uint64_t step = 0; step < 200; ++step) {
        const auto x = normal_vector(n, step);
        const auto sent = sender.send(x);
        for (size_t i = 0; i < n; ++i) {
          input_sum[i] += x[i];
          got[i] += sent[i];
        }
      }
      for (size_t i = 0; i < n; ++i) {
        EXPECT_NEAR(got[i] + sender.feedback.residual()[i], input_sum[i], 2e-3)
            << text << " of " << n;
      }
    }
  }
}

TEST(ErrorFeedback, Whole_numbers_through_topk_are_conserved_exactly) {
  Sender sender("topk(0.05)");
  constexpr size_t n = 400;
  std::vector<float> input_sum(n, 0.0f), got(n, 0.0f);
  Random random(6);
  for (int step = 0; step < 500; ++step) {
    std::vector<float> x(n);
    for (float& v : x) v = static_cast<float>(static_cast<int>(random.below(21)) - 10);
    const auto sent = sender.send(x);
    for (size_t i = 0; i < n; ++i) {
      input_sum[i] += x[i];
      got[i] += sent[i];
    }
  }
  sender.feedback.drain_residual(got, 1, false);
  EXPECT_EQ(got, input_sum);
  EXPECT_TRUE(sender.feedback.residual().empty());
}

TEST(ErrorFeedback, Draining_adds_the_residual_only_once) {
  Sender sender("sign");
  const auto x = normal_vector(100, 1);
  auto got = sender.send(x);
  sender.feedback.drain_residual(got, 1, false);
  for (size_t i = 0; i < 100; ++i) EXPECT_NEAR(got[i], x[i], 1e-6);
  const auto before = got;
  sender.feedback.drain_residual(got, 1, false);
  EXPECT_EQ(got, before);
}

TEST(ErrorFeedback, After_an_unsent_message_the_residual_from_before_it_is_drained) {
  Sender sender("topk(0.1)");
  std::vector<float> input_sum(50, 0.0f), got(50, 0.0f);
  for (uint64_t step = 0; step < 5; ++step) {
    std::vector<float> x(50);
    for (size_t i = 0; i < 50; ++i) x[i] = static_cast<float>((i * 7 + step) % 11);
    const auto sent = sender.send(x);
    if (step == 4) break;
    for (size_t i = 0; i < 50; ++i) input_sum[i] += x[i], got[i] += sent[i];
  }
  sender.feedback.drain_residual(got, 1, true);
  EXPECT_EQ(got, input_sum);
}

// |residual|^2 <= 4 (1 - delta) / delta^2 G^2, for inputs whose norm is at most G.
TEST(ErrorFeedback, The_residual_stays_within_the_bound_of_the_theorem) {
  for (const auto& [text, n, delta] :
       {std::tuple{"topk(0.1)", 500u, 0.1}, {"topk(0.02)", 500u, 0.02}, {"sign", 64u, 1.0 / 64}}) {
    for (const bool constant : {true, false}) {
      Sender sender(text);
      double largest = 0;
      for (uint64_t step = 0; step < 2000; ++step) {
        auto x = normal_vector(n, constant ? 1 : step);
        const double length = std::sqrt(test::squares(x));
        for (float& v : x) v = static_cast<float>(v / length);
        sender.send(x);
        largest = std::max(largest, test::squares(sender.feedback.residual()));
      }
      EXPECT_LE(largest, 4 * (1 - delta) / (delta * delta)) << text;
      EXPECT_GT(largest, 1) << "the residual stayed too small to test the bound";
    }
  }
}

// Counterexample 1 of Karimireddy et al.: the stochastic gradient of x / 4 is +4 with probability
// 1/4 and -1 otherwise, so its sign is usually wrong. The codec is exact for a single number, so a
// second coordinate shares its scale.
TEST(ErrorFeedback, Sign_SGD_ascends_on_a_skewed_gradient_but_descends_with_feedback) {
  constexpr int kSteps = 20000;
  constexpr double kRate = 0.01;
  double plain = 0, fed_back = 0;
  Sender sender("sign");
  Random random(8);
  for (int step = 0; step < kSteps; ++step) {
    const float gradient = random.chance(0.25) ? 4.0f : -1.0f;
    plain -= kRate * (gradient > 0 ? 1 : -1);
    fed_back -= kRate * sender.send(std::vector{gradient, 1.0f})[0];
  }
  EXPECT_GT(plain, 0.4 * kRate * kSteps);      // rises by kRate / 2 per step
  EXPECT_LT(fed_back, -0.2 * kRate * kSteps);  // falls by kRate / 4 per step
}

// Here many coordinates share one scale.
TEST(ErrorFeedback, Signs_with_feedback_descend_along_every_coordinate) {
  constexpr size_t n = 50;
  constexpr int kSteps = 20000;
  Sender sender("sign");
  const auto codec = make_codec("sign");
  Random random(8);
  std::vector<double> plain(n, 0), fed_back(n, 0);
  for (int step = 0; step < kSteps; ++step) {
    std::vector<float> gradient(n);
    for (float& g : gradient) g = random.chance(0.25) ? 4.0f : -1.0f;
    const auto without_feedback = decoded(*codec, test::encoded(*codec, gradient), n);
    const auto sent = sender.send(gradient);
    for (size_t i = 0; i < n; ++i) {
      plain[i] -= without_feedback[i];
      fed_back[i] -= sent[i];
    }
  }
  for (size_t i = 0; i < n; ++i) {
    EXPECT_GT(plain[i], 0.3 * kSteps);
    EXPECT_NEAR(fed_back[i], -0.25 * kSteps, 0.05 * kSteps);
  }
}

TEST(ErrorFeedback, A_sender_restored_from_a_checkpoint_sends_the_same_messages) {
  for (const char* text : {"topk(0.1)", "sign"}) {
    Sender uninterrupted(text), resumed(text);
    for (uint64_t step = 0; step < 10; ++step) uninterrupted.send(normal_vector(600, step));
    const auto residual = uninterrupted.feedback.residual();
    resumed.feedback.restore({residual.begin(), residual.end()});
    for (uint64_t step = 10; step < 15; ++step) {
      const auto x = normal_vector(600, step);
      EXPECT_EQ(resumed.send(x), uninterrupted.send(x)) << text;
    }
  }
}

}  // namespace
}  // namespace hemiola
