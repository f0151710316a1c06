// An encrypted connection for messages between a launcher and an agent. It never blocks. Both ends
// send heartbeats, because neither TCP nor ssh notices soon that a machine is gone.
//
// The token proves only that an end belongs to the job. So each end's first message is its public
// key, and its signature of a secret of the TLS session, which is of no use on another connection.
#pragma once

#include <poll.h>

#include <vector>

#include "hemiola/net/connector.h"
#include "hemiola/net/link.h"
#include "hemiola/net/signing_key.h"

namespace hemiola::net {

class Channel {
 public:
  static constexpr Duration kHeartbeat = milliseconds(500), kSilenceLimit = seconds(15);

  // The channel between a process and its child needs no silence limit, and must outlast Ctrl-Z.
  Channel(Connector::Result connection, const SigningKey& own, Instant now,
          bool has_silence_limit = true);

  // REQUIRES: the message is not empty.
  void send(const Bytes& message);
  // Senders of bulk data wait while this holds, so that other messages never queue behind much.
  bool is_congested() const {
    return !early_.empty() || link_.blocked() || link_.backlog() > 0 || !error().empty();
  }

  void watch(std::vector<pollfd>& fds) const;
  // Sends and receives. Call it at least once per kHeartbeat.
  std::vector<Bytes> serve(Instant now);
  Instant last_heard() const { return last_heard_; }
  // The other end has proved that it owns this public key. It is empty until a message has arrived.
  const std::string& peer_key() const { return peer_key_; }

  const std::string& error() const { return link_.broken(); }  // empty while it works
  void fail(std::string why) { link_.fail(std::move(why)); }

 private:
  std::string text_signed_by(bool dialler) const;
  void send_proof();
  void check_proof(const Bytes& proof);

  Fd fd_;
  Link link_;
  const bool has_dialled_;
  std::optional<SigningKey> own_key_;  // until the proof has been sent
  std::vector<Bytes> early_;           // the messages that wait for that
  std::string peer_key_;
  const bool has_silence_limit_;
  Instant last_heard_, next_heartbeat_;
};

}  // namespace hemiola::net
