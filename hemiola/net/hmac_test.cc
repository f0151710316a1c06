#include "hemiola/net/hmac.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gtest/gtest.h>

namespace hemiola::net {
namespace {

TEST(Hmac, The_tag_is_that_of_test_case_2_in_RFC_4231) {
  const HmacTag tag =
      hmac_sha256(bytes_of_text("Jefe"), bytes_of_text("what do ya want for nothing?"));
  EXPECT_EQ(fmt::format("{:02x}", fmt::join(tag, "")),
            "5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843");
}

}  // namespace
}  // namespace hemiola::net
