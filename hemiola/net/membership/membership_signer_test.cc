#include "hemiola/net/membership/membership_signer.h"

#include <gtest/gtest.h>

namespace hemiola::net {
namespace {

const KeyEntry kReplaced{.revision = 20, .create_revision = 11, .version = 3};

KeyEntry written_by(const MembershipSigner& signer) {
  return {.value = signer.sign("content", kReplaced),
          .revision = 25,
          .create_revision = 11,
          .version = 4};
}

TEST(MembershipSignerTest, A_value_with_any_byte_changed_or_cut_off_is_not_authentic) {
  const MembershipSigner signer("job", "secret", "tcp:a:1");
  const KeyEntry entry = written_by(signer);
  EXPECT_EQ(signer.verify(entry), "content");
  for (size_t i = 0; i < entry.value.size(); ++i) {
    KeyEntry changed = entry, cut = entry;
    changed.value[i] ^= 1;
    cut.value.resize(i);
    EXPECT_FALSE(signer.verify(changed)) << i;
    EXPECT_FALSE(signer.verify(cut)) << i;
  }
}

TEST(MembershipSignerTest, A_value_is_authentic_only_as_the_write_that_it_was_signed_for) {
  const MembershipSigner signer("job", "secret", "tcp:a:1");
  KeyEntry written_again = written_by(signer), in_a_new_key = written_by(signer);
  ++written_again.version;
  ++in_a_new_key.create_revision;
  EXPECT_FALSE(signer.verify(written_again));
  EXPECT_FALSE(signer.verify(in_a_new_key));
}

TEST(MembershipSignerTest, Runs_have_their_own_keys_and_do_not_accept_each_others_values) {
  const MembershipSigner signer("job", "secret", "tcp:a:1");
  EXPECT_TRUE(signer.key().starts_with("hemiola/job/"));
  EXPECT_EQ(signer.key().find("secret"), std::string::npos);
  EXPECT_EQ(signer.key(), MembershipSigner("job", "secret", "tcp:a:1").key());
  for (const MembershipSigner& other :
       {MembershipSigner("other", "secret", "tcp:a:1"), MembershipSigner("job", "other", "tcp:a:1"),
        MembershipSigner("job", "secret", "tcp:a:2")}) {
    EXPECT_NE(signer.key(), other.key());
    EXPECT_FALSE(signer.verify(written_by(other)));
  }
}

}  // namespace
}  // namespace hemiola::net
