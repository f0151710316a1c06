#include "hemiola/net/links.h"

#include <fmt/format.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>

#include "hemiola/net/eviction.h"
#include "hemiola/net/openssl_memory.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/failure_text.h"

namespace hemiola::net {
namespace {

// How long a node waits for the end of the job after a peer has said goodbye.
constexpr Duration kGoodbyeGracePeriod = milliseconds(1000);
// Limits accept_waiting(), so that a flood of connections cannot starve the other sockets.
constexpr int kMaxAcceptsPerCall = 32;
constexpr size_t kMaxReasonBytes = 500;

constexpr uint32_t kReadEvents = EPOLLIN | EPOLLRDHUP;
constexpr uint32_t kHangUpEvents = EPOLLRDHUP | EPOLLHUP | EPOLLERR;

std::string node_text(NodeId node) { return fmt::format("node {}", node.value); }

}  // namespace

struct Links::Connection {
  Connection(uint64_t t, Fd f, Handshake h, std::string w, Instant end)
      : token(t), fd(std::move(f)), handshake(h), where(std::move(w)), deadline(end) {}

  uint64_t token;
  Fd fd;
  Handshake handshake;
  std::string where;           // the address of the other end, as text
  Instant deadline;            // for the handshake
  bool awaits_socket = false;  // `fd` leads to the agent, which will pass the real one
  bool connecting = false;
  int connect_error = 0;  // the errno value, if connect() has failed
  bool dirty = false;     // it is in dirty_
  bool reading = false;   // it is in reading_
  bool failed = false;
  bool retry = false;                 // it has failed, but dialling again may help
  bool closed_before_reply = false;   // the other end closed during the handshake
  bool closed_without_hello = false;  // the other end closed before it had sent a single byte
  bool waits_until_writable = false;
  bool has_ended_sending = false;
  // Set if the handshake failed in a way that retrying cannot fix.
  std::optional<ErrorCode> refused;
  std::string why;
  std::string goodbye;  // the reason in the peer's Kind::goodbye
  Block incoming;
  size_t received_bytes = 0;   // how much of `incoming` has arrived
  std::unique_ptr<Link> link;  // null until the connection is authenticated
  size_t backlog_bytes = 0;    // its share of backlog_
  Instant last_heartbeat{};    // when the sink last got a real or a stand-in heartbeat
};

struct Links::Peer {
  Connection* connection = nullptr;  // authenticated; carries messages once `up`
  bool up = false;
  bool lost_before = false;

  bool dialling = false;
  std::string address;
  Instant deadline;  // when dialling is given up
  Instant next_try;
  uint32_t tries = 0;
  bool has_listened = false;  // see Outbox::Dial
  size_t addresses = 0;       // how many addresses `address` resolves to; they are tried in turn
  uint32_t refusals = 0;      // how many of the latest attempts in a row were refused
  Connection* attempt = nullptr;
  std::string last_why;

  std::vector<WaitingMessage> waiting;  // messages that are held until the link is up
  size_t waiting_bytes = 0;
  size_t backlog_bytes = 0;  // their share of backlog_

  // Set if the peer has said goodbye. It counts as lost at this time.
  std::optional<Instant> grace_deadline;
  std::string goodbye_reason;
};

Links::Links(const LinksOptions& options, Listener listener, Poller& poller, LinkSink& sink)
    : options_(options),
      listener_(std::move(listener)),
      poller_(poller),
      sink_(sink),
      peers_(options.identity.nodes) {
  if (listener_.fd() < 0) return;
  initialise_openssl();
  poller_.add(listener_.fd(), kListener, EPOLLIN);
}

Links::~Links() = default;

bool Links::wants_tls(bool leaves_machine) const {
  return options_.encryption == Encryption::always ||
         (options_.encryption == Encryption::automatic && leaves_machine);
}

Links::Connection& Links::open(Fd fd, Handshake handshake, std::string where, Instant now) {
  configure_connection(fd.get(), options_.silence_ms);
  const uint64_t token = next_token_++;
  const Instant deadline = now + milliseconds(options_.hello_ms);
  want_tick(deadline);
  auto& slot = connections_[token];
  slot = std::make_unique<Connection>(token, std::move(fd), handshake, std::move(where), deadline);
  slot->awaits_socket = !options_.agent.empty();
  return *slot;
}

void Links::accept_waiting(Instant now) {
  for (int i = 0; i < kMaxAcceptsPerCall; ++i) {
    SocketAddress from;
    Fd fd = listener_.accept(from);
    if (!fd) {
      if (errno == EINTR || errno == ECONNABORTED) continue;
      if (errno == EAGAIN) return;
      sink_.log(Level::warning, "cannot accept a connection: " + errno_text(errno));
      return want_tick(now + milliseconds(100));
    }
    if (!make_room_for_stranger(now)) continue;  // closes `fd`; a real peer will dial again
    ++strangers_;
    auto handshake =
        Handshake::accept(options_.identity, wants_tls(!from.is_local()), random_nonce());
    Connection& connection = open(std::move(fd), handshake, from.text(), now);
    poller_.add(connection.fd.get(), connection.token, kReadEvents);
  }
  // More connections may be waiting, and the edge-triggered poller does not report them again.
  want_tick(now + milliseconds(1));
}

bool Links::make_room_for_stranger(Instant now) {
  const size_t unlinked_peers = std::ranges::count(peers_, nullptr, &Peer::connection) - 1;
  while (strangers_ >= options_.max_strangers + unlinked_peers) {
    if (remove_broken_connections(now)) continue;
    std::vector<Connection*> evictable;
    std::vector<EvictionCandidate> candidates;
    for (const auto& [token, connection] : connections_) {
      // A dialler that has proved that it knows the secret is not evicted. It may already regard
      // the link as up, and would conclude from a closed connection that this process has ended. At
      // any earlier stage, a dialler just tries again.
      const Handshake& handshake = connection->handshake;
      if (handshake.dialled() || handshake.peer_has_proved_secret()) continue;
      evictable.push_back(connection.get());
      const Duration age = (now + milliseconds(options_.hello_ms)) - connection->deadline;
      candidates.push_back({connection->where, age});
    }
    if (evictable.empty()) return false;
    fail(*evictable[choose_eviction(candidates)], "too many connections are not authenticated",
         true);
  }
  return true;
}

void Links::dial(const Outbox::Dial& request, Instant now) {
  const NodeId to = request.peer;
  HEMIOLA_CHECK(to.value < peers_.size() && to != options_.identity.self);
  Peer& peer = peers_[to.value];
  peer.address = request.address;
  peer.has_listened = request.has_listened;
  if (peer.up || peer.dialling) return;
  peer.dialling = true;
  peer.deadline = now + milliseconds(options_.join_ms);
  peer.next_try = now;
  peer.tries = peer.refusals = 0;
  peer.last_why = "no answer";
  want_tick(now);
}

void Links::try_connect(NodeId to, Instant now) {
  Peer& peer = peers_[to.value];
  try {
    const auto resolved =
        resolve(Address::parse(options_.agent.empty() ? peer.address : options_.agent));
    const SocketAddress& target = resolved[peer.tries % resolved.size()];
    peer.addresses = resolved.size();
    Fd fd = start_connect(target);
    if (!fd) return on_connect_failed(to, errno, now);
    const bool tls = wants_tls(!target.is_local());
    auto handshake = Handshake::dial(options_.identity, to, tls, random_nonce());
    Connection& connection = open(std::move(fd), handshake, peer.address, now);
    connection.connecting = true;
    peer.attempt = &connection;
    poller_.add(connection.fd.get(), connection.token, kReadEvents | EPOLLOUT);
  } catch (const Error& error) {
    retry_dial(to, error.what(), now);
  }
}

void Links::hang_up(NodeId node) {
  Peer& peer = peers_[node.value];
  peer.dialling = false;
  take_waiting(peer);
  if (peer.attempt) fail(*peer.attempt, "hung up", false);
  if (!peer.connection) return;
  flush(*peer.connection);
  fail(*peer.connection, "hung up", false);
}

// A host name may also resolve to addresses at which the peer has never listened, so the peer
// counts as ended only when all addresses have refused the connection.
void Links::on_connect_failed(NodeId to, int error, Instant now) {
  Peer& peer = peers_[to.value];
  peer.refusals = error == ECONNREFUSED || error == ENOENT ? peer.refusals + 1 : 0;
  if (!peer.has_listened || peer.refusals < peer.addresses) {
    return retry_dial(to, errno_text(error), now);
  }
  peer.dialling = false;
  report_lost({.peer = to, .why = errno_text(error), .closed = true});
}

void Links::retry_dial(NodeId to, std::string why, Instant now) {
  Peer& peer = peers_[to.value];
  if (!peer.dialling) return;
  peer.last_why = std::move(why);
  peer.next_try = now + milliseconds(std::min(50 << std::min(peer.tries, 2u), 200));
  ++peer.tries;
  want_tick(peer.next_try);
}

void Links::end_dial(NodeId to, const std::string& why, std::optional<ErrorCode> refusal) {
  Peer& peer = peers_[to.value];
  if (!peer.dialling) return;
  peer.dialling = false;
  if (refusal) return report_lost({.peer = to, .why = why, .final = true, .code = *refusal});
  report_lost({.peer = to, .why = why});
}

void Links::connected(Connection& connection) {
  int error = 0;
  socklen_t size = sizeof(error);
  ::getsockopt(connection.fd.get(), SOL_SOCKET, SO_ERROR, &error, &size);
  connection.connect_error = error;
  if (error != 0) return fail(connection, errno_text(error), true);
  connection.connecting = false;
  peers_[connection.handshake.peer().value].refusals = 0;
  poller_.change(connection.fd.get(), connection.token, kReadEvents);
  if (connection.awaits_socket) {
    const std::string request =
        fmt::format("link {} {}", connection.handshake.peer().value, connection.where);
    ::send(connection.fd.get(), request.data(), request.size(), MSG_NOSIGNAL);
    ::shutdown(connection.fd.get(), SHUT_WR);
    return;
  }
  const Block first = connection.handshake.opening();
  if (::send(connection.fd.get(), &first, sizeof(first), MSG_NOSIGNAL) != sizeof(first)) {
    fail(connection, errno_text(errno), true);
  }
}

void Links::take_socket_from_agent(Connection& connection) {
  auto passed = take_passed_socket(connection.fd.get());
  if (!passed) return;
  if (passed->was_refused) connection.connect_error = ECONNREFUSED;
  if (!passed->fd)
    return fail(connection, "it is not running, or its machine is out of reach", true);
  const bool tls = wants_tls(passed->leaves_machine), dials = connection.handshake.dialled();
  connection.handshake =
      dials ? Handshake::dial(options_.identity, connection.handshake.peer(), tls, random_nonce())
            : Handshake::accept(options_.identity, tls, random_nonce());
  connection.fd = std::move(passed->fd);
  connection.awaits_socket = false;
  configure_connection(connection.fd.get(), options_.silence_ms);
  poller_.add(connection.fd.get(), connection.token, kReadEvents);
  if (dials) connected(connection);
}

// This never reads beyond the current block, because what follows the handshake is the Link's.
void Links::read_handshake(Connection& connection, Instant now) {
  while (!connection.failed && !connection.link) {
    auto* into = reinterpret_cast<std::byte*>(&connection.incoming) + connection.received_bytes;
    const ssize_t got =
        ::recv(connection.fd.get(), into, sizeof(Block) - connection.received_bytes, 0);
    if (got < 0 && errno == EAGAIN) return;
    if (got < 0 && errno == EINTR) continue;
    if (got <= 0) {
      connection.closed_without_hello =
          connection.received_bytes == 0 && connection.handshake.awaits_hello();
      return fail(connection, "it closed the connection while authenticating", true);
    }
    connection.received_bytes += static_cast<size_t>(got);
    if (connection.received_bytes == sizeof(Block)) {
      connection.received_bytes = 0;
      on_handshake_block(connection, now);
    }
  }
  if (connection.link && !connection.failed) receive(connection, true, now);
}

void Links::on_handshake_block(Connection& connection, Instant now) {
  const NodeId claimed = connection.handshake.peer();
  const bool taken = claimed.value < peers_.size() && peers_[claimed.value].connection != nullptr;
  const auto outcome = connection.handshake.on(connection.incoming, taken);
  if (outcome.reply) {
    const ssize_t sent = ::send(connection.fd.get(), &*outcome.reply, sizeof(Block), MSG_NOSIGNAL);
    if (sent != sizeof(Block) && !outcome.failed) {
      connection.closed_before_reply = sent < 0 && errno == EPIPE;
      return fail(connection,
                  connection.closed_before_reply ? "it closed the connection during the handshake"
                                                 : "the handshake reply could not be sent",
                  true);
    }
  }
  if (outcome.failed) {
    if (!outcome.retry) {
      connection.refused = outcome.other_job ? ErrorCode::other_job : ErrorCode::invalid_input;
    }
    return fail(connection, outcome.why, outcome.retry);
  }
  if (outcome.done) commit(connection, now);
}

void Links::commit(Connection& connection, Instant now) {
  const NodeId node = connection.handshake.peer();
  Peer& peer = peers_[node.value];
  if (!connection.handshake.dialled()) --strangers_;
  if (peer.attempt && peer.attempt != &connection) fail(*peer.attempt, "", true);
  // The peer has the lower NodeId and has already dropped the old connection.
  if (Connection* old = peer.connection) {
    fail(*old, "it has connected again", true);
    remove_broken_connections(now);
  }
  std::unique_ptr<TlsSession> tls;
  if (connection.handshake.opening().encrypted) {
    tls = std::make_unique<TlsSession>(connection.handshake.dialled(),
                                       connection.handshake.session_key());
  }
  connection.link = std::make_unique<Link>(connection.fd.get(), options_.identity.self, node,
                                           options_.max_frame_bytes, std::move(tls));
  peer.connection = &connection;
  if (connection.link->ready()) return on_link_up(connection, now);
  flush(connection);
}

void Links::on_link_up(Connection& connection, Instant) {
  const NodeId node = connection.handshake.peer();
  Peer& peer = peers_[node.value];
  if (peer.grace_deadline) report_lost({.peer = node, .why = peer.goodbye_reason, .closed = true});
  peer.up = true;
  peer.dialling = false;
  for (auto& message : take_waiting(peer)) {
    send(node, message.kind, message.generation, std::move(message.body), message.stream,
         message.trace);
  }
  sink_.peer_up(node, peer.lost_before);
}

void Links::send(NodeId to, Kind kind, Generation generation, Bytes body, StreamHead stream,
                 MessageTrace trace) {
  HEMIOLA_CHECK(to.value < peers_.size());
  if (body.size() > options_.max_frame_bytes) {
    throw Error(fmt::format("a message of {} bytes to {} is larger than max_frame_bytes = {}",
                            body.size(), node_text(to), options_.max_frame_bytes));
  }
  Peer& peer = peers_[to.value];
  if (!peer.up) {
    const bool may_connect = (peer.dialling || peer.connection) && !leaving_;
    if (!may_connect || peer.waiting_bytes + body.size() > options_.high_water_bytes) {
      return sink_.log(Level::debug, "dropped a message to " + node_text(to) + ": no link");
    }
    peer.waiting_bytes += body.size() + kFrameHeaderBytes;
    const size_t backlog_bytes = is_bulk(kind) ? 0 : body.size() + kFrameHeaderBytes;
    peer.backlog_bytes += backlog_bytes;
    backlog_ += backlog_bytes;
    if (borrows_body(kind)) body = Bytes::copy_of(body.span());
    peer.waiting.push_back({kind, generation, std::move(body), stream, trace});
    return;
  }
  Connection& connection = *peer.connection;
  if (connection.failed) return;
  connection.link->add(kind, generation, body, stream, trace);
  if (!is_probe(kind)) stats_.bytes_sent += kFrameHeaderBytes + body.size();
  ++stats_.messages_sent;
  update_backlog(connection);
  if (!connection.dirty) {
    connection.dirty = true;
    dirty_.push_back(&connection);
  }
  if (connection.backlog_bytes >= SendQueue::kChunkBytes && !connection.link->blocked()) {
    flush(connection);
  }
}

void Links::return_borrowed_bodies() {
  for (auto& [token, connection] : connections_) {
    if (connection->link) connection->link->return_borrowed_bodies();
  }
}

std::vector<WaitingMessage> Links::take_waiting(Peer& peer) {
  backlog_ -= std::exchange(peer.backlog_bytes, 0);
  peer.waiting_bytes = 0;
  return std::exchange(peer.waiting, {});
}

void Links::update_backlog(Connection& connection) {
  const size_t current = connection.link->backlog();
  backlog_ += current - connection.backlog_bytes;
  connection.backlog_bytes = current;
}

void Links::flush(Connection& connection) {
  if (connection.failed) return;
  Link& link = *connection.link;
  link.flush();
  update_backlog(connection);
  if (link.blocked() != connection.waits_until_writable) {
    connection.waits_until_writable = link.blocked();
    const uint32_t out = connection.waits_until_writable ? EPOLLOUT : 0u;
    poller_.change(connection.fd.get(), connection.token, kReadEvents | out);
  }
  if (!link.broken().empty()) return fail(connection, link.broken(), false);
  if (leaving_ && link.backlog() == 0 && !link.blocked() && !connection.has_ended_sending) {
    connection.has_ended_sending = true;
    link.end_sending();
  }
}

void Links::flush() {
  for (size_t i = 0; i < dirty_.size(); ++i) {
    dirty_[i]->dirty = false;
    if (!dirty_[i]->link->blocked()) flush(*dirty_[i]);
  }
  dirty_.clear();
}

void Links::ready(uint64_t token, uint32_t events, Instant now) {
  if (token == kListener) return accept_waiting(now);
  const auto found = connections_.find(token);
  if (found == connections_.end() || found->second->failed) return;
  Connection& connection = *found->second;
  if (connection.connecting) {
    if (events & (EPOLLOUT | kHangUpEvents)) connected(connection);
    return;
  }
  if (connection.awaits_socket) return take_socket_from_agent(connection);
  if (!connection.link) return read_handshake(connection, now);
  if (events & EPOLLOUT) flush(connection);
  if (events & (EPOLLIN | kHangUpEvents)) receive(connection, (events & kHangUpEvents) != 0, now);
}

void Links::receive(Connection& connection, bool to_the_end, Instant now) {
  if (connection.failed) return;
  Link& link = *connection.link;
  const bool was_ready = link.ready();
  const auto sink = [this, &connection, now](Envelope&& envelope) {
    if (!peers_[envelope.from.value].up) on_link_up(connection, now);
    if (envelope.kind == Kind::heartbeat) connection.last_heartbeat = now;
    on_message(connection, std::move(envelope));
  };
  const bool more = link.receive(to_the_end, sink);
  if (connection.failed) return;
  if (!was_ready && link.ready() && !peers_[connection.handshake.peer().value].up) {
    on_link_up(connection, now);
    flush(connection);
  } else if (!was_ready) {
    flush(connection);
  }
  if (!link.broken().empty()) return fail(connection, link.broken(), false);
  if (link.take_progress()) stand_in_for_heartbeat(connection, now);
  if (more && !connection.reading) {
    connection.reading = true;
    reading_.push_back(&connection);
  }
}

// On a slow link other frames can hold up heartbeats for seconds. The arrival of their
// bytes also shows that the peer is alive, so the sink is given a heartbeat without a body.
void Links::stand_in_for_heartbeat(Connection& connection, Instant now) {
  if (now - connection.last_heartbeat < kHeartbeatIsLate) return;
  connection.last_heartbeat = now;
  sink_.message(
      {connection.handshake.peer(), options_.identity.self, Generation{0}, Kind::heartbeat, {}});
}

void Links::on_message(Connection& connection, Envelope&& envelope) {
  if (!is_probe(envelope.kind)) stats_.bytes_received += kFrameHeaderBytes + envelope.body.size();
  ++stats_.messages_received;
  if (machine_of(envelope.kind) != StateMachineId::link) return sink_.message(std::move(envelope));
  if (envelope.kind != Kind::goodbye) return;
  const size_t size = std::min(envelope.body.size(), kMaxReasonBytes);
  connection.goodbye.assign(reinterpret_cast<const char*>(envelope.body.data()), size);
}

void Links::continue_reading(Instant now) {
  for (Connection* connection : std::exchange(reading_, {})) {
    connection->reading = false;
    receive(*connection, true, now);
  }
}

void Links::fail(Connection& connection, std::string why, bool retry) {
  if (connection.failed) return;
  connection.failed = true;
  connection.why = std::move(why);
  connection.retry = retry;
  broken_.push_back(&connection);
}

bool Links::remove_broken_connections(Instant now) {
  const bool any = !broken_.empty();
  while (!broken_.empty()) {
    Connection& connection = *broken_.back();
    broken_.pop_back();
    remove_connection(connection, now);
  }
  return any;
}

void Links::remove_connection(Connection& connection, Instant now) {
  const auto found = connections_.find(connection.token);
  const std::unique_ptr<Connection> owner = std::move(found->second);
  connections_.erase(found);
  std::erase(dirty_, &connection);
  std::erase(reading_, &connection);
  connection.fd.reset();
  backlog_ -= connection.backlog_bytes;
  const NodeId node = connection.handshake.peer();
  if (!connection.link && !connection.handshake.dialled()) {
    --strangers_;
    return stranger_failed(connection);
  }
  Peer& peer = peers_[node.value];
  if (peer.attempt == &connection) peer.attempt = nullptr;
  if (peer.connection == &connection) peer.connection = nullptr;
  if (connection.link && peer.up && !peer.connection) {
    peer.up = false;
    peer.lost_before = true;
    if (connection.goodbye.empty()) {
      return report_lost(
          {.peer = node, .why = connection.why, .closed = connection.link->closed_by_peer()});
    }
    // The peer's job is over, so this node should learn of the end of the job within
    // kGoodbyeGracePeriod. If it does not, the peer counts as lost.
    peer.grace_deadline = now + kGoodbyeGracePeriod;
    peer.goodbye_reason = "it left: " + connection.goodbye;
    return want_tick(*peer.grace_deadline);
  }
  if (peer.up || !peer.dialling) return;
  if (connection.connect_error != 0) return on_connect_failed(node, connection.connect_error, now);
  if (connection.retry) return retry_dial(node, connection.why, now);
  end_dial(node, connection.why, connection.refused);
}

void Links::stranger_failed(const Connection& connection) {
  // When two nodes dial each other at the same moment, they drop one of the two connections. That
  // may happen before its dialler has said who it is.
  const NodeId claimed = connection.handshake.peer();
  const bool is_second_connection =
      connection.retry && claimed.value < peers_.size() &&
      (peers_[claimed.value].connection || peers_[claimed.value].dialling);
  if (is_second_connection || connection.closed_without_hello) return;
  // A port scan must not flood the log.
  constexpr uint64_t kLoggedInFull = 20;
  if (++strangers_refused_ > kLoggedInFull && strangers_refused_ % 1000 != 0) return;
  // These two cases are normal when a job ends, so they do not cause a warning.
  const Level level = leaving_ || connection.closed_before_reply ? Level::info : Level::warning;
  sink_.log(level, "refused a connection from " + connection.where + ": " + connection.why);
}

void Links::report_lost(PeerLost loss) {
  Peer& peer = peers_[loss.peer.value];
  peer.grace_deadline.reset();
  take_waiting(peer);
  sink_.peer_lost(std::move(loss));
}

void Links::tick(Instant now) {
  next_tick_ = kNever;
  if (leaving_) return;
  accept_waiting(now);
  for (auto& [token, connection] : connections_) {
    const NodeId node = connection->handshake.peer();
    if (connection->failed || (connection->link && peers_[node.value].up)) continue;
    if (connection->deadline <= now) {
      fail(*connection, fmt::format("no answer within {} ms", options_.hello_ms), true);
    } else {
      want_tick(connection->deadline);
    }
  }
  for (uint32_t i = 0; i < peers_.size(); ++i) {
    Peer& peer = peers_[i];
    const NodeId node{i};
    if (peer.grace_deadline && *peer.grace_deadline <= now)
      report_lost({.peer = node, .why = peer.goodbye_reason, .closed = true});
    if (peer.grace_deadline) want_tick(*peer.grace_deadline);
    if (!peer.dialling || peer.connection) continue;
    if (peer.deadline <= now) {
      if (peer.attempt) fail(*peer.attempt, peer.last_why, false);
      end_dial(node, fmt::format("gave up after {} ms ({})", options_.join_ms, peer.last_why));
    } else if (!peer.attempt) {
      if (peer.next_try <= now) try_connect(node, now);
      want_tick(peer.dialling && !peer.attempt ? peer.next_try : peer.deadline);
    } else {
      want_tick(peer.deadline);
    }
  }
}

void Links::leave(const std::string& reason) {
  leaving_ = true;
  listener_.close();
  for (auto& [token, connection] : connections_) {
    const NodeId node = connection->handshake.peer();
    if (connection->link && peers_[node.value].up) {
      connection->link->add(Kind::goodbye, Generation{0},
                            Bytes::copy_of(reason.substr(0, kMaxReasonBytes)));
      flush(*connection);
    } else {
      fail(*connection, "this node is shutting down", false);
    }
  }
}

}  // namespace hemiola::net
