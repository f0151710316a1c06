#include "hemiola/net/tls.h"

#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/ssl.h>

#include <algorithm>
#include <cstring>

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

// It is made on demand, because OpenSSL needs 3 MB to start.
SSL_CTX* shared_context() {
  static SSL_CTX* const instance = [] {
    SSL_CTX* context = SSL_CTX_new(TLS_method());
    require_openssl_memory(context != nullptr);
    SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION);
    SSL_CTX_set_ciphersuites(context, "TLS_AES_128_GCM_SHA256");
    SSL_CTX_set_num_tickets(context, 0);
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_psk_use_session_callback(context, TlsPipe::client_key);
    SSL_CTX_set_psk_find_session_callback(context, TlsPipe::server_key);
    return context;
  }();
  return instance;
}

}  // namespace

TlsSession::TlsSession(bool client, const SessionKey& key, uint64_t records_per_key)
    : ssl_(SSL_new(shared_context()), SSL_free), key_(key), records_per_key_(records_per_key) {
  require_openssl_memory(ssl_ != nullptr);
  BIO* bio = BIO_new(TlsPipe::method());
  require_openssl_memory(bio != nullptr);
  BIO_set_data(bio, this);
  BIO_set_init(bio, 1);
  SSL_set_bio(ssl_.get(), bio, bio);
  SSL_set_app_data(ssl_.get(), this);
  client ? SSL_set_connect_state(ssl_.get()) : SSL_set_accept_state(ssl_.get());
}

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

TlsSession::Status TlsSession::status_after_error(const char* doing) {
  if (SSL_get_error(ssl_.get(), 0) == SSL_ERROR_WANT_READ) return Status::blocked;
  error_ = std::string("encryption failed while ") + doing + ": " + openssl_text();
  return Status::broken;
}

TlsSession::Status TlsSession::continue_handshake() {
  ERR_clear_error();
  if (SSL_do_handshake(ssl_.get()) != 1) return status_after_error("agreeing on keys");
  // OpenSSL's client falls back to whatever certificate the server presents.
  ready_ = SSL_session_reused(ssl_.get()) == 1;
  if (!ready_) error_ = "someone without the token has intercepted the connection";
  return ready_ ? Status::done : Status::broken;
}

std::string TlsSession::exported_secret(std::string_view label) const {
  std::string secret(32, '\0');
  require_openssl_memory(
      SSL_export_keying_material(ssl_.get(), reinterpret_cast<uint8_t*>(secret.data()),
                                 secret.size(), label.data(), label.size(), nullptr, 0, 0) == 1);
  return secret;
}

TlsSession::Status TlsSession::write(std::span<const std::byte> plain) {
  constexpr size_t kRecordBytes = SSL3_RT_MAX_PLAIN_LENGTH;
  // The buffer would otherwise be copied for each record.
  out_.room(plain.size() + (plain.size() / kRecordBytes + 1) * SSL3_RT_SEND_MAX_ENCRYPTED_OVERHEAD);
  ERR_clear_error();
  for (size_t taken = 0; !plain.empty(); plain = plain.subspan(taken)) {
    const bool renews_key = ++sent_records_ % records_per_key_ == 0;
    if ((renews_key && SSL_key_update(ssl_.get(), SSL_KEY_UPDATE_NOT_REQUESTED) != 1) ||
        SSL_write_ex(ssl_.get(), plain.data(), std::min(plain.size(), kRecordBytes), &taken) != 1)
      return status_after_error("sending");
  }
  return Status::done;
}

TlsSession::Status TlsSession::read(std::span<std::byte> plain, size_t& given) {
  ERR_clear_error();
  given = 0;
  for (size_t part = 0; given < plain.size(); given += part) {
    if (SSL_read_ex(ssl_.get(), plain.data() + given, plain.size() - given, &part) != 1)
      return status_after_error("receiving");
  }
  return Status::done;
}

}  // namespace hemiola::net
