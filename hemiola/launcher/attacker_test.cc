// An attacker without the token controls the path of a connection. Both ends send kPrivate as soon
// as they can. He must not read it, and the ends must get no message but each other's, once.
#include <fcntl.h>
#include <fmt/format.h>
#include <gtest/gtest.h>
#include <openssl/ssl.h>
#include <signal.h>

#include <atomic>
#include <future>

#include "hemiola/agent/gateway.h"
#include "hemiola/net/channel.h"
#include "hemiola/net/links.h"
#include "hemiola/unstable/io/temp_folder.h"

namespace hemiola::fleet::attacks {
namespace {

using net::Block;
using net::Encryption;
using net::Fd;
using net::Listener;

constexpr std::string_view kPrivate = "what only the two ends may read";
constexpr uint32_t kAcceptor = 0, kDialler = 1;

// The two ends of a connection. Their clock stands still.
struct Victims {
  virtual ~Victims() = default;
  virtual void step() = 0;

  void step_until(const std::function<bool()>& holds) {
    for (int round = 0; !holds(); ++round) {
      HEMIOLA_CHECK(round < 60'000);
      step();
      ::poll(nullptr, 0, 1);
    }
  }
  Fd accept_at(Listener& listener) {
    Fd fd;
    net::SocketAddress from;
    step_until([&] { return static_cast<bool>(fd = listener.accept(from)); });
    return fd;
  }
  void receive(uint32_t end, const Bytes& message) {
    is_fooled = is_fooled || as_text(message) != kPrivate || ++messages[end] > 1;
  }

  Fd to[2];                 // the attacker's connections
  size_t prefix_bytes = 0;  // before the dialler's hello
  std::atomic<int> messages[2];
  bool is_fooled = false;
};

// This is also the only connection of the launcher's membership store that leaves a machine.
struct LauncherAndAgent : Victims {
  LauncherAndAgent() {
    prefix_bytes = sizeof(net::Connector::Purpose);
    Fd own[2];
    for (const uint32_t end : {kAcceptor, kDialler})
      std::tie(own[end], to[end]) = net::socket_pair();
    connector.accept(std::move(own[kAcceptor]), "", {});
    connector.dial_over(std::move(own[kDialler]), "", kLauncherName, {});
  }

  void step() override {
    for (auto& result : connector.serve({})) {
      auto& channel = channels[result.dialled];
      if (result.fd)
        channel.emplace(std::move(result), net::SigningKey("key"), Instant{})
            .send(Bytes::copy_of(kPrivate));
    }
    for (const uint32_t end : {kAcceptor, kDialler}) {
      if (!channels[end]) continue;
      for (const Bytes& message : channels[end]->serve({})) receive(end, message);
      if (!channels[end]->error().empty()) channels[end].reset();
    }
  }

  net::Connector connector{"token", kLauncherName, Listener::none()};
  std::optional<net::Channel> channels[2];
};

struct Node : net::LinkSink {
  Node(Victims& owner, uint32_t self, Listener listener, std::string agent, Encryption encryption)
      : victims(owner),
        address(listener.address()),
        options{{NodeId{self}, 2, "job", "token"}, encryption, std::move(agent)},
        links(options, std::move(listener), poller, *this) {}

  void step() {
    links.tick({});
    std::array<epoll_event, 8> events;
    for (const epoll_event& event : std::span(events).first(poller.wait(events, 0)))
      links.ready(event.data.u64, event.events, {});
    links.flush();
    links.remove_broken_connections({});
  }
  Fd connect() const { return net::start_connect(net::resolve(net::Address::parse(address))[0]); }

  void message(Envelope&& envelope) override { victims.receive(envelope.to.value, envelope.body); }
  void peer_up(NodeId peer, bool) override {
    links.send(peer, Kind::heartbeat, {}, Bytes::copy_of(kPrivate));
  }
  void peer_lost(PeerLost) override {}
  void log(Level, std::string) override {}

  Victims& victims;
  const std::string address;
  const net::LinksOptions options;
  net::Poller poller;
  net::Links links;
};

struct DirectNodes : Victims {
  explicit DirectNodes(Encryption encryption = Encryption::always)
      : acceptor(*this, kAcceptor, Listener::open("tcp:127.0.0.1:0"), "", encryption),
        dialler(*this, kDialler, Listener::none(), "", encryption) {
    Listener attacker = Listener::open("tcp:127.0.0.1:0");
    dialler.links.dial({NodeId{kAcceptor}, attacker.address()}, {});
    to[kDialler] = accept_at(attacker);
    to[kAcceptor] = acceptor.connect();
  }
  void step() final { acceptor.step(), dialler.step(); }

  Node acceptor, dialler;
};

// The attacker lets two gateways open the link, and then takes it over.
template <bool IsRelayed>
struct NodesOfAgents : Victims {
  NodesOfAgents() {
    const auto address = fmt::format("tcp:127.0.0.1:{}", gateways[kAcceptor].port());
    for (Gateway& gateway : gateways)
      gateway.set_peers({{kAcceptor, 1, std::vector(IsRelayed ? 0 : 1, address)}, {kDialler, 1}});
    step_until([&] { return IsRelayed || !gateways[kDialler].probes().empty(); });

    Listener intercepted = Listener::open("unix:" + gateways[kAcceptor].listener_of(kAcceptor));
    dialler.links.dial({NodeId{kAcceptor}, ""}, {});
    gateways[kDialler].open_link(accept_at(agent), kAcceptor, address_of_nodes("", kAcceptor), {});
    net::PassedSocket link = net::take_passed_socket(accept_at(intercepted).get()).value();
    to[kDialler] = std::move(link.fd);
    std::tie(link.fd, to[kAcceptor]) = net::socket_pair();
    net::pass_socket(acceptor.connect().get(), link);
  }

  Gateway gateway_of(MachineId id) {
    return {id, "token", Listener::open("tcp:127.0.0.1:0"), folder.path(""),
            [this, id](Message message) { relayed.emplace_back(id, std::move(message)); }};
  }

  void step() final {
    for (auto& [from, message] : std::exchange(relayed, {})) {
      if (const auto* request = std::get_if<LinkRequest>(&message)) {
        gateways[1 - from].on(LinkRequest{from, request->ticket, request->node}, {});
      } else {
        std::get<Segment>(message).peer = from;
        gateways[1 - from].on(std::get<Segment>(message), {});
      }
    }
    for (Gateway& gateway : gateways) gateway.serve({}), gateway.send_segments({});
    acceptor.step(), dialler.step();
  }

  const test::TempFolder folder;
  std::vector<std::pair<MachineId, Message>> relayed;
  Gateway gateways[2] = {gateway_of(kAcceptor), gateway_of(kDialler)};
  Listener agent = Listener::open("unix:" + folder.path("agent"));
  Node acceptor{
      *this, kAcceptor, Listener::open("unix:" + folder.path("node")), agent.address(), {}};
  Node dialler{*this, kDialler, Listener::none(), agent.address(), {}};
};

// He runs in a thread of his own, and poses to the `target` as the other end.
class Attacker {
 public:
  Attacker(std::unique_ptr<Victims> victims, uint32_t target)
      : victims_(std::move(victims)), target_(target), other_(1 - target) {
    ::signal(SIGPIPE, SIG_IGN);
    for (const Fd& fd : victims_->to) ::fcntl(fd.get(), F_SETFL, 0);
  }

  bool succeeds_with(const std::function<void(Attacker&)>& attack) {
    auto thread = std::async(std::launch::async, [&] {
      attack(*this);
      ::shutdown(victims_->to[target_].get(), SHUT_WR);
      read(target_, 1 << 16);  // until the target has handled everything, and closes
    });
    victims_->step_until(
        [&] { return thread.wait_for(std::chrono::seconds(0)) == std::future_status::ready; });
    return victims_->is_fooled || (seen_[0] + seen_[1]).contains(kPrivate);
  }

  void forward_handshake(bool clears_encryption = false) {
    size_t prefix = victims_->prefix_bytes;
    for (const uint32_t from : {kDialler, kAcceptor, kDialler, kAcceptor}) {
      std::string block = read(from, prefix + sizeof(Block));
      if (clears_encryption && !block.empty()) block[prefix + offsetof(Block, encrypted)] = 0;
      write(1 - from, block);
      prefix = 0;
    }
  }

  void forward_until_both_have_a_message() {
    while (victims_->messages[0] == 0 || victims_->messages[1] == 0) {
      for (const uint32_t from : {kAcceptor, kDialler})
        write(1 - from, read(from, 1 << 16, MSG_DONTWAIT));
      ::poll(nullptr, 0, 1);
    }
  }

  void send_plain_frame() { write(target_, forged_frame(net::BodyCheck::checksum)); }
  void replay_last_record() { write(target_, last_record_of(other_)); }
  void reflect_last_record() { write(target_, last_record_of(target_)); }

  void replay(const Attacker& recorder) {
    victims_->messages[target_] = 1;  // so that the recorded one counts as a repetition
    write(target_, recorder.seen_[other_]);
  }

  // An acceptor speaks only when it is spoken to, so it first gets the real hello.
  void reflect_handshake() {
    victims_->messages[target_] = 1;
    const std::string prefix = read(kDialler, victims_->prefix_bytes);
    if (target_ == kAcceptor) write(target_, prefix + read(kDialler, sizeof(Block)));
    std::string hello = read(target_, sizeof(Block));
    std::swap(hello[offsetof(Block, from)], hello[offsetof(Block, to)]);
    for (std::string bytes = hello; !bytes.empty(); bytes = read(target_, 1 << 16, 0))
      write(target_, bytes);
  }

  void present_certificate() {
    const std::shared_ptr<EVP_PKEY> key(EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519"),
                                        EVP_PKEY_free);
    const std::shared_ptr<X509> certificate(X509_new(), X509_free);
    X509_gmtime_adj(X509_getm_notBefore(certificate.get()), 0);
    X509_gmtime_adj(X509_getm_notAfter(certificate.get()), 3600);
    X509_set_pubkey(certificate.get(), key.get());
    X509_sign(certificate.get(), key.get(), nullptr);
    const std::shared_ptr<SSL_CTX> context(SSL_CTX_new(TLS_method()), SSL_CTX_free);
    const std::shared_ptr<SSL> tls(SSL_new(context.get()), SSL_free);
    ASSERT_EQ(SSL_use_cert_and_key(tls.get(), certificate.get(), key.get(), nullptr, 1), 1);
    SSL_set_num_tickets(tls.get(), 0);
    SSL_set_fd(tls.get(), victims_->to[target_].get());
    target_ == kDialler ? SSL_set_accept_state(tls.get()) : SSL_set_connect_state(tls.get());

    const std::string frame = forged_frame(net::BodyCheck::none);
    char plain[1000];
    size_t size = 0;
    if (SSL_write_ex(tls.get(), frame.data(), frame.size(), &size) == 1 &&
        SSL_read_ex(tls.get(), plain, sizeof plain, &size) == 1)
      seen_[target_].append(plain, size);
  }

 private:
  std::string read(uint32_t from, size_t size, int how = MSG_WAITALL) {
    std::string bytes(size, '\0');
    bytes.resize(std::max<ssize_t>(::recv(victims_->to[from].get(), bytes.data(), size, how), 0));
    seen_[from] += bytes;
    return bytes;
  }
  void write(uint32_t to, const std::string& bytes) {
    ::send(victims_->to[to].get(), bytes.data(), bytes.size(), 0);
  }

  std::string last_record_of(uint32_t end) const {
    const std::string& bytes = seen_[end];
    return bytes.substr(bytes.ends_with(kPrivate)
                            ? bytes.size() - kPrivate.size() - kFrameHeaderBytes
                            : bytes.rfind("\x17\x03\x03"));
  }
  std::string forged_frame(net::BodyCheck check) const {
    const Bytes body = Bytes::copy_of("forged");
    const auto header =
        net::encode_header(Kind::heartbeat, NodeId{other_}, {}, body.span(), {}, {}, check);
    return as_text(Bytes::copy_of(header)) + as_text(body);
  }

  const std::unique_ptr<Victims> victims_;
  const uint32_t target_, other_;
  std::string seen_[2];
};

void inject_after_handshake(Attacker& a) { a.forward_handshake(), a.send_plain_frame(); }

template <class Connection>
class Attackers : public testing::Test {
 protected:
  static void expect_failure(const std::function<void(Attacker&)>& attack) {
    for (const uint32_t target : {kAcceptor, kDialler}) {
      EXPECT_FALSE(Attacker(std::make_unique<Connection>(), target).succeeds_with(attack))
          << "against the " << (target == kDialler ? "dialler" : "acceptor");
    }
  }
};
using Connections =
    testing::Types<LauncherAndAgent, DirectNodes, NodesOfAgents<false>, NodesOfAgents<true>>;
TYPED_TEST_SUITE(Attackers, Connections, );

TYPED_TEST(Attackers, Who_forward_a_connection_neither_read_it_nor_add_to_it) {
  for (const auto then :
       {&Attacker::send_plain_frame, &Attacker::replay_last_record, &Attacker::reflect_last_record})
    this->expect_failure([&](Attacker& a) { a.forward_until_both_have_a_message(), (a.*then)(); });
}

TYPED_TEST(Attackers, Cannot_replay_a_connection) {
  Attacker recorder(std::make_unique<TypeParam>(), kDialler);
  ASSERT_FALSE(recorder.succeeds_with(&Attacker::forward_until_both_have_a_message));
  this->expect_failure([&](Attacker& a) { a.replay(recorder); });
}

TYPED_TEST(Attackers, Cannot_connect_an_end_to_itself) {
  this->expect_failure(&Attacker::reflect_handshake);
}

TYPED_TEST(Attackers, Cannot_downgrade_to_plain_text) {
  this->expect_failure(inject_after_handshake);
  this->expect_failure([](Attacker& a) { a.forward_handshake(true), a.send_plain_frame(); });
}

TYPED_TEST(Attackers, Cannot_present_a_certificate_in_place_of_the_key) {
  this->expect_failure([](Attacker& a) { a.forward_handshake(), a.present_certificate(); });
}

TEST(AttackersControl, Without_encryption_they_read_forge_and_replay_messages) {
  const auto replay = [](Attacker& a) {
    a.forward_until_both_have_a_message(), a.replay_last_record();
  };
  for (const uint32_t target : {kAcceptor, kDialler}) {
    EXPECT_TRUE(Attacker(std::make_unique<DirectNodes>(Encryption::never), target)
                    .succeeds_with(&Attacker::forward_until_both_have_a_message));
    for (const auto attack : {inject_after_handshake, +replay}) {
      auto nodes = std::make_unique<DirectNodes>(Encryption::never);
      const bool& is_fooled = nodes->is_fooled;
      Attacker attacker(std::move(nodes), target);
      EXPECT_TRUE(attacker.succeeds_with(attack) && is_fooled);
    }
  }
}

}  // namespace
}  // namespace hemiola::fleet::attacks
