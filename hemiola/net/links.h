// Manages all connections of one node: its listener, outgoing connection attempts, incoming
// connections whose authentication handshake is not yet complete ("strangers"), and one link (an
// authenticated connection) to each peer.
//
// Until a connection has proved that it knows the job's secret (a password that all its nodes
// share), it costs only a file descriptor and a few hundred bytes, for at most `hello_ms`. There is
// room for `max_strangers` such connections plus one for each peer that has no link, so peers that
// all dial at once do not displace each other. Beyond that, a new connection evicts an older one
// (eviction.h).
//
// Thread safety: only the thread that is running the node's event loop (loop_lock.h) may use Links.
// The LinkSink is told of arriving messages, and of links that come up or break, only from within
// ready(), continue_reading(), tick() and remove_broken_connections(). It may itself call send(),
// dial() and hang_up().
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
  Identity identity;  // what this node says and proves about itself in the handshake
  TlsSettings tls;
  size_t max_frame_bytes = size_t{256} << 20;  // the limit for the body of a message
  // The most bytes that are queued for a peer that is still being dialled. Further messages are
  // dropped.
  size_t high_water_bytes = size_t{64} << 20;
  size_t max_strangers = 64;
  int hello_ms = 5'000;  // how long the handshake, which authenticates a connection, may take
  int join_ms = 60'000;  // how long a peer is dialled before it counts as lost
  // A TCP connection counts as broken when the other machine has not responded for this long.
  int silence_ms = 15'000;
};

class LinkSink {
 public:
  virtual ~LinkSink() = default;
  virtual void message(Envelope&& envelope) = 0;
  virtual void peer_up(NodeId peer, bool again) = 0;  // again: it is a reconnection
  virtual void peer_lost(PeerLost loss) = 0;
  virtual void log(Level level, std::string text) = 0;
};

struct LinkStats {
  uint64_t bytes_sent = 0;  // including the header of each message
  uint64_t messages_sent = 0;
  uint64_t bytes_received = 0;
  uint64_t messages_received = 0;
};

class Links {
 public:
  // `options`, `poller` and `sink` must outlive this object.
  Links(const LinksOptions& options, Listener listener, Poller& poller, LinkSink& sink);
  ~Links();

  // Opens a connection ("dials") to the peer and address in `request`. LinkSink::peer_up() or
  // peer_lost() follows, unless the link exists already or hang_up() ends the attempt.
  void dial(const Outbox::Dial& request, Instant now);

  // Stops any attempt to connect to the peer, and closes the link. Queued bytes are sent first as
  // far as the socket takes them without blocking. If the link was up, the sink may later get
  // peer_lost().
  void hang_up(NodeId peer);

  // Queues a message for the next flush(). If there is no link yet, the message waits while the
  // peer is being dialled, else it is dropped. Throws Error if the body exceeds max_frame_bytes.
  // The other arguments go into the message's header (core/message.h): its type, the version number
  // of the job's set of nodes, its sequence numbers for resending, and timestamps for performance
  // measurements.
  void send(NodeId to, Kind kind, Generation generation, Bytes body, StreamHead stream = {},
            MessageTrace trace = {});

  // Handles the epoll events of a socket. `token` is the id under which it is registered with the
  // poller.
  void ready(uint64_t token, uint32_t events, Instant now);
  // Continues to read from the sockets that had more data than one iteration of the event loop may
  // read.
  void continue_reading(Instant now);
  bool has_more() const { return !reading_.empty(); }  // whether continue_reading() has work to do

  // Writes the queued messages to the sockets.
  void flush();
  // Closes broken connections and tells the sink. Returns true if there were any.
  bool remove_broken_connections(Instant now);
  // Handles retries and deadlines. Call it at next_tick().
  void tick(Instant now);
  Instant next_tick() const { return next_tick_; }

  // Bytes that wait to be sent, without *bulk* messages. Those are the messages of synchronous
  // data-parallel training, such as gradients, which are sent only when no other message waits.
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
  static constexpr uint64_t kListener = 0;  // the token of the listening socket
  static constexpr Instant kNever{INT64_MAX};

  // Registers a new connection. `where` describes its other end, for error messages.
  Connection& open(Fd fd, bool tcp, Handshake handshake, std::string where, Instant now);
  void accept_waiting(Instant now);
  // Evicts strangers until there is room for another. Returns false if that is impossible because
  // all remaining ones have proved that they know the secret.
  bool make_room_for_stranger(Instant now);
  // Makes one attempt to connect to the peer.
  void try_connect(NodeId peer, Instant now);
  // A non-blocking connect() has ended. If it has succeeded, this begins the handshake.
  void connected(Connection& connection);
  void read_handshake(Connection& connection, Instant now);
  // Handles one complete, fixed-size message (a block) of the handshake.
  void on_handshake_block(Connection& connection, Instant now);
  // The handshake has succeeded: makes this connection the peer's link, replacing an older one.
  void commit(Connection& connection, Instant now);
  // The link can carry messages: sends those that have waited, and tells the sink.
  void on_link_up(Connection& connection, Instant now);
  // Reads messages and passes each to on_message(). `to_the_end` says that the socket has reported
  // a hang-up, so reading continues even after a short read.
  void receive(Connection& connection, bool to_the_end, Instant now);
  void on_message(Connection& connection, Envelope&& envelope);
  // Called when bytes of a bulk message (see backlog()) arrive. If the peer's last heartbeat is at
  // least 500 ms old, this gives the sink an empty heartbeat message, because those bytes show that
  // the peer has not failed.
  void stand_in_for_heartbeat(Connection& connection, Instant now);
  // Removes and returns the messages that were queued while the peer had no link.
  std::vector<WaitingMessage> take_waiting(Peer& peer);
  void flush(Connection& connection);
  void update_backlog(Connection& connection);
  // Marks the connection as broken, for remove_broken_connections(). `retry` says that dialling
  // again may help.
  void fail(Connection& connection, std::string why, bool retry);
  void remove_connection(Connection& connection, Instant now);
  // Drops the messages that wait for the peer, and tells the sink that the peer is lost.
  void report_lost(PeerLost loss);
  // connect() has failed with the system's error number `error`.
  void on_connect_failed(NodeId peer, int error, Instant now);
  void retry_dial(NodeId peer, std::string why, Instant now);
  // Gives up dialling and reports the peer as lost. `refusal` is set if the handshake has failed in
  // a way that retrying cannot fix.
  void end_dial(NodeId peer, const std::string& why,
                std::optional<ErrorCode> refusal = std::nullopt);
  void want_tick(Instant when) { next_tick_ = std::min(next_tick_, when); }
  // Whether this node's options ask for encryption of a connection to this address.
  bool wants_tls(const SocketAddress& other) const;
  // Logs that a connection was refused before it had authenticated itself.
  void stranger_failed(const Connection& connection);

  const LinksOptions& options_;
  Listener listener_;
  Poller& poller_;
  LinkSink& sink_;
  // Only in jobs of several nodes, because OpenSSL needs 3 MB to start.
  std::optional<TlsContext> tls_;
  std::vector<Peer> peers_;                                      // by NodeId
  std::map<uint64_t, std::unique_ptr<Connection>> connections_;  // by token
  uint64_t next_token_ = kListener + 1;
  size_t strangers_ = 0;
  uint64_t strangers_refused_ = 0;
  bool leaving_ = false;
  std::vector<Connection*> dirty_;    // have queued bytes since the last flush
  std::vector<Connection*> reading_;  // have data left for continue_reading()
  std::vector<Connection*> broken_;   // remove_broken_connections() removes them
  size_t backlog_ = 0;
  Instant next_tick_ = kNever;
  LinkStats stats_;
};

}  // namespace hemiola::net
