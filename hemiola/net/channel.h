// An encrypted connection for messages between a launcher and an agent. It never blocks. Both ends
// send heartbeats, because neither TCP nor ssh notices soon that a machine is gone.
#pragma once

#include <poll.h>

#include <vector>

#include "hemiola/net/connector.h"
#include "hemiola/net/link.h"

namespace hemiola::net {

class Channel {
 public:
  static constexpr Duration kHeartbeat = milliseconds(500), kSilenceLimit = seconds(15);

  // The channel between a process and its child needs no silence limit, and must outlast Ctrl-Z.
  Channel(Connector::Result connection, Instant now, bool has_silence_limit = true);

  // REQUIRES: the message is not empty.
  void send(const Bytes& message);
  // Senders of bulk data wait while this holds, so that other messages never queue behind much.
  bool is_congested() const { return link_.blocked() || link_.backlog() > 0 || !error().empty(); }

  void watch(std::vector<pollfd>& fds) const;
  // Sends and receives. Call it at least once per kHeartbeat.
  std::vector<Bytes> serve(Instant now);
  Instant last_heard() const { return last_heard_; }

  const std::string& error() const { return link_.broken(); }  // empty while it works
  void fail(std::string why) { link_.fail(std::move(why)); }

 private:
  Fd fd_;
  Link link_;
  const bool has_silence_limit_;
  Instant last_heard_, next_heartbeat_;
};

}  // namespace hemiola::net
