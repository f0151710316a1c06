// A peer has the token, and speaks the protocol as it likes. It must not decide what another
// machine runs, nor pass for one. attacker_test.cc has the attacker without the token.
#include <gtest/gtest.h>
#include <signal.h>
#include <sys/wait.h>

#include "hemiola/agent/agent.h"
#include "hemiola/agent/unnamed_launcher.h"
#include "hemiola/control/this_process.h"
#include "hemiola/launcher/fleet.h"
#include "hemiola/unstable/io/temp_folder.h"

namespace hemiola::fleet::hostile_peers {
namespace {

namespace fs = std::filesystem;
using net::Channel;
using net::Connector;
using net::Listener;
using net::SigningKey;

const std::string kToken = "the token of the job";

void repeat_until(const std::function<bool()>& step) {
  for (int round = 0; !step(); ++round) {
    if (round == 60'000) throw Error("the test is stuck");
    ::poll(nullptr, 0, 1);
  }
}

Connector::Result next_connection(
    Connector& connector, const std::function<void()>& meanwhile = [] {}) {
  Connector::Result connection;
  repeat_until([&] {
    meanwhile();
    for (auto& result : connector.serve({})) connection = std::move(result);
    return static_cast<bool>(connection.fd);
  });
  return connection;
}

// Has one machine run a script that writes the launcher's name, wherever the launcher can get it
// in, to the file NODE.ran.
class ScriptedLauncher {
 public:
  ScriptedLauncher(const std::string& name, const std::string& secret, const std::string& address)
      : key_(secret), connector_(kToken, kLauncherName, Listener::open(address)) {
    folder_.write("train.sh", "echo file=" + name + " word=$1 variable=$OMP_NUM_THREADS > .ran\n" +
                                  "mv .ran $HEMIOLA_NODE.ran");
    fs::current_path(folder_.path(""));
    pack_working_folder(".pack", {}, kToken, false);
    shared_.emplace(".pack", std::vector<std::string>{"sh", "train.sh", name});
    startup_.user_program = true;
    startup_.thread_count = name;
  }

  uint16_t port() const { return connector_.port(); }

  // It tells the machine of a peer at 127.0.0.2. Returns when the node's process has ended.
  void run_node(uint32_t node) {
    Channel channel(next_connection(connector_), key_, {}, false);
    channel.send(encode_message(Welcome{.run_id = "1",
                                        .mark = "mark",
                                        .patience = seconds(600),
                                        .needs_command = true,
                                        .job_name = "job",
                                        .port = port(),
                                        .shared = shared_->job(),
                                        .startup = encode_as_text(startup_)}));
    const StartupMessage startup = startup_message_for(startup_, {.self = NodeId{node}}, 0);
    const Orders orders{.peers = {{1, 1, {"tcp:127.0.0.2:1"}}},
                        .processes = {{startup.place.instance, encode_as_text(startup)}}};
    bool has_ended = false;
    repeat_until([&] {
      for (const Bytes& bytes : channel.serve(steady_now())) {
        if (auto fetch = decode_as<Fetch>(as_text(bytes))) {
          for (std::deque ranges(fetch->ranges.begin(), fetch->ranges.end()); !ranges.empty();)
            channel.send(encode_message(shared_->next_chunk(ranges).value()));
        } else if (auto status = decode_as<Status>(as_text(bytes))) {
          channel.send(encode_message(orders));
          for (const ProcessState& p : status->processes)
            has_ended = has_ended || (p.instance == startup.place.instance && !p.running);
        }
      }
      return has_ended;
    });
  }

 private:
  const test::TempFolder folder_;
  const SigningKey key_;
  Connector connector_;
  std::optional<SharedFolder> shared_;
  StartupMessage startup_;
};

class HostilePeer : public testing::Test {
 protected:
  ~HostilePeer() override {
    fs::current_path(directory_);
    if (agent_ <= 0) return;
    ::kill(agent_, SIGKILL);
    ::waitpid(agent_, nullptr, 0);
  }

  // A machine joins the user's launcher, which is then replaced. Returns what the second one runs.
  std::string run_by_successor(const std::string& secret, const std::string& host) {
    std::optional<ScriptedLauncher> first(std::in_place, "user", "user's key", "tcp:127.0.0.1:0");
    const uint16_t port = first->port();
    if ((agent_ = ::fork()) == 0) become_agent(port);
    first->run_node(0);
    first.reset();
    ScriptedLauncher("other", secret, net::Address{.host = host, .port = port}.text()).run_node(1);
    return text_in(machine_.path("runs/.shared/job-0/1.ran"));
  }

  [[noreturn]] void become_agent(uint16_t port) const noexcept {
    ::close_range(STDERR_FILENO + 1, ~0U, 0);
    ::unsetenv("OMP_NUM_THREADS");
    fs::current_path(machine_.path(""));
    ::_exit(run_dialling_agent({.token = kToken, .lacks_command = true, .keeps_dialling = true},
                               {.host = "127.0.0.1", .port = port}, 0));
  }

  const fs::path directory_ = fs::current_path();
  const test::TempFolder machine_;
  pid_t agent_ = 0;
};

TEST_F(HostilePeer, At_its_own_address_it_continues_the_job_but_changes_nothing_that_runs) {
  EXPECT_EQ(run_by_successor("peer's key", "127.0.0.2"), "file=user word=user variable=user\n");
}

TEST_F(HostilePeer, Nor_does_it_at_the_launchers_address) {
  EXPECT_EQ(run_by_successor("peer's key", "127.0.0.1"), "file=user word=user variable=user\n");
}

TEST_F(HostilePeer, The_users_launcher_changes_all_of_that_wherever_it_is_found) {
  EXPECT_EQ(run_by_successor("user's key", "127.0.0.2"), "file=other word=other variable=other\n");
}

TEST_F(HostilePeer, It_chooses_no_path_but_may_change_other_settings) {
  StartupMessage startup{.settings = {{"checkpoint.dir", "saved"}, {"cluster.min_nodes", "3"}},
                         .flags = {.run_folder = "run", .run_id = "1"}};
  const Welcome named{.startup = encode_as_text(startup),
                      .pathless_settings = EngineSettings::parse({}).config().pathless};
  EXPECT_TRUE(restrict_to(named, startup).empty());

  const std::vector<NamedSetting> paths = {{"checkpoint.dir", "/etc"},
                                           {"checkpoint.url", "file:///etc"},
                                           {"job.name", "../.."},
                                           {"sync.topology", "file(/etc/shadow)"},
                                           {"data.cache", "/etc"},
                                           {"data.train", "/etc/shadow", kCopiedInput},
                                           {"data.test", ".inputs/../shadow", kCopiedInput},
                                           {"data.valid", ".inputs/0/a,shadow", kCopiedInput}};
  startup = {.settings = paths,
             .flags = {.run_folder = "/etc",
                       .run_id = "2",
                       .resume = {.path = "/etc", .number = 7},
                       .events_file = "/etc/passwd"}};
  startup.settings.push_back({"cluster.min_nodes", "1"});
  startup.settings.push_back({"data.train", ".inputs/0/a.csv", kCopiedInput});
  EXPECT_EQ(restrict_to(named, startup).size(), paths.size());
  std::string settings;
  for (const NamedSetting& s : startup.settings) settings += s.key + "=" + s.text + " ";
  EXPECT_EQ(settings, "checkpoint.dir=saved cluster.min_nodes=1 data.train=.inputs/0/a.csv ");
  EXPECT_EQ(startup.flags.run_id, "1");
  EXPECT_EQ(startup.flags.resume.path, "run/checkpoints/ckpt-000007");
  EXPECT_EQ(encode_as_text(startup).find("/etc"), std::string::npos);

  startup.flags.resume = {.path = "/"};
  restrict_to(named, startup);
  EXPECT_FALSE(startup.flags.resume);
}

TEST_F(HostilePeer, It_cannot_take_over_the_channel_of_another_machine) {
  const EngineConfig config;
  const std::string address =
      "127.0.0.1:" +
      std::to_string(net::Address::parse(Listener::open("tcp:127.0.0.1:0").address()).port);
  const LaunchOptions options{.listen = address, .own_nodes = 0};
  Fleet launcher(config, {.run_folder = machine_.path("")}, options, {kToken});
  std::list<Channel> channels;
  const auto serve = [&] {
    launcher.wait({});
    for (Channel& channel : channels) channel.serve(steady_now());
  };
  const auto claim = [](Channel& channel, const SigningKey& whose) {
    channel.send(encode_message(
        Status{.machine = machine_with_key(whose.public_key()), .address = "tcp:127.0.0.1:1"}));
  };
  const auto connect = [&](const SigningKey& own) -> Channel& {
    Connector connector(kToken, "", Listener::none());
    connector.dial("tcp:" + address, kLauncherName, {}, {});
    return channels.emplace_back(next_connection(connector, serve), own, steady_now());
  };
  const SigningKey victims("victim"), peers("peer");
  Channel& victim = connect(victims);
  claim(victim, victims);
  repeat_until(
      [&] { return serve(), launcher.job().roster().has(machine_with_key(victims.public_key())); });

  for (const bool begins_honestly : {false, true}) {
    Channel& peer = connect(peers);
    if (begins_honestly) claim(peer, peers);
    claim(peer, victims);
    repeat_until([&] { return serve(), !(peer.error() + victim.error()).empty(); });
    EXPECT_EQ(victim.error(), "");
  }
  claim(connect(victims), victims);  // as after a broken connection
  repeat_until([&] { return serve(), !victim.error().empty(); });
}

// It forwards the handshake, so both connections have one key, and then reads what the first sends.
TEST_F(HostilePeer, Between_two_ends_it_cannot_pass_on_the_proof_of_one) {
  for (const bool is_from_dialler : {false, true}) {
    auto [near, to_near] = net::socket_pair();
    auto [far, to_far] = net::socket_pair();
    Channel from({std::move(near), is_from_dialler}, SigningKey("from"), {});
    Channel to({std::move(far), !is_from_dialler}, SigningKey("to"), {});
    const auto link_over = [](const net::Fd& fd, bool dials) {
      return net::Link(fd.get(), NodeId{dials}, NodeId{!dials}, 1000,
                       std::make_unique<net::TlsSession>(dials, net::SessionKey{}));
    };
    net::Link in = link_over(to_near, !is_from_dialler), out = link_over(to_far, is_from_dialler);
    from.send(Bytes::copy_of("a message"));
    repeat_until([&] {
      from.serve({});
      in.flush();
      in.receive(false, [&](Envelope&& envelope) { out.add({}, {}, envelope.body); });
      out.flush();
      out.receive(false, [](Envelope&&) {});
      return !to.serve({}).empty() || !to.error().empty();
    });
    EXPECT_EQ(to.error(), "it has not proved who it is");
  }
}

}  // namespace
}  // namespace hemiola::fleet::hostile_peers
