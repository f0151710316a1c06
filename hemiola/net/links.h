// All connections of one node: its listener, connection attempts, and one link to each peer.
//
// A *stranger*, an incoming connection that is not yet authenticated, costs only a descriptor and a
// few hundred bytes, for at most `hello_ms`. There is room for `max_strangers` plus one for each
// peer without a link, so peers that dial at once do not evict each other (eviction.h).
//
// Only the holder of the loop lock may use Links. The sink gets messages and link changes only
// within ready(), continue_reading(), tick() and remove_broken_connections(), and may itself call
// send(), dial() and hang_up().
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
  Encryption encryption = Encryption::automatic;
  // The address of this machine's agent (agent/gateway.h), or empty. The agent then opens all
  // connections and passes them to this node: in answer to the request "link NODE ADDRESS", or by
  // connecting to the listener.
  std::string agent;
  size_t max_frame_bytes = size_t{256} << 20;  // the limit for the body of a message
  // The limit on what is queued for a peer that is being dialled. Further messages are dropped.
  size_t high_water_bytes = size_t{64} << 20;
  size_t max_strangers = 64;
  int hello_ms = 5'000;  // how long the handshake may take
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
  uint64_t bytes_sent = 0;  // with the header of each message, and without probes
  uint64_t messages_sent = 0;
  uint64_t bytes_received = 0;
  uint64_t messages_received = 0;
};

class Links {
 public:
  // `options`, `poller` and `sink` must outlive this object.
  Links(const LinksOptions& options, Listener listener, Poller& poller, LinkSink& sink);
  ~Links();

  // peer_up() or peer_lost() follows, unless the link exists already or hang_up() ends the attempt.
  void dial(const Outbox::Dial& request, Instant now);

  // Stops dialling, sends what the socket takes without blocking, and closes the link. If it was
  // up, the sink may later get peer_lost().
  void hang_up(NodeId peer);

  // Queues a message for flush(). Without a link, it waits while the peer is being dialled, and is
  // otherwise dropped. Throws Error if the body exceeds max_frame_bytes.
  void send(NodeId to, Kind kind, Generation generation, Bytes body, StreamHead stream = {},
            MessageTrace trace = {});
  // See Link::return_borrowed_bodies().
  void return_borrowed_bodies();

  // Handles the epoll events of a socket.
  void ready(uint64_t token, uint32_t events, Instant now);
  // Continues with the sockets that had more data than one iteration of the loop may read.
  void continue_reading(Instant now);
  bool has_more() const { return !reading_.empty(); }  // whether continue_reading() has work to do

  void flush();
  // Closes broken connections and tells the sink. Returns true if there were any.
  bool remove_broken_connections(Instant now);
  // Handles retries and deadlines. Call it at next_tick().
  void tick(Instant now);
  Instant next_tick() const { return next_tick_; }

  // Bytes that wait to be sent, without bulk messages (link.h).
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

  Connection& open(Fd fd, Handshake handshake, std::string where, Instant now);
  void accept_waiting(Instant now);
  // Returns false if no stranger can be evicted, because all have proved the secret.
  bool make_room_for_stranger(Instant now);
  void try_connect(NodeId peer, Instant now);
  // A non-blocking connect() has ended. If it has succeeded, this begins the handshake.
  void connected(Connection& connection);
  void take_socket_from_agent(Connection& connection);
  void read_handshake(Connection& connection, Instant now);
  void on_handshake_block(Connection& connection, Instant now);
  // The handshake has succeeded: makes this connection the peer's link, replacing an older one.
  void commit(Connection& connection, Instant now);
  void on_link_up(Connection& connection, Instant now);
  void receive(Connection& connection, bool to_the_end, Instant now);
  void on_message(Connection& connection, Envelope&& envelope);
  void stand_in_for_heartbeat(Connection& connection, Instant now);
  std::vector<WaitingMessage> take_waiting(Peer& peer);
  void flush(Connection& connection);
  void update_backlog(Connection& connection);
  // Marks the connection for remove_broken_connections(). `retry` says that dialling may help.
  void fail(Connection& connection, std::string why, bool retry);
  void remove_connection(Connection& connection, Instant now);
  void report_lost(PeerLost loss);
  void on_connect_failed(NodeId peer, int error, Instant now);
  void retry_dial(NodeId peer, std::string why, Instant now);
  // Reports the peer as lost. `refusal` is set if the handshake has failed permanently.
  void end_dial(NodeId peer, const std::string& why,
                std::optional<ErrorCode> refusal = std::nullopt);
  void want_tick(Instant when) { next_tick_ = std::min(next_tick_, when); }
  bool wants_tls(bool leaves_machine) const;
  void stranger_failed(const Connection& connection);

  const LinksOptions& options_;
  Listener listener_;
  Poller& poller_;
  LinkSink& sink_;
  std::vector<Peer> peers_;                                      // by NodeId
  std::map<uint64_t, std::unique_ptr<Connection>> connections_;  // by token
  uint64_t next_token_ = kListener + 1;
  size_t strangers_ = 0;
  uint64_t strangers_refused_ = 0;
  bool leaving_ = false;
  std::vector<Connection*> dirty_;    // have queued bytes since the last flush
  std::vector<Connection*> reading_;  // have data left for continue_reading()
  std::vector<Connection*> broken_;
  size_t backlog_ = 0;
  Instant next_tick_ = kNever;
  LinkStats stats_;
};

}  // namespace hemiola::net
