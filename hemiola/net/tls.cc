#include "hemiola/net/tls.h"

#include <openssl/bio.h>
#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/ssl.h>

#include <algorithm>
#include <charconv>
#include <cstring>

#include "hemiola/core/check.h"
#include "hemiola/net/hmac.h"
#include "hemiola/net/openssl_memory.h"

namespace hemiola::net {

// The BIO through which OpenSSL reads and writes the two buffers of a TlsSession.
struct TlsPipe {
  static int write(BIO* bio, const char* data, int size) {
    auto& session = *static_cast<TlsSession*>(BIO_get_data(bio));
    BIO_clear_retry_flags(bio);
    const auto bytes = static_cast<size_t>(size);
    std::memcpy(session.out_.room(bytes).data(), data, bytes);
    session.out_.push(bytes);
    return size;
  }

  static int read(BIO* bio, char* data, int size) {
    auto& session = *static_cast<TlsSession*>(BIO_get_data(bio));
    BIO_clear_retry_flags(bio);
    const size_t available = session.in_.bytes().size();
    if (available == 0) {
      BIO_set_retry_read(bio);
      return -1;
    }
    const size_t part = std::min(available, static_cast<size_t>(size));
    std::memcpy(data, session.in_.bytes().data(), part);
    session.in_.pop(part);
    return static_cast<int>(part);
  }

  static long control(BIO*, int command, long, void*) { return command == BIO_CTRL_FLUSH; }

  using Method = std::unique_ptr<BIO_METHOD, decltype(&BIO_meth_free)>;
  static Method make() {
    Method method(BIO_meth_new(BIO_TYPE_SOURCE_SINK | BIO_get_new_index(), "hemiola"),
                  &BIO_meth_free);
    BIO_meth_set_write(method.get(), write);
    BIO_meth_set_read(method.get(), read);
    BIO_meth_set_ctrl(method.get(), control);
    return method;
  }

  static const BIO_METHOD* method() {
    static const Method instance = make();
    return instance.get();
  }

  // OpenSSL reveals secrets only as lines of the form "LABEL CLIENT_RANDOM SECRET", in hexadecimal.
  static void keep_traffic_secret(const SSL* ssl, const char* text) {
    auto& session = *static_cast<TlsSession*>(SSL_get_app_data(ssl));
    const std::string_view line(text);
    const bool is_clients = line.starts_with("CLIENT_TRAFFIC_SECRET_0 ");
    if (!is_clients && !line.starts_with("SERVER_TRAFFIC_SECRET_0 ")) return;
    auto& secret = is_clients ? session.client_secret_ : session.server_secret_;
    for (size_t at = line.rfind(' ') + 1; at + 2 <= line.size(); at += 2) {
      HEMIOLA_CHECK(std::from_chars(text + at, text + at + 2, secret.emplace_back(), 16).ec ==
                    std::errc());
    }
  }

  // Wraps the connection's pre-shared key in a session object, as OpenSSL wants it.
  static SSL_SESSION* session_of(SSL* ssl) {
    const auto& session = *static_cast<TlsSession*>(SSL_get_app_data(ssl));
    const unsigned char aes_128_gcm_sha256[] = {0x13, 0x01};
    SSL_SESSION* result = SSL_SESSION_new();
    if (!result) return nullptr;
    const bool succeeded =
        SSL_SESSION_set1_master_key(result, session.key_.data(), session.key_.size()) == 1 &&
        SSL_SESSION_set_cipher(result, SSL_CIPHER_find(ssl, aes_128_gcm_sha256)) == 1 &&
        SSL_SESSION_set_protocol_version(result, TLS1_3_VERSION) == 1;
    if (succeeded) return result;
    SSL_SESSION_free(result);
    return nullptr;
  }

  static int client_key(SSL* ssl, const EVP_MD*, const unsigned char** id, size_t* id_size,
                        SSL_SESSION** session) {
    static constexpr unsigned char kName[] = "hemiola";
    *session = session_of(ssl);
    *id = kName;
    *id_size = sizeof(kName) - 1;
    return *session != nullptr;
  }

  static int server_key(SSL* ssl, const unsigned char*, size_t, SSL_SESSION** session) {
    *session = session_of(ssl);
    return *session != nullptr;
  }
};

namespace {

std::string openssl_text() {
  const unsigned long code = ERR_peek_last_error();
  ERR_clear_error();
  const char* reason = code ? ERR_reason_error_string(code) : nullptr;
  return reason ? reason : "unknown reason";
}

void load_certificates(SSL_CTX* context, const TlsSettings& settings) {
  if (settings.cert.empty() || settings.key.empty() || settings.ca.empty()) {
    throw Error("encryption with certificates needs all of cert, key and ca");
  }
  const auto require_loaded = [](int result, const std::string& what) {
    if (result != 1) throw Error("cannot use " + what + ": " + openssl_text());
  };
  require_loaded(SSL_CTX_use_certificate_chain_file(context, settings.cert.c_str()),
                 "the certificate " + settings.cert);
  require_loaded(SSL_CTX_use_PrivateKey_file(context, settings.key.c_str(), SSL_FILETYPE_PEM),
                 "the key " + settings.key);
  require_loaded(SSL_CTX_check_private_key(context),
                 "the key " + settings.key + " with its certificate");
  require_loaded(SSL_CTX_load_verify_locations(context, settings.ca.c_str(), nullptr),
                 "the CA certificate " + settings.ca);
  SSL_CTX_set_verify(context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
}

}  // namespace

TlsContext::TlsContext(const TlsSettings& settings, ParallelFor parallel_for)
    : context_(SSL_CTX_new(TLS_method()), &SSL_CTX_free), parallel_for_(std::move(parallel_for)) {
  require_openssl_memory(context_ != nullptr);
  SSL_CTX* context = context_.get();
  SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION);
  SSL_CTX_set_num_tickets(context, 0);
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_keylog_callback(context, TlsPipe::keep_traffic_secret);
  SSL_CTX_set_read_ahead(context, 0);  // the records after the handshake must stay in our buffer
  if (settings.cert.empty() && settings.key.empty() && settings.ca.empty()) {
    SSL_CTX_set_psk_use_session_callback(context, TlsPipe::client_key);
    SSL_CTX_set_psk_find_session_callback(context, TlsPipe::server_key);
    SSL_CTX_set_ciphersuites(context, "TLS_AES_128_GCM_SHA256");
  } else {
    load_certificates(context, settings);
    SSL_CTX_set_ciphersuites(context, "TLS_AES_256_GCM_SHA384");
    uses_certificates_ = true;
  }
}

TlsSession::TlsSession(const TlsContext& context, bool client, const SessionKey& key)
    : ssl_(SSL_new(context.context_.get())),
      parallel_for_(context.parallel_for_),
      key_(key),
      needs_key_proofs_(context.uses_certificates_) {
  require_openssl_memory(ssl_ != nullptr);
  BIO* bio = BIO_new(TlsPipe::method());
  if (bio == nullptr) SSL_free(ssl_);  // the destructor does not run if the constructor throws
  require_openssl_memory(bio != nullptr);
  BIO_set_data(bio, this);
  BIO_set_init(bio, 1);
  SSL_set_bio(ssl_, bio, bio);
  SSL_set_app_data(ssl_, this);
  client ? SSL_set_connect_state(ssl_) : SSL_set_accept_state(ssl_);
}

TlsSession::~TlsSession() { SSL_free(ssl_); }

std::span<std::byte> TlsSession::Buffer::room(size_t size) {
  const size_t needed = bytes_.size() + size;
  if (!block_ || static_cast<size_t>(bytes_.data() - block_->data()) + needed > block_->size()) {
    MutableBytes block(needed);
    std::ranges::copy(bytes_, block.data());
    bytes_ = block_.emplace(std::move(block)).span().first(bytes_.size());
  }
  return {bytes_.data() + bytes_.size(), size};
}

void TlsSession::Buffer::push(size_t size) {
  bytes_ = {bytes_.data(), bytes_.size() + size};
  if (bytes_.empty()) *this = {};
}

void TlsSession::Buffer::pop(size_t size) {
  bytes_ = bytes_.subspan(size);
  if (bytes_.empty()) *this = {};
}

std::span<std::byte> TlsSession::incoming_space() { return in_.room(receive_bytes_); }

void TlsSession::received(size_t bytes) {
  in_.push(bytes);
  if (bytes > 0) receive_bytes_ = std::clamp(2 * bytes, kMinReceiveBytes, kMaxBatchBytes);
}

TlsSession::Status TlsSession::fail(std::string why) {
  error_ = "encryption failed while " + std::move(why);
  return Status::broken;
}

TlsSession::Status TlsSession::continue_handshake() {
  if (!encryption_) {
    ERR_clear_error();
    if (const int result = SSL_do_handshake(ssl_); result != 1) {
      if (SSL_get_error(ssl_, result) == SSL_ERROR_WANT_READ) return Status::blocked;
      return fail("agreeing on keys: " + openssl_text());
    }
    // OpenSSL's client falls back to whatever certificate the server presents.
    if (!needs_key_proofs_ && SSL_session_reused(ssl_) != 1)
      return fail("agreeing on keys: the other end does not know the token");
    const SSL_CIPHER* suite = SSL_get_current_cipher(ssl_);
    const bool client = SSL_is_server(ssl_) == 0;
    encryption_.emplace(suite, client ? client_secret_ : server_secret_, true, parallel_for_);
    decryption_.emplace(suite, client ? server_secret_ : client_secret_, false, parallel_for_);
  }
  const Status status = needs_key_proofs_ ? exchange_key_proofs() : Status::done;
  ready_ = status == Status::done;
  return status;
}

TlsSession::KeyProof TlsSession::key_proof_of(bool client) const {
  // The last byte names the sender, so that a proof cannot be reflected back to it.
  std::array<uint8_t, 33> text{};
  text.back() = client;
  constexpr std::string_view kLabel = "EXPORTER-Channel-Binding";
  require_openssl_memory(SSL_export_keying_material(ssl_, text.data(), text.size() - 1,
                                                    kLabel.data(), kLabel.size(), nullptr, 0,
                                                    0) == 1);
  return hmac_sha256(key_, text);
}

TlsSession::Status TlsSession::exchange_key_proofs() {
  const bool client = SSL_is_server(ssl_) == 0;
  if (!has_sent_key_proof_) {
    KeyProof proof = key_proof_of(client);
    const iovec part{proof.data(), proof.size()};
    size_t taken = 0;
    if (write({&part, 1}, taken) == Status::broken) return Status::broken;
    has_sent_key_proof_ = true;
  }
  size_t given = 0;
  const Status status =
      read(std::as_writable_bytes(std::span(peer_proof_)).subspan(peer_proof_bytes_), given);
  peer_proof_bytes_ += given;
  if (status != Status::done) return status;
  const KeyProof expected = key_proof_of(!client);
  if (CRYPTO_memcmp(expected.data(), peer_proof_.data(), expected.size()) == 0) return Status::done;
  error_ =
      "the holder of the certificate does not know the job's secret; another program may be "
      "intercepting the connection";
  return Status::broken;
}

TlsSession::Status TlsSession::write(std::span<const iovec> plain, size_t& taken) {
  std::vector<std::span<const std::byte>> contents;
  taken = 0;
  for (const iovec& part : plain) {
    std::span rest(static_cast<const std::byte*>(part.iov_base), part.iov_len);
    while (!rest.empty() && taken < kMaxBatchBytes) {
      const size_t size = std::min(rest.size(), TlsRecord::kMaxContentBytes);
      contents.push_back(rest.first(size));
      rest = rest.subspan(size);
      taken += size;
    }
  }
  const auto room = out_.room(taken + contents.size() * TlsRecord::kOverheadBytes);
  std::vector<TlsRecord> records;
  for (size_t at = 0; const auto content : contents) {
    records.push_back(
        {room.subspan(at, content.size() + TlsRecord::kOverheadBytes), content.data()});
    at += records.back().bytes.size();
  }
  if (!encryption_->process(records)) return fail("sending: " + openssl_text());
  out_.push(room.size());
  return Status::done;
}

TlsSession::Status TlsSession::decrypt_records() {
  std::vector<TlsRecord> records;
  for (auto rest = in_.bytes(); rest.size() >= TlsRecord::kHeaderBytes;) {
    const size_t size = TlsRecord::size_at(rest.data());
    if (size < TlsRecord::kOverheadBytes ||
        size > TlsRecord::kOverheadBytes + TlsRecord::kMaxContentBytes) {
      return fail("receiving: a record has an impossible length");
    }
    if (size > rest.size()) break;
    records.push_back({rest.first(size)});
    rest = rest.subspan(size);
  }
  if (records.empty()) return Status::blocked;
  if (!decryption_->process(records)) return fail("receiving: a record is damaged or forged");
  decrypted_records_ = records.size();
  return Status::done;
}

TlsSession::Status TlsSession::read(std::span<std::byte> plain, size_t& given) {
  given = 0;
  if (!error_.empty()) return Status::broken;
  while (given < plain.size()) {
    if (decrypted_records_ == 0) {
      if (const Status status = decrypt_records(); status != Status::done) return status;
    }
    const TlsRecord record{in_.bytes().first(TlsRecord::size_at(in_.bytes().data()))};
    const auto content = record.content().subspan(given_bytes_);
    if (record.type() == TlsRecord::kAlert && content.size() == 2) {
      return fail(std::string("receiving: the peer reports ") +
                  SSL_alert_desc_string_long(static_cast<int>(content[1])));
    }
    if (record.type() != TlsRecord::kApplicationData) return fail("receiving: unexpected record");
    const size_t size = std::min(content.size(), plain.size() - given);
    std::memcpy(plain.data() + given, content.data(), size);
    given += size;
    given_bytes_ += size;
    if (size < content.size()) break;
    given_bytes_ = 0;
    --decrypted_records_;
    in_.pop(record.bytes.size());
  }
  return Status::done;
}

}  // namespace hemiola::net
