#include "hemiola/net/tls.h"

#include <gtest/gtest.h>

#include <cstring>
#include <vector>

namespace hemiola::net {
namespace {

using Status = TlsSession::Status;

SessionKey key(uint8_t fill) {
  SessionKey key;
  key.fill(fill);
  return key;
}

void deliver_ciphertext(TlsSession& from, TlsSession& to) {
  while (!from.outgoing().empty()) {
    const auto space = to.incoming_space();
    const size_t n = std::min(space.size(), from.outgoing().size());
    if (n == 0) return;
    std::memcpy(space.data(), from.outgoing().data(), n);
    from.sent(n);
    to.received(n);
  }
}

bool complete_handshake(TlsSession& a, TlsSession& b) {
  for (int i = 0; i < 10 && !(a.ready() && b.ready()); ++i) {
    if (!a.ready() && a.continue_handshake() == Status::broken) return false;
    deliver_ciphertext(a, b);
    if (!b.ready() && b.continue_handshake() == Status::broken) return false;
    deliver_ciphertext(b, a);
  }
  return a.ready() && b.ready();
}

std::string send_plaintext(TlsSession& from, TlsSession& to, const std::string& text,
                           std::string* cipher) {
  std::string out;
  from.write(std::as_bytes(std::span(text)));
  const auto wire = from.outgoing();
  if (cipher) cipher->append(reinterpret_cast<const char*>(wire.data()), wire.size());
  deliver_ciphertext(from, to);
  std::vector<std::byte> into(10'000);
  for (size_t given = 1; given > 0;) {
    to.read(into, given);
    out.append(reinterpret_cast<const char*>(into.data()), given);
  }
  return out;
}

TEST(Tls, With_the_same_key_text_arrives_and_is_encrypted_in_transit) {
  TlsSession a(true, key(1)), b(false, key(1));
  ASSERT_TRUE(complete_handshake(a, b));
  std::string cipher;
  const std::string text(300'000, 'x');
  EXPECT_EQ(send_plaintext(a, b, text, &cipher), text);
  EXPECT_EQ(send_plaintext(b, a, "and back", nullptr), "and back");
  EXPECT_EQ(cipher.find("xxxxxxxx"), std::string::npos);
}

TEST(Tls, Keys_are_renewed_without_losing_a_byte) {
  TlsSession a(true, key(1), 3), b(false, key(1));
  ASSERT_TRUE(complete_handshake(a, b));
  const std::string text(10 << 14, 'x');
  std::string renewing, keeping;
  for (int round = 0; round < 3; ++round) {
    EXPECT_TRUE(send_plaintext(a, b, text, &renewing) == text);
    EXPECT_TRUE(send_plaintext(b, a, text, &keeping) == text);
  }
  constexpr size_t kKeyUpdateBytes = 27;
  EXPECT_EQ(renewing.size() - keeping.size(), 10 * kKeyUpdateBytes);
}

TEST(Tls, A_record_with_any_byte_changed_yields_nothing) {
  for (size_t at = 0, size = 1; at < size; ++at) {
    TlsSession a(true, key(1)), b(false, key(1));
    ASSERT_TRUE(complete_handshake(a, b));
    std::vector<std::byte> plain(7);
    a.write(plain);
    size = a.outgoing().size();
    const auto record = b.incoming_space().first(100);  // a longer one must be complete too
    std::ranges::copy(a.outgoing(), record.begin());
    record[at] ^= std::byte{0x48};
    b.received(record.size());
    size_t count = 0;
    EXPECT_EQ(b.read(plain, count), Status::broken) << at;
    EXPECT_EQ(count, 0u);
  }
}

TEST(Tls, With_different_keys_the_handshake_fails) {
  TlsSession a(true, key(1)), b(false, key(2));
  EXPECT_FALSE(complete_handshake(a, b));
  EXPECT_NE((a.error() + b.error()).find("encryption failed"), std::string::npos);
}

}  // namespace
}  // namespace hemiola::net
