#include "hemiola/net/signing_key.h"

#include <gtest/gtest.h>

namespace hemiola::net {
namespace {

TEST(SigningKey, A_signature_holds_only_for_its_key_and_its_text) {
  const std::string key = SigningKey("one").public_key(), signature = SigningKey("one").sign("a");
  EXPECT_TRUE(is_signed_by(key, "a", signature));
  EXPECT_FALSE(is_signed_by(key, "b", signature));
  EXPECT_FALSE(is_signed_by(SigningKey("other").public_key(), "a", signature));
  EXPECT_FALSE(is_signed_by(key.substr(1), "a", signature));
  EXPECT_FALSE(is_signed_by(key, "a", ""));
}

}  // namespace
}  // namespace hemiola::net
