#include "hemiola/average/schemes/link_copies.h"

#include <gtest/gtest.h>

#include <cmath>
#include <limits>

#include "hemiola/codec/codec_for_test.h"

namespace hemiola {
namespace {

using test::kCodecs;
using test::normal_vector;

// Worker 3 sends to worker 5.
struct Pair {
  explicit Pair(const char* codec, size_t n = 900)
      : start(n, 0.5f),
        sender_context{make_codec(codec), start, {}, 7, {}, {}},
        receiver_context{make_codec(codec), start, {}, 7, {}, {}} {}

  Bytes message(std::span<const float> values) {
    Writer out;
    sender.encode(0, values, out);
    return std::move(out).take();
  }

  void deliver(const Bytes& sent) { receiver.apply_received(receiver.decode(0, sent.span())); }

  std::vector<float> start;
  LinkCodecContext sender_context, receiver_context;
  LinkCopies sender{sender_context, WorkerId{3}, WorkerId{5}},
      receiver{receiver_context, WorkerId{5}, WorkerId{3}};
};

std::vector<float> copy_of(std::span<const float> x) { return {x.begin(), x.end()}; }

TEST(LinkCopies, Both_ends_have_identical_copies_that_converge_to_the_sent_values) {
  for (const char* codec : kCodecs) {
    Pair pair(codec);
    const auto x = normal_vector(900, 1);
    std::vector<float> start(900, 0.5f);
    double before = test::squared_distance(x, start);
    const double first = before;
    for (int i = 0; i < 60; ++i) {
      const Bytes message = pair.message(x);
      pair.deliver(message);
      ASSERT_EQ(copy_of(pair.receiver.theirs(0)), copy_of(pair.sender.mine(0))) << codec;
      const double after = test::squared_distance(x, pair.sender.mine(0));
      EXPECT_LE(after, before * (1 + 1e-6) + 1e-9) << codec << " message " << i;
      before = after;
    }
    EXPECT_LT(before, 0.05 * first) << codec;
  }
}

// The square root of the agreement is the fraction of the squared distance that the message
// removes.
TEST(LinkCopies, The_agreement_is_the_squared_share_of_the_worse_direction) {
  for (const char* codec : kCodecs) {
    Pair pair(codec);
    const auto x = normal_vector(900, 1);
    const double before = test::squared_distance(x, std::vector<float>(900, 0.5f));
    const Bytes message = pair.message(x);
    const double missing = test::squared_distance(x, pair.sender.mine(0)) / before;
    EXPECT_NEAR(std::sqrt(pair.sender.agreement(0)), 1 - missing, 1e-5) << codec;
    pair.deliver(message);
    EXPECT_EQ(pair.receiver.agreement(0), pair.sender.agreement(0));
    Writer out;
    pair.receiver.encode(0, std::vector<float>(900, 0.5f), out);  // no change
    EXPECT_EQ(pair.receiver.agreement(0), pair.sender.agreement(0));
  }
}

TEST(LinkCopies, Decoded_messages_change_the_copy_only_when_they_are_taken) {
  Pair pair("topk(0.1)");
  std::vector<Bytes> messages;
  std::vector<std::vector<float>> copies;
  for (int i = 0; i < 4; ++i) {
    messages.push_back(pair.message(normal_vector(900, i)));
    copies.push_back(copy_of(pair.sender.mine(0)));
  }
  std::vector<ReceivedChunk> held;
  for (const Bytes& message : messages) held.push_back(pair.receiver.decode(0, message.span()));
  EXPECT_TRUE(pair.receiver.theirs(0).empty());
  for (size_t i = 0; i < held.size(); ++i) {
    pair.receiver.apply_received(held[i]);
    EXPECT_EQ(copy_of(pair.receiver.theirs(0)), copies[i]);
  }
}

TEST(LinkCopies, Each_chunk_has_its_own_copies_and_its_own_agreement) {
  const std::vector<float> start(900, 0.5f);
  LinkCodecContext context{make_codec("topk(0.1)"), start, {.values = 400}, 7, {}, {}};
  LinkCopies copies(context, WorkerId{3}, WorkerId{5});
  Writer out;
  copies.encode(2, normal_vector(100, 1), out);
  EXPECT_EQ(copies.mine(2).size(), 100u);
  EXPECT_LT(copies.agreement(2), 1);
  EXPECT_TRUE(copies.mine(0).empty());
  EXPECT_EQ(copies.agreement(0), 1);
}

TEST(LinkCopies, An_invalid_message_is_rejected_and_changes_nothing) {
  for (const char* codec : kCodecs) {
    Pair pair(codec);
    const auto x = normal_vector(900, 3);
    const Bytes message = pair.message(x);
    for (size_t size = 0; size < message.size(); size += 1 + size / 8) {
      EXPECT_THROW(pair.receiver.decode(0, message.span().first(size)), InvalidMessage)
          << codec << " " << size;
    }
    for (const float bad : {std::numeric_limits<float>::quiet_NaN(), -1.0f, 1.5f}) {
      MutableBytes corrupted(message.size());
      std::memcpy(corrupted.data(), message.data(), message.size());
      std::memcpy(corrupted.data() + 4, &bad, sizeof bad);
      EXPECT_THROW(pair.receiver.decode(0, corrupted.span()), InvalidMessage)
          << codec << " " << bad;
    }
    pair.deliver(message);
    EXPECT_EQ(copy_of(pair.receiver.theirs(0)), copy_of(pair.sender.mine(0)));
  }
}

TEST(LinkCopies, A_value_that_is_not_finite_reaches_the_receiver) {
  for (const char* codec : kCodecs) {
    Pair pair(codec);
    auto x = normal_vector(900, 3);
    x[17] = std::numeric_limits<float>::quiet_NaN();
    const Bytes message = pair.message(x);
    pair.deliver(message);
    EXPECT_FALSE(std::isfinite(pair.receiver.theirs(0)[17])) << codec;
  }
}

}  // namespace
}  // namespace hemiola
