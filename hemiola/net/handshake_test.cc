#include "hemiola/net/handshake.h"

#include <gtest/gtest.h>
#include <openssl/crypto.h>

#include <cstdlib>
#include <cstring>

namespace hemiola::net {
namespace {

struct HandshakePair {
  Identity low{NodeId{0}, 2, "job", "secret"};
  Identity high{NodeId{1}, 2, "job", "secret"};
  bool low_dials = true;
  bool low_encrypts = false;
  bool high_encrypts = false;
  bool low_taken = false;

  std::string low_why, high_why;
  bool low_retry = false, high_retry = false;
  bool low_done = false, high_done = false;
  bool same_key = false;

  void run() {
    auto a = low_dials ? Handshake::dial(low, high.self, low_encrypts, random_nonce())
                       : Handshake::accept(low, low_encrypts, random_nonce());
    auto b = low_dials ? Handshake::accept(high, high_encrypts, random_nonce())
                       : Handshake::dial(high, low.self, high_encrypts, random_nonce());
    std::optional<Block> block = low_dials ? a.opening() : b.opening();
    for (bool to_low = !low_dials; block; to_low = !to_low) {
      const auto outcome = to_low ? a.on(*block, low_taken) : b.on(*block, false);
      (to_low ? low_done : high_done) |= outcome.done;
      if (outcome.failed) (to_low ? low_why : high_why) = outcome.why;
      if (outcome.failed) (to_low ? low_retry : high_retry) = outcome.retry;
      block = outcome.reply;
    }
    if (low_done && high_done) same_key = a.session_key() == b.session_key();
  }

  bool failed_with(const std::string& low_error, const std::string& high_error) const {
    return !low_done && !high_done && low_why.contains(low_error) && high_why.contains(high_error);
  }
};

TEST(Handshake, Two_nodes_agree_on_a_session_key_whichever_of_them_dials) {
  for (const bool low_dials : {true, false}) {
    HandshakePair pair;
    pair.low_dials = low_dials;
    pair.run();
    EXPECT_TRUE(pair.low_done && pair.high_done && pair.same_key);
  }
}

TEST(Handshake, A_mismatch_fails_on_both_sides_with_a_reason_and_without_a_retry) {
  for (const bool low_dials : {true, false}) {
    const auto expect_failure = [&](auto change, const std::string& low_error,
                                    const std::string& high_error) {
      HandshakePair pair;
      pair.low_dials = low_dials;
      change(pair);
      pair.run();
      EXPECT_TRUE(pair.failed_with(low_error, high_error)) << pair.low_why << "\n" << pair.high_why;
      EXPECT_FALSE(pair.low_retry || pair.high_retry);
    };
    const std::string own_version = std::to_string(kWireVersion);
    expect_failure([](HandshakePair& p) { p.high.version = 99; },
                   "speaks wire version 99, but this node speaks " + own_version,
                   "speaks wire version " + own_version + ", but this node speaks 99");
    expect_failure([](HandshakePair& p) { p.high.job = "other"; }, "another job", "another job");
    expect_failure([](HandshakePair& p) { p.high.secret = "guess"; }, "different secrets",
                   "different secrets");
    expect_failure([](HandshakePair& p) { p.high.secret = ""; }, "different secrets",
                   "different secrets");
    expect_failure([](HandshakePair& p) { p.high.nodes = 3; },
                   "expects 3 nodes in the job, but this node expects 2",
                   "expects 2 nodes in the job, but this node expects 3");
    expect_failure([](HandshakePair& p) { p.high.self = NodeId{7}; }, "", "");
    expect_failure([](HandshakePair& p) { p.high_encrypts = true; }, "encryption", "encryption");
  }
}

TEST(Handshake, The_lower_rank_refuses_a_second_connection_and_the_other_may_try_again) {
  for (const bool low_dials : {true, false}) {
    HandshakePair pair;
    pair.low_dials = low_dials;
    pair.low_taken = true;
    pair.run();
    EXPECT_TRUE(pair.failed_with("connected already", "connected already"));
    EXPECT_TRUE(pair.low_retry && pair.high_retry);
  }
}

TEST(Handshake, A_replayed_proof_or_a_reflected_hello_is_refused) {
  const Identity low{NodeId{0}, 2, "job", "secret"};
  const Identity high{NodeId{1}, 2, "job", "secret"};
  auto first_dial = Handshake::dial(high, NodeId{0}, false, random_nonce());
  auto first_accept = Handshake::accept(low, false, random_nonce());
  const Block hello = first_dial.opening();
  const auto answer = first_accept.on(hello, false);
  const auto proof = first_dial.on(*answer.reply, false);
  auto second_accept = Handshake::accept(low, false, random_nonce());
  second_accept.on(hello, false);
  const auto outcome = second_accept.on(*proof.reply, false);
  EXPECT_TRUE(outcome.failed && !outcome.done);
  // A node must not accept its own hello either.
  auto mirror = Handshake::dial(low, NodeId{1}, false, random_nonce());
  Block echo = mirror.opening();
  EXPECT_TRUE(mirror.on(echo, false).failed);
}

TEST(Handshake, Garbage_and_out_of_order_blocks_are_refused) {
  const Identity low{NodeId{0}, 2, "job", "secret"};
  Block garbage;
  std::memset(static_cast<void*>(&garbage), 'G', sizeof(garbage));
  auto accept = Handshake::accept(low, false, random_nonce());
  auto outcome = accept.on(garbage, false);
  EXPECT_TRUE(outcome.failed);
  EXPECT_FALSE(outcome.reply);
  EXPECT_EQ(outcome.why, "the other side is not a Hemiola node");
  for (const auto step : {Block::Step::proof, Block::Step::commit, static_cast<Block::Step>(77)}) {
    Block early;
    early.step = step;
    auto fresh = Handshake::accept(low, false, random_nonce());
    outcome = fresh.on(early, false);
    EXPECT_TRUE(outcome.failed && !outcome.done);
  }
}

// OpenSSL accepts another allocator only in a process in which it has not been used yet.
void shake_hands_without_memory() {
  // The allocator is a plain function, so it learns from the environment when to fail.
  CRYPTO_set_mem_functions(
      [](size_t bytes, const char*, int) {
        return std::getenv("HEMIOLA_TEST_NO_MEMORY") ? nullptr : std::malloc(bytes);
      },
      [](void* old, size_t bytes, const char*, int) { return std::realloc(old, bytes); },
      [](void* old, const char*, int) { std::free(old); });
  HandshakePair().run();
  ::setenv("HEMIOLA_TEST_NO_MEMORY", "1", 1);
  try {
    HandshakePair().run();
  } catch (const std::bad_alloc&) {
    std::_Exit(0);
  }
}

TEST(HandshakeDeathTest, A_failed_allocation_in_OpenSSL_throws_bad_alloc) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  EXPECT_EXIT(shake_hands_without_memory(), testing::ExitedWithCode(0), "");
}

}  // namespace
}  // namespace hemiola::net
