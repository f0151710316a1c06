#include "hemiola/net/links.h"

#include <gtest/gtest.h>
#include <poll.h>
#include <sys/resource.h>

#include <chrono>
#include <condition_variable>
#include <fstream>
#include <mutex>

#include "hemiola/core/environment_for_test.h"
#include "hemiola/core/kinds_for_test.h"
#include "hemiola/core/random.h"
#include "hemiola/net/node.h"
#include "hemiola/net/toy_for_test.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola::net {
namespace {

using namespace std::chrono_literals;

struct NodeLog {
  std::mutex mutex;
  std::condition_variable changed;
  std::vector<std::string> lines;

  void write(std::string line) {
    const std::lock_guard lock(mutex);
    lines.push_back(std::move(line));
    changed.notify_all();
  }

  // Waits up to 10 s for a line that contains `part`. Returns the latest such line, or "".
  std::string await(const std::string& part) {
    std::string found;
    std::unique_lock lock(mutex);
    changed.wait_for(lock, 10s, [&] {
      for (const auto& line : lines) {
        if (line.contains(part)) found = line;
      }
      return !found.empty();
    });
    return found;
  }
};

// Writes its node's link events to `node_log`, and dials node 1 if `address` is not empty.
struct Recorder : StateMachine {
  Recorder(NodeLog& d, std::string a) : node_log(d), address(std::move(a)) {}

  void on(Event& event, Instant, Outbox& out) override {
    if (std::holds_alternative<TimerFired>(event) && !address.empty()) {
      out.dial(NodeId{1}, address);
    } else if (auto* up = std::get_if<PeerUp>(&event)) {
      node_log.write(std::string("up ") + (up->again ? "again" : "first"));
    } else if (auto* lost = std::get_if<PeerLost>(&event)) {
      node_log.write("lost " + lost->why);
    } else if (auto* arrived = std::get_if<MessageArrived>(&event)) {
      node_log.write("message of " + std::to_string(arrived->envelope.body.size()));
    }
  }

  NodeLog& node_log;
  std::string address;
};

// Runs node 0 of a two-node job in a thread. The test plays the part of node 1.
class SingleNode {
 public:
  using Adjust = std::function<void(NodeOptions&)>;

  explicit SingleNode(Transport transport = Transport::unix_sockets, const Adjust& adjust = {},
                      const std::string& peer = "") {
    auto listener = Listener::open(toy_address(transport, "lonely"));
    address = listener.address();
    NodeOptions options{.self = NodeId{0}, .nodes = 2, .job = "toy", .secret = "shared"};
    options.hello_ms = 300;
    options.join_ms = 400;
    options.flush_ms = 100;
    options.max_frame_bytes = 1 << 20;
    options.log = [this](Level, std::string_view text) {
      node_log.write("log " + std::string(text));
    };
    if (adjust) adjust(options);
    auto core = std::make_unique<NodeCore>(NodeId{0});
    core->add(StateMachineId::cluster, std::make_unique<Recorder>(node_log, peer));
    node =
        std::make_unique<Node>(options, std::move(listener), std::move(core), [](WorkerPort&) {});
    thread_ = std::thread([this] { node->run(); });
  }

  ~SingleNode() {
    node->stop("test over");
    thread_.join();
  }

  NodeLog node_log;
  std::string address;
  std::unique_ptr<Node> node;

 private:
  std::thread thread_;
};

// A peer that the test drives directly through a blocking socket.
class FakePeer {
 public:
  explicit FakePeer(const std::string& address) {
    const SocketAddress to = resolve(Address::parse(address))[0];
    fd_ = Fd(::socket(to.storage.ss_family, SOCK_STREAM, 0));
    EXPECT_EQ(::connect(fd_.get(), to.get(), to.size), 0);
  }

  bool send(const void* data, size_t size) {
    return ::send(fd_.get(), data, size, MSG_NOSIGNAL) == static_cast<ssize_t>(size);
  }
  bool send(const std::string& text) { return send(text.data(), text.size()); }

  std::optional<Block> read_block() {
    Block block;
    const ssize_t got = ::recv(fd_.get(), &block, sizeof(block), MSG_WAITALL);
    if (got != sizeof(block)) return std::nullopt;
    return block;
  }

  bool authenticate(const Identity& identity) {
    auto handshake = Handshake::dial(identity, NodeId{0}, false, random_nonce());
    std::optional<Block> block = handshake.opening();
    for (;;) {
      if (block && !send(&*block, sizeof(Block))) return false;
      const auto answer = read_block();
      if (!answer) return false;
      const auto outcome = handshake.on(*answer, false);
      why = outcome.why;
      if (outcome.failed || outcome.done) return outcome.done;
      block = outcome.reply;
    }
  }

  size_t read(char* into, size_t size) {
    const ssize_t got = ::recv(fd_.get(), into, size, 0);
    return got > 0 ? static_cast<size_t>(got) : size;
  }

  // True if the other side closes within 5 s.
  bool closed() {
    pollfd poll{fd_.get(), POLLIN | POLLRDHUP, 0};
    char byte;
    while (::poll(&poll, 1, 5000) > 0) {
      if (::recv(fd_.get(), &byte, 1, 0) <= 0) return true;
    }
    return false;
  }

  std::string why;

 private:
  Fd fd_;
};

Identity node_1() { return {NodeId{1}, 2, "toy", "shared"}; }

std::string frame_from(const std::string& body, NodeId from = NodeId{1}) {
  const auto header =
      encode_header(Kind::heartbeat, from, Generation{0}, std::as_bytes(std::span(body)));
  return std::string(reinterpret_cast<const char*>(header.data()), header.size()) + body;
}

size_t resident_bytes() {
  std::ifstream statm("/proc/self/statm");
  size_t total = 0, resident = 0;
  statm >> total >> resident;
  return resident * 4096;
}

TEST(Links, A_peer_with_the_right_identity_is_accepted_and_its_messages_arrive) {
  SingleNode single;
  FakePeer peer(single.address);
  ASSERT_TRUE(peer.authenticate(node_1())) << peer.why;
  EXPECT_EQ(single.node_log.await("up"), "up first");
  peer.send(frame_from("abc"));
  EXPECT_EQ(single.node_log.await("message"), "message of 3");
}

TEST(Links, A_peer_that_reconnects_is_reported_as_up_again) {
  SingleNode single;
  {
    FakePeer peer(single.address);
    ASSERT_TRUE(peer.authenticate(node_1()));
  }
  EXPECT_EQ(single.node_log.await("lost"), "lost it closed the connection");
  FakePeer peer(single.address);
  ASSERT_TRUE(peer.authenticate(node_1()));
  EXPECT_EQ(single.node_log.await("up again"), "up again");
}

TEST(Links, A_closed_connection_is_detected_without_waiting_for_the_silence_limit) {
  for (const Transport transport : {Transport::unix_sockets, Transport::tcp}) {
    SingleNode single(transport);
    auto peer = std::make_unique<FakePeer>(single.address);
    ASSERT_TRUE(peer->authenticate(node_1()));
    peer->send(frame_from("last words"));
    const auto start = std::chrono::steady_clock::now();
    peer.reset();
    EXPECT_NE(single.node_log.await("lost"), "");
    EXPECT_LT(std::chrono::steady_clock::now() - start, test::timed() ? 100ms : 10s);
    EXPECT_EQ(single.node_log.await("message"), "message of 10");
  }
}

TEST(Links, An_invalid_frame_from_an_authenticated_peer_closes_the_link_with_a_reason) {
  std::string damaged = frame_from("body");
  damaged.back() = 'x';
  const std::pair<std::string, const char*> cases[] = {
      {std::string(1000, 'G'), "not a valid frame"},
      {frame_from("x", NodeId{0}), "claims to come from node 0"},
      {frame_from(std::string((1 << 20) + 1, 'x')).substr(0, kFrameHeaderBytes),
       "a frame of 1048577 bytes, but the limit is 1048576"},
      {damaged, "checksum"}};
  for (const auto& [bytes, expected_reason] : cases) {
    SingleNode single;
    FakePeer peer(single.address);
    ASSERT_TRUE(peer.authenticate(node_1()));
    peer.send(bytes);
    EXPECT_NE(single.node_log.await("lost").find(expected_reason), std::string::npos)
        << expected_reason;
    EXPECT_TRUE(peer.closed());
  }
}

TEST(Links, A_wrong_version_job_or_secret_is_refused_with_a_reason_on_both_sides) {
  SingleNode single;
  const std::string own_version = std::to_string(kWireVersion);
  const auto expect_refused = [&](Identity identity, const std::string& node_error,
                                  const std::string& peer_error) {
    FakePeer peer(single.address);
    EXPECT_FALSE(peer.authenticate(identity));
    EXPECT_NE(peer.why.find(peer_error), std::string::npos) << peer.why;
    EXPECT_NE(single.node_log.await(node_error), "") << node_error;
    EXPECT_TRUE(peer.closed());
  };
  Identity other = node_1();
  other.version = 99;
  expect_refused(other, "speaks wire version 99, but this node speaks " + own_version,
                 "speaks wire version " + own_version);
  other = node_1();
  other.job = "another";
  expect_refused(other, "another job", "another job");
  other = node_1();
  other.secret = "guess";
  expect_refused(other, "different secrets", "different secrets");
  EXPECT_EQ(single.node->stats().messages_received, 0u);
}

TEST(Links, Garbage_connections_neither_exhaust_memory_nor_break_an_existing_link) {
  SingleNode single(Transport::tcp);
  FakePeer peer(single.address);
  ASSERT_TRUE(peer.authenticate(node_1()));
  Random random(3);
  const size_t before = resident_bytes();
  for (int i = 0; i < 1000; ++i) {
    FakePeer stranger(single.address);
    std::string noise(random.below(3000), ' ');
    for (char& c : noise) c = static_cast<char>(random());
    if (random.chance(0.3)) {  // starts like a real hello
      const Block hello = Handshake::dial(node_1(), NodeId{0}, false, random_nonce()).opening();
      std::memcpy(noise.data(), &hello, std::min(noise.size(), sizeof(hello)));
    }
    stranger.send(noise);
  }
  peer.send(frame_from("still here"));
  EXPECT_EQ(single.node_log.await("message"), "message of 10");
  EXPECT_LT(resident_bytes(), before + (16 << 20));
}

TEST(Links, The_oldest_strangers_are_disconnected_when_there_are_too_many) {
  SingleNode single(Transport::unix_sockets, [](NodeOptions& o) {
    o.max_strangers = 8;
    o.hello_ms = 3'600'000;  // so that no handshake times out
  });
  std::vector<FakePeer> strangers;
  for (int i = 0; i < 20; ++i) strangers.emplace_back(single.address);
  // There is room for one more than max_strangers, because node 1 has no link yet.
  for (size_t i = 0; i < 20 - 9; ++i) ASSERT_TRUE(strangers[i].closed()) << i;
  EXPECT_TRUE(strangers[20 - 9].authenticate(node_1()));
}

TEST(Links, Idle_strangers_are_disconnected_and_a_peer_can_still_connect) {
  SingleNode single(Transport::unix_sockets, [](NodeOptions& o) { o.max_strangers = 8; });
  std::vector<FakePeer> strangers;
  for (int i = 0; i < 20; ++i) strangers.emplace_back(single.address);
  for (FakePeer& stranger : strangers) ASSERT_TRUE(stranger.closed());  // the last after hello_ms
  EXPECT_NE(single.node_log.await("no answer within 300 ms"), "");
  FakePeer peer(single.address);
  EXPECT_TRUE(peer.authenticate(node_1()));
}

TEST(Links, An_unreachable_peer_is_reported_lost_with_the_reason_after_the_join_timeout) {
  SingleNode single(Transport::unix_sockets, {}, "unix:/tmp/hemiola-nobody");
  EXPECT_EQ(single.node_log.await("lost"), "lost gave up after 400 ms (No such file or directory)");
}

TEST(Links, A_dialler_with_a_wrong_version_or_secret_fails_at_once_without_retrying) {
  for (const bool wrong_version : {true, false}) {
    // Node 1 listens; node 0 dials it with something wrong.
    auto listener = Listener::open(toy_address(Transport::unix_sockets, "other"));
    const std::string address = listener.address();
    NodeLog node_log;
    auto core = std::make_unique<NodeCore>(NodeId{1});
    core->add(StateMachineId::cluster, std::make_unique<Recorder>(node_log, ""));
    NodeOptions options{.self = NodeId{1}, .nodes = 2, .job = "toy", .secret = "shared"};
    options.log = [&](Level, std::string_view text) { node_log.write(std::string(text)); };
    Node other(options, std::move(listener), std::move(core), [](WorkerPort&) {});
    std::thread thread([&] { other.run(); });
    {
      const auto start = std::chrono::steady_clock::now();
      SingleNode single(
          Transport::unix_sockets,
          [&](NodeOptions& o) {
            o.join_ms = 60'000;
            wrong_version ? o.wire_version = 77 : (o.secret = "wrong", 0);
          },
          address);
      const std::string why = single.node_log.await("lost");
      const std::string part =
          wrong_version
              ? "speaks wire version " + std::to_string(kWireVersion) + ", but this node speaks 77"
              : "different secrets";
      EXPECT_NE(why.find(part), std::string::npos) << why;
      EXPECT_LT(std::chrono::steady_clock::now() - start, test::timed() ? 5s : 30s);
    }
    EXPECT_NE(node_log.await(wrong_version ? "speaks wire version 77" : "different secrets"), "");
    other.stop("test over");
    thread.join();
  }
}

// Sends 100 kB to node 1 for each call of its worker, and completes the call at once.
struct FloodingCluster : ToyCluster {
  using ToyCluster::ToyCluster;
  void on(Event& event, Instant now, Outbox& out) override {
    if (std::holds_alternative<PeerUp>(event)) {
      out.notify(MembershipChanged{{Generation{1}, {{NodeId{0}, "", 1, WorkerId{0}}}}});
      out.notify(JobStarted{});
    } else if (auto* posted = std::get_if<CallPosted>(&event)) {
      out.send(NodeId{1}, kToyUpdate, std::move(MutableBytes(100'000)).freeze());
      out.complete(*posted->call);
    } else if (std::holds_alternative<PeerLost>(event)) {
      ToyCluster::on(event, now, out);
    }
  }
};

TEST(Links, A_peer_that_does_not_read_blocks_the_workers_and_the_backlog_stays_bounded) {
  auto listener = Listener::open(toy_address(Transport::unix_sockets, "flood"));
  const std::string address = listener.address();
  auto core = std::make_unique<NodeCore>(NodeId{0});
  core->add(StateMachineId::cluster,
            std::make_unique<FloodingCluster>(NodeId{0}, Toy{{"", ""}, 1}));
  std::atomic<int> calls{0};
  NodeOptions options{.self = NodeId{0}, .nodes = 2, .job = "toy", .secret = "shared"};
  options.high_water_bytes = 4 << 20;
  options.flush_ms = 100;
  Node node(options, std::move(listener), std::move(core), [&](WorkerPort& port) {
    for (;; ++calls) {
      ToyCluster::Finish call;
      port.call(call);
    }
  });
  JobOver end;
  std::thread thread([&] { end = node.run(); });
  {
    FakePeer peer(address);
    ASSERT_TRUE(peer.authenticate(node_1()));
    const auto wait_until = [deadline = std::chrono::steady_clock::now() + 60s](auto holds) {
      while (!holds() && std::chrono::steady_clock::now() < deadline) {
        std::this_thread::sleep_for(1ms);
      }
    };
    wait_until([&] { return node.stats().backlog_bytes > options.high_water_bytes; });
    std::this_thread::sleep_for(300ms);  // the worker may still return from its last call
    const int calls_when_blocked = calls;
    EXPECT_GT(calls_when_blocked, 30);
    std::this_thread::sleep_for(200ms);
    EXPECT_EQ(calls, calls_when_blocked);
    EXPECT_LE(node.stats().backlog_bytes, options.high_water_bytes + 200'000);
    std::vector<char> sink(8 << 20);  // reading this much lets the worker continue
    for (size_t have = 0; have < sink.size();) have += peer.read(sink.data(), sink.size() - have);
    wait_until([&] { return calls > calls_when_blocked; });
    EXPECT_GT(calls, calls_when_blocked);
  }
  thread.join();
  EXPECT_NE(end.reason.find("node 1: "), std::string::npos) << end.reason;
}

// One side of a connection, which the test drives with a clock of its own.
struct SteppedLinks final : LinkSink {
  SteppedLinks(uint32_t self, Listener listener, uint32_t nodes = 2)
      : options{.identity = {NodeId{self}, nodes, "toy", "shared"}},
        links(options, std::move(listener), poller, *this) {}

  void step(Instant now) {
    links.tick(now);
    std::array<epoll_event, 8> events;
    for (const epoll_event& event : std::span(events).first(poller.wait(events, 0))) {
      links.ready(event.data.u64, event.events, now);
    }
    links.continue_reading(now);
    links.remove_broken_connections(now);
    links.flush();
  }

  void message(Envelope&& envelope) override { got.push_back(std::move(envelope)); }
  void peer_up(NodeId, bool) override { is_up = true; }
  void peer_lost(PeerLost loss) override { losses.push_back(std::move(loss)); }
  void log(Level, std::string text) override { lines.push_back(std::move(text)); }

  LinksOptions options;
  Poller poller;
  Links links;
  bool is_up = false;
  std::vector<Envelope> got;
  std::vector<PeerLost> losses;
  std::vector<std::string> lines;
};

TEST(Links, Two_nodes_that_dial_each_other_keep_one_connection_and_log_nothing) {
  for (uint64_t seed = 0; seed < 100; ++seed) {
    Listener listeners[] = {Listener::open(toy_address(Transport::unix_sockets, "both0")),
                            Listener::open(toy_address(Transport::unix_sockets, "both1"))};
    const std::string addresses[] = {listeners[0].address(), listeners[1].address()};
    SteppedLinks nodes[] = {{0, std::move(listeners[0])}, {1, std::move(listeners[1])}};
    for (const uint32_t n : {0u, 1u})
      nodes[n].links.dial({NodeId{1 - n}, addresses[1 - n], true}, {});
    Random random(seed);
    for (int step = 0; step < 100; ++step) nodes[random.below(2)].step({});
    for (const SteppedLinks& node : nodes) {
      EXPECT_TRUE(node.is_up) << seed;
      EXPECT_EQ(node.links.connections(), 1u) << seed;
      EXPECT_TRUE(node.losses.empty()) << seed;
      EXPECT_EQ(node.lines, std::vector<std::string>()) << seed;
    }
  }
}

// Node 0 dials node 1, to which strangers connect too. Unix sockets deliver at once and the test
// sets the clock, so the order of events is fixed.
class LinksWithStrangers : public testing::Test {
 protected:
  void add_strangers(size_t count) {
    for (size_t i = 0; i < count; ++i) {
      strangers_.emplace_back(address_);
      acceptor_.step(now_);
    }
  }
  void step_both(int steps) {
    for (int i = 0; i < steps; ++i) dialler_.step(now_), acceptor_.step(now_);
  }
  void dial() { dialler_.links.dial({NodeId{1}, address_, /*has_listened=*/true}, now_); }
  void expect_link_without_loss() {
    EXPECT_TRUE(dialler_.is_up && acceptor_.is_up);
    EXPECT_TRUE(dialler_.losses.empty() && acceptor_.losses.empty());
  }

  Listener listener_ = Listener::open(toy_address(Transport::unix_sockets, "crowded"));
  const std::string address_ = listener_.address();
  SteppedLinks dialler_{0, Listener::none()}, acceptor_{1, std::move(listener_)};
  std::vector<FakePeer> strangers_;
  Instant now_;
};

TEST_F(LinksWithStrangers, Idle_connections_do_not_keep_a_peer_out) {
  add_strangers(100);
  EXPECT_EQ(acceptor_.links.connections(), acceptor_.options.max_strangers + 1);
  dial();
  step_both(10);
  expect_link_without_loss();
}

TEST_F(LinksWithStrangers, An_evicted_peer_tries_again_and_reports_no_loss) {
  dial();
  step_both(1);
  add_strangers(100);
  step_both(10);
  ASSERT_EQ(dialler_.links.connections(), 0u);
  now_ = now_ + milliseconds(200);
  step_both(10);
  expect_link_without_loss();
}

TEST_F(LinksWithStrangers, A_peer_that_has_proved_the_secret_is_not_evicted) {
  dial();
  step_both(2);  // the hellos and the proofs; the commit is still to come
  ASSERT_FALSE(acceptor_.is_up);
  add_strangers(100);
  step_both(10);
  expect_link_without_loss();
}

TEST(Links, All_peers_of_a_large_job_can_authenticate_at_once) {
  constexpr uint32_t kNodes = 256;
  Listener listener = Listener::open(toy_address(Transport::unix_sockets, "all"));
  const std::string address = listener.address();
  SteppedLinks node(0, std::move(listener), kNodes);
  std::vector<FakePeer> peers;
  for (uint32_t n = 1; n < kNodes; ++n) {
    peers.emplace_back(address);
    if (n % 100 == 0) node.step({});  // older kernels queue at most 128 connections
  }
  for (int i = 0; i < 10; ++i) node.step({});
  ASSERT_EQ(node.links.connections(), peers.size());
  for (uint32_t n = 1; n < kNodes; ++n) {
    const Identity identity{NodeId{n}, kNodes, "toy", "shared"};
    auto handshake = Handshake::dial(identity, NodeId{0}, false, random_nonce());
    Handshake::Outcome outcome{.reply = handshake.opening()};
    while (outcome.reply) {
      ASSERT_TRUE(peers[n - 1].send(&*outcome.reply, sizeof(Block)));
      node.step({});
      outcome = handshake.on(peers[n - 1].read_block().value(), false);
    }
    EXPECT_TRUE(outcome.done) << n;
  }
  EXPECT_EQ(node.lines, std::vector<std::string>());
}

TEST(Links, A_refused_connection_means_a_lost_peer_only_if_the_peer_has_listened_before) {
  for (const Transport transport : {Transport::unix_sockets, Transport::tcp}) {
    const std::string address = Listener::open(toy_address(transport, "ended")).address();
    for (const bool has_listened : {false, true}) {
      SteppedLinks node(0, Listener::none());
      node.links.dial({NodeId{1}, address, has_listened}, {});
      do node.step({});
      while (node.links.connections() > 0);
      ASSERT_EQ(node.losses.size(), has_listened ? 1u : 0u);
      EXPECT_TRUE(!has_listened || node.losses[0].closed);
    }
  }
}

void expect_bytes_to_count_as_heartbeats(Kind kind) {
  Listener listener = Listener::open(toy_address(Transport::unix_sockets, "trickle"));
  const std::string address = listener.address();
  SteppedLinks sender(0, Listener::none()), receiver(1, std::move(listener));
  Instant now;
  sender.links.dial({NodeId{1}, address}, now);
  const Bytes frame = Bytes::copy_of(std::string(32 << 20, 'x'));
  sender.links.send(NodeId{1}, kind, Generation{1}, frame);
  EXPECT_EQ(sender.links.backlog() == 0, is_bulk(kind)) << "even before the link is up";
  for (int i = 0; i < 100 && !(sender.is_up && receiver.is_up); ++i) {
    sender.step(now);
    receiver.step(now);
  }
  ASSERT_TRUE(sender.is_up && receiver.is_up);

  // Each second moves one socket buffer, which is a small part of the frame.
  for (size_t second = 1; second <= 5; ++second) {
    now = now + seconds(1);
    sender.step(now);
    receiver.step(now);
    ASSERT_EQ(receiver.got.size(), second);
    EXPECT_EQ(receiver.got.back().kind, Kind::heartbeat);
    EXPECT_EQ(receiver.got.back().from, NodeId{0});
    EXPECT_TRUE(receiver.got.back().body.empty());
  }
  // A sender that has stopped is silent, although its frame is unfinished.
  receiver.step(now + seconds(1));
  EXPECT_EQ(receiver.got.size(), 5u);
  EXPECT_TRUE(sender.losses.empty() && receiver.losses.empty());
}

TEST(Links, Any_slowly_arriving_bytes_count_as_heartbeats) {
  for (const Kind kind : {Kind::snapshot_range, Kind::chunk_part})
    expect_bytes_to_count_as_heartbeats(kind);
}

}  // namespace
}  // namespace hemiola::net
