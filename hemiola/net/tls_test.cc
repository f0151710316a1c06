#include "hemiola/net/tls.h"

#include <gtest/gtest.h>
#include <openssl/ssl.h>
#include <unistd.h>

#include <cstdlib>
#include <cstring>
#include <filesystem>

#include "hemiola/core/check.h"
#include "hemiola/net/thread_pool.h"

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
  for (size_t done = 0; done < text.size();) {
    size_t taken = 0;
    const iovec rest{const_cast<char*>(text.data()) + done, text.size() - done};
    from.write({&rest, 1}, taken);
    done += taken;
    const auto wire = from.outgoing();
    if (cipher) cipher->append(reinterpret_cast<const char*>(wire.data()), wire.size());
    while (!from.outgoing().empty()) {
      deliver_ciphertext(from, to);
      std::vector<std::byte> into(10'000);
      for (size_t given = 1; given > 0;) {
        to.read(into, given);
        out.append(reinterpret_cast<const char*>(into.data()), given);
      }
    }
  }
  return out;
}

TEST(Tls, With_the_same_key_text_arrives_and_is_encrypted_in_transit) {
  const TlsContext context({});
  TlsSession a(context, true, key(1)), b(context, false, key(1));
  ASSERT_TRUE(complete_handshake(a, b));
  std::string cipher;
  const std::string text(300'000, 'x');
  EXPECT_EQ(send_plaintext(a, b, text, &cipher), text);
  EXPECT_EQ(send_plaintext(b, a, "and back", nullptr), "and back");
  EXPECT_EQ(cipher.find("xxxxxxxx"), std::string::npos);
}

// A server that leaves all of TLS to OpenSSL, and returns whatever it receives.
class OpenSslEcho {
 public:
  OpenSslEcho() {
    SSL_set_bio(ssl_.get(), BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    SSL_set_num_tickets(ssl_.get(), 0);
    SSL_set_psk_server_callback(ssl_.get(), [](SSL*, const char*, uint8_t* psk, unsigned) {
      std::ranges::copy(key(1), psk);
      return unsigned{sizeof(SessionKey)};
    });
    SSL_set_accept_state(ssl_.get());
  }

  void answer(TlsSession& client) {
    size_t size = 0;
    BIO_write_ex(SSL_get_rbio(ssl_.get()), client.outgoing().data(), client.outgoing().size(),
                 &size);
    client.sent(size);
    for (char text[10'000]; SSL_read_ex(ssl_.get(), text, sizeof(text), &size) == 1;) {
      SSL_write_ex(ssl_.get(), text, size, &size);
    }
    while (BIO_pending(SSL_get_wbio(ssl_.get())) > 0) {
      const auto space = client.incoming_space();
      BIO_read_ex(SSL_get_wbio(ssl_.get()), space.data(), space.size(), &size);
      client.received(size);
    }
  }

 private:
  std::shared_ptr<SSL_CTX> context_{SSL_CTX_new(TLS_method()), &SSL_CTX_free};
  std::shared_ptr<SSL> ssl_{SSL_new(context_.get()), &SSL_free};
};

TEST(Tls, Records_that_several_threads_process_are_those_of_OpenSSL) {
  ThreadPool pool(4);
  const TlsContext context({}, std::bind_front(&ThreadPool::run, &pool));
  TlsSession client(context, true, key(1));
  OpenSslEcho server;
  for (int i = 0; i < 10 && client.continue_handshake() == Status::blocked; ++i)
    server.answer(client);
  ASSERT_TRUE(client.ready());
  // There are more than 256 records, so their numbers need a second byte.
  for (const size_t size : {1, 1 << 20, 16'384, 1 << 20, 16'385, 1 << 20, 1'000'003, 900'000}) {
    std::vector<std::byte> text(size), echo(size);
    for (size_t i = 0; i < size; ++i) text[i] = static_cast<std::byte>(1 + i % 251);
    const iovec whole{text.data(), size};
    size_t count = 0;
    ASSERT_EQ(client.write({&whole, 1}, count), Status::done);
    server.answer(client);
    ASSERT_EQ(client.read(echo, count), Status::done) << client.error();
    ASSERT_TRUE(echo == text) << size;
  }
}

TEST(Tls, A_record_that_was_changed_replayed_or_reflected_yields_nothing) {
  const TlsContext context({});
  char text[] = "secret";
  const iovec whole{text, sizeof(text)};
  constexpr size_t kSize = sizeof(text) + TlsRecord::kOverheadBytes;
  constexpr size_t kReplay = kSize, kReflection = kSize + 1;  // other attacks change that byte
  for (size_t attack = 0; attack <= kReflection; ++attack) {
    TlsSession a(context, true, key(1)), b(context, false, key(1));
    ASSERT_TRUE(complete_handshake(a, b));
    size_t count = 0;
    a.write({&whole, 1}, count);
    std::vector<std::byte> record(a.outgoing().begin(), a.outgoing().end()), plain(sizeof(text));
    if (attack < kSize) record[attack] ^= std::byte{0x48};
    if (attack == kReplay) {
      deliver_ciphertext(a, b);
      ASSERT_EQ(b.read(plain, count), Status::done);
    }
    // A record that has become longer must still be complete.
    if (attack == TlsRecord::kHeaderBytes - 1) record.resize(TlsRecord::size_at(record.data()));
    TlsSession& victim = attack == kReflection ? a : b;
    std::ranges::copy(record, victim.incoming_space().begin());
    victim.received(record.size());
    EXPECT_EQ(victim.read(plain, count), Status::broken) << attack;
    EXPECT_EQ(count, 0u);
  }
}

TEST(Tls, With_different_keys_the_handshake_fails) {
  const TlsContext context({});
  TlsSession a(context, true, key(1)), b(context, false, key(2));
  EXPECT_FALSE(complete_handshake(a, b));
  EXPECT_NE((a.error() + b.error()).find("encryption failed"), std::string::npos);
}

TEST(Tls, Certificates_work_only_with_the_same_authority_and_the_same_key) {
  if (std::system("openssl version >/dev/null 2>&1") != 0) GTEST_SKIP() << "needs openssl";
  const std::string dir = "/tmp/hemiola-tls-" + std::to_string(::getpid());
  std::filesystem::create_directory(dir);
  const auto make = [&](const std::string& name) {
    const std::string at = dir + "/" + name;
    const std::string command =
        "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 "
        "-nodes -days 1 -subj /CN=" +
        name + " -keyout " + at + ".key -out " + at + ".pem >/dev/null 2>&1";
    EXPECT_EQ(std::system(command.c_str()), 0);
    return TlsSettings{TlsSettings::Use::always, at + ".pem", at + ".key", at + ".pem"};
  };
  const TlsSettings good = make("good"), bad = make("bad");
  const TlsContext context(good), untrusted(bad);
  {
    TlsSession a(context, true, key(1)), b(context, false, key(1));
    ASSERT_TRUE(complete_handshake(a, b));
    EXPECT_EQ(send_plaintext(a, b, "hello", nullptr), "hello");
    TlsSession c(untrusted, true, key(1)), d(context, false, key(1));
    EXPECT_FALSE(complete_handshake(c, d));
    // Somebody who has relayed the nodes' own handshake has a valid certificate, but not the key.
    TlsSession relay(context, true, key(2)), node(context, false, key(1));
    EXPECT_FALSE(complete_handshake(relay, node));
    EXPECT_FALSE(relay.ready() || node.ready());
  }
  std::filesystem::remove_all(dir);
}

TEST(Tls, Missing_certificate_settings_and_files_are_named_in_the_error) {
  const auto error_of = [](TlsSettings settings) -> std::string {
    try {
      TlsContext context(settings);
    } catch (const Error& error) {
      return error.what();
    }
    return "";
  };
  EXPECT_EQ(error_of({.cert = "a"}), "encryption with certificates needs all of cert, key and ca");
  EXPECT_NE(error_of({.cert = "/no.pem", .key = "/no.key", .ca = "/no.ca"}).find("/no.pem"),
            std::string::npos);
}

}  // namespace
}  // namespace hemiola::net
