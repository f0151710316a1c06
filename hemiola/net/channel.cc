#include "hemiola/net/channel.h"

#include <memory>

namespace hemiola::net {
namespace {

// A manifest is one message, with the program's state up to twice in hexadecimal.
constexpr size_t kMaxChannelMessageBytes = size_t{2} << 30;
constexpr int kChannelUnsentBytes = 64 << 10;

}  // namespace

Channel::Channel(Connector::Result connection, const SigningKey& own, Instant now,
                 bool has_silence_limit)
    : fd_(std::move(connection.fd)),
      link_(fd_.get(), NodeId{connection.dialled}, NodeId{!connection.dialled},
            kMaxChannelMessageBytes,
            std::make_unique<TlsSession>(connection.dialled, connection.key)),
      has_dialled_(connection.dialled),
      own_key_(own),
      has_silence_limit_(has_silence_limit),
      last_heard_(now) {
  configure_connection(fd_.get(), static_cast<int>(kSilenceLimit.seconds() * 1e3));
  limit_unsent_bytes(fd_.get(), kChannelUnsentBytes);
  link_.flush();
}

std::string Channel::text_signed_by(bool dialler) const {
  return link_.tls()->exported_secret(dialler ? "hemiola dialler" : "hemiola acceptor");
}

void Channel::send_proof() {
  const SigningKey key = *std::exchange(own_key_, std::nullopt);
  send(Bytes::copy_of(key.public_key() + key.sign(text_signed_by(has_dialled_))));
  for (const Bytes& message : std::exchange(early_, {})) send(message);
}

void Channel::check_proof(const Bytes& proof) {
  const std::string_view text(reinterpret_cast<const char*>(proof.data()), proof.size());
  const std::string_view key = text.substr(0, SigningKey::kPublicKeyBytes);
  if (!is_signed_by(key, text_signed_by(!has_dialled_), text.substr(key.size())))
    return fail("it has not proved who it is");
  peer_key_ = key;
}

void Channel::send(const Bytes& message) {
  if (own_key_) return early_.push_back(message);
  link_.add(Kind{}, Generation{}, message);
  if (!link_.blocked()) link_.flush();
}

void Channel::watch(std::vector<pollfd>& fds) const {
  fds.push_back({fd_.get(), static_cast<short>(POLLIN | (link_.blocked() ? POLLOUT : 0)), 0});
}

std::vector<Bytes> Channel::serve(Instant now) {
  std::vector<Bytes> messages;
  link_.receive(false, [&](Envelope&& envelope) {
    if (envelope.body.empty() || !error().empty()) return;
    peer_key_.empty() ? check_proof(envelope.body) : messages.push_back(std::move(envelope.body));
  });
  if (own_key_ && link_.ready()) send_proof();
  if (link_.take_progress()) last_heard_ = now;
  if (has_silence_limit_ && now - last_heard_ >= kSilenceLimit) fail("no answer");
  if (now >= next_heartbeat_) {
    next_heartbeat_ = now + kHeartbeat;
    link_.add(Kind{}, Generation{}, {});
  }
  link_.flush();
  return messages;
}

}  // namespace hemiola::net
