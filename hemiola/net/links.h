// All connections of one node: its listener, connections that are not authenticated yet
// ("strangers"), dials, and one link to each peer.
//
// A connection costs one file and a few hundred bytes until it has proven that it knows the job's
// secret; at most `max_strangers` may try at once, for `hello_ms` each.
// Thread safety: none; only the holder of the node's baton uses it. The sink is called only within
// ready(), read_on(), tick() and settle(), and may call send() and dial().
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "hemiola/core/state_machine.h"
#include "hemiola/net/handshake.h"
#include "hemiola/net/link.h"
#include "hemiola/net/poller.h"
#include "hemiola/net/socket.h"

namespace hemiola::net {

struct LinksOptions {
  Identity identity;
  TlsSettings tls;
  size_t max_frame_bytes = size_t{256} << 20;
  size_t high_water_bytes = size_t{64} << 20;  // waiting for a peer that is being dialled
  size_t max_strangers = 64;
  int hello_ms = 5'000;
  int join_ms = 60'000;     // then a peer that could not be reached counts as lost
  int silence_ms = 15'000;  // then a machine without a sign of life counts as gone
};

class LinkSink {
 public:
  virtual ~LinkSink() = default;
  virtual void message(Envelope&& envelope) = 0;
  virtual void peer_up(NodeId peer, bool again) = 0;
  virtual void peer_lost(PeerLost loss) = 0;
  virtual void say(Level level, std::string text) = 0;
};

struct LinkStats {
  uint64_t bytes_sent = 0;  // frames, headers included
  uint64_t messages_sent = 0;
  uint64_t bytes_received = 0;
  uint64_t messages_received = 0;
};

class Links {
 public:
  // `options`, `poller` and `sink` must outlive it.
  Links(const LinksOptions& options, Listener listener, Poller& poller, LinkSink& sink);
  ~Links();

  // peer_up or peer_lost follows, unless the link exists already.
  void dial(NodeId peer, const std::string& address, Instant now);

  // Ends a dial, and closes the link once all queued bytes are sent. peer_lost may follow.
  void hang_up(NodeId peer);

  // Queues a message for the next flush(). If there is no link yet, the message waits while the
  // peer is being dialled, else it is dropped. Throws Error if the body exceeds a frame.
  void send(NodeId to, Kind kind, Generation generation, Bytes body, StreamHead stream = {});

  // Handles an event of a socket.
  void ready(uint64_t token, uint32_t events, Instant now);
  // Reads on from sockets that had more than one turn takes.
  void read_on(Instant now);
  bool has_more() const { return !reading_.empty(); }

  void flush();
  // Closes broken connections and tells the sink. Returns true if there were any.
  bool settle(Instant now);
  // Handles retries and deadlines. Call it at next_tick().
  void tick(Instant now);
  Instant next_tick() const { return next_tick_; }

  // Bytes that wait to be sent.
  size_t backlog() const { return backlog_; }
  const LinkStats& stats() const { return stats_; }
  size_t connections() const { return connections_.size(); }

  // Accepts no more connections, tells the peers why this node leaves, and sends what is queued.
  void leave(const std::string& reason);
  // After leave(): all is sent, and the peers have closed their sides.
  bool all_closed() const { return connections_.empty(); }

 private:
  struct Connection;
  struct Peer;
  static constexpr uint64_t kListener = 0;
  static constexpr Instant kNever{INT64_MAX};

  Connection& open(Fd fd, bool tcp, Handshake handshake, std::string where, Instant now);
  void accept_all(Instant now);
  void attempt(NodeId peer, Instant now);
  void connected(Connection& connection);
  void greet(Connection& connection, Instant now);
  void answer(Connection& connection, Instant now);
  void commit(Connection& connection, Instant now);
  void up(Connection& connection, Instant now);
  void receive(Connection& connection, bool to_the_end, Instant now);
  void arrived(Connection& connection, Envelope&& envelope);
  void flush(Connection& connection);
  void account(Connection& connection);
  void fail(Connection& connection, std::string why, bool retry);
  void bury(Connection& connection, Instant now);
  void lost(PeerLost loss);
  void retry_dial(NodeId peer, std::string why, Instant now);
  void end_dial(NodeId peer, const std::string& why,
                std::optional<ErrorCode> refusal = std::nullopt);
  void want_tick(Instant when) { next_tick_ = std::min(next_tick_, when); }
  bool wants_tls(const SocketAddress& other) const;
  void stranger_failed(const Connection& connection);

  const LinksOptions& options_;
  Listener listener_;
  Poller& poller_;
  LinkSink& sink_;
  std::optional<TlsContext> tls_;  // OpenSSL needs 3 MB to start, so only where links can be
  std::vector<Peer> peers_;        // by NodeId
  std::map<uint64_t, std::unique_ptr<Connection>> connections_;  // by token
  uint64_t next_token_ = kListener + 1;
  size_t strangers_ = 0;
  uint64_t strangers_refused_ = 0;
  bool leaving_ = false;
  std::vector<Connection*> dirty_;    // have queued bytes since the last flush
  std::vector<Connection*> reading_;  // had more to read than one turn takes
  std::vector<Connection*> broken_;   // settle() removes them
  size_t backlog_ = 0;
  Instant next_tick_ = kNever;
  LinkStats stats_;
};

}  // namespace hemiola::net
