// No text from a peer becomes a path, an argument, a variable or an escape sequence.
//
// A peer puts a marked text into one string of one message at a time, and sends that to a real
// agent or launcher. If the agent keeps the mark on its disk, a real launcher takes over from
// there. The strings are found by walking fields(), so a new field or message needs no line here.
#include <fcntl.h>
#include <fmt/format.h>
#include <gtest/gtest.h>
#include <signal.h>
#include <sys/inotify.h>
#include <sys/wait.h>

#include "hemiola/agent/agent.h"
#include "hemiola/config.h"
#include "hemiola/control/run_identity.h"
#include "hemiola/control/startup_message.h"
#include "hemiola/control/this_process.h"
#include "hemiola/control/uploads.h"
#include "hemiola/net/channel.h"
#include "hemiola/unstable/core/text/human.h"
#include "hemiola/unstable/io/temp_folder.h"
#include "hemiola/unstable/io/untrusted.h"

namespace hemiola::fleet::hostile_texts {
namespace {

namespace fs = std::filesystem;

const std::string kToken(32, 't'), kMark = "MARK", kUsersKey = "user", kPeersKey = "peer";
constexpr const char* kAnyPort = "tcp:127.0.0.1:0";
constexpr const char* kClosedPort = "tcp:127.0.0.1:1";

// ---- Forging

// Encodes as put_fields() does, but with `text` as the string number `target`. It also counts the
// strings of nested encodings, and those of an item that an empty list or optional could have.
class Forger {
 public:
  Forger(size_t target, std::string text) : target_(target), text_(std::move(text)) {}
  bool has_forged() const { return strings_ > target_; }

  std::string of_message(const Message& message) {
    return encode_as_text(kWireVersion) + static_cast<char>(message.index()) +
           std::visit([this](const auto& body) { return of(body); }, message);
  }

  template <class T>
  std::string of(T value) {
    std::string bytes;
    if constexpr (std::is_convertible_v<T, std::string>) {
      return encode_as_text(in_place_of(value));
    } else if constexpr (kIsOptional<T>) {
      bytes = value ? of(*value) : of_added<typename T::value_type>();
      return encode_as_text(value || !bytes.empty()) + bytes;
    } else if constexpr (kIsVector<T>) {
      for (const auto& item : value) bytes += of(item);
      if (value.empty()) bytes = of_added<typename T::value_type>();
      return encode_as_text(std::max<uint32_t>(value.size(), !bytes.empty())) + bytes;
    } else if constexpr (HasFields<T>) {
      std::apply([&](const auto&... field) { ((bytes += of(field)), ...); }, fields_of(value));
      return bytes;
    } else {
      static_assert(IsSentAsBytes<T>, "its own coding may hide a string");
      return encode_as_text(value);
    }
  }

 private:
  template <class T>
  std::string of_added() {
    const bool had_forged = has_forged();
    const std::string bytes = of(T{});
    return has_forged() == had_forged ? "" : bytes;
  }

  std::string in_place_of(const std::string& honest) {
    if (strings_++ == target_) return text_;
    if (const auto startup = try_decode<StartupMessage>(honest)) return of(*startup);
    if (const auto resume = try_decode<ResumeFlags>(honest)) return of(*resume);
    if (const auto message = decode_message(Bytes::copy_of(honest))) return of_message(*message);
    return honest;
  }

  const size_t target_;
  const std::string text_;
  size_t strings_ = 0;
};

struct Forgery {
  size_t kind = std::variant_npos, string = 0;  // by default it changes nothing
  std::string text = {};

  Bytes of(const Message& message) const {
    if (message.index() != kind) return encode_message(message);
    return Bytes::copy_of(Forger(string, text).of_message(message));
  }
  std::string name() const {
    return fmt::format("{} as string {} of message {}", shown(text), string, kind);
  }
};

template <class T>
size_t kind_of() {
  return Message(T{}).index();
}

// ---- Honest messages, with which a forged string gets as far as possible

// What the peer has learnt, and needs to be believed.
struct Known {
  uint64_t attempt = 1, instance = 1;
  Generation generation = {};
};

const MachineId kPeer = machine_with_key(net::SigningKey(kPeersKey).public_key());
const ResumeFlags kResume{.path = "checkpoint", .number = 1};

std::string startup_of(const Known& known) {
  return encode_as_text(
      StartupMessage{.settings = {{"cluster.min_nodes", "1"},
                                  {"job.name", "job"},
                                  {"data.train", ".inputs/0/a", kCopiedInput}},
                     .flags = {.run_folder = "run", .run_id = "1", .resume = kResume},
                     .place = {.instance = known.instance},
                     .user_program = true,
                     .thread_count = "1"});
}

Welcome welcome_of(uint16_t port) {
  static const auto pathless = EngineSettings::parse({}).config().pathless;
  return {.run_id = "1",
          .run_folder = "run",
          .mark = "mark",
          .patience = seconds(600),
          .needs_command = true,
          .port = port,
          .startup = startup_of({}),
          .pathless_settings = port ? pathless : std::vector<std::string>()};
}

Status status_of(const Known& known, bool has_failed = false) {
  ProcessState process{.instance = known.instance, .pid = 1, .running = !has_failed};
  process.report = {.joined = true, .prepared = true, .advanced = true};
  process.report.progress = as_text(encode_message(JobProgress{
      .wants_bar = true, .machines = {{domain_of_address(address_of_nodes("", kPeer))}}}));
  if (has_failed) process.report.outcome.emplace();
  if (has_failed) process.signal = SIGKILL;
  return {.machine = kPeer, .name = "peer", .address = kClosedPort, .processes = {process}};
}

template <size_t... Kind>
std::vector<Message> examples_of(const Known& known, std::index_sequence<Kind...>) {
  const Membership next{Generation{known.generation.value + 1},
                        {{.address = address_of_nodes("peer", kPeer), .instance = known.instance}},
                        {},
                        true,
                        encode_as_text(kResume)};
  std::vector<Message> all = {Message(std::in_place_index<Kind>)...};
  for (const Message& example : std::vector<Message>{
           welcome_of(0), status_of(known),
           Orders{1,
                  next,
                  kPeer,
                  {{kPeer, known.instance, {kClosedPort}}},
                  {{known.instance, startup_of(known)}}},
           Proposal{known.attempt, known.generation, next}, Printed{"output\n", "errors\n", "{}\n"},
           Offer{known.instance, "files", {{"a", 1}}},
           SavedAttempt{
               1,
               startup_of(known),
               2,
               next,
               {{.machine = kPeer, .host = "peer", .instance = known.instance, .label = "peer"}}}})
    all[example.index()] = example;
  return all;
}

std::vector<Message> examples_of(const Known& known) {
  return examples_of(known, std::make_index_sequence<std::variant_size_v<Message>>());
}

// ---- The two ends

void wait_until(const std::function<bool()>& holds) {
  for (const Instant end = steady_now() + seconds(120); !holds(); ::poll(nullptr, 0, 1)) {
    if (steady_now() > end) throw Error("the test is stuck");
  }
}

// A process with a disk and a terminal of its own.
class Victim {
 public:
  explicit Victim(const std::function<int()>& main) {
    if ((pid_ = ::fork()) != 0) return;
    ::close_range(STDERR_FILENO + 1, ~0U, 0);
    const int terminal = ::open(desk.path("terminal").c_str(), O_WRONLY | O_CREAT | O_APPEND, 0600);
    for (const int fd : {STDOUT_FILENO, STDERR_FILENO}) ::dup2(terminal, fd);
    ::setenv("DESK", desk.path("").c_str(), 1);
    ::setenv("HEMIOLA_TOKEN", kToken.c_str(), 1);
    ::unsetenv("OMP_NUM_THREADS");
    try {
      fs::current_path(disk.path(""));
      ::_exit(main());
    } catch (const std::exception& error) {
      print_notice(error.what());
      ::_exit(1);
    }
  }
  ~Victim() {
    ::kill(pid_, SIGKILL);
    ::waitpid(pid_, nullptr, 0);
  }

  const test::TempFolder disk, desk;

 private:
  pid_t pid_ = 0;
};

class Peer {
 public:
  Peer(
      net::Connector& connector, const std::string& key,
      const std::function<void()>& meanwhile = [] {}) {
    wait_until([&] {
      meanwhile();
      for (auto& result : connector.serve(steady_now())) {
        if (result.fd)
          channel_.emplace(std::move(result), net::SigningKey(key), steady_now(), false);
      }
      return channel_.has_value();
    });
  }

  bool is_heard() const { return channel_->error().empty() && !is_dismissed_; }
  void send(const Message& message, const Forgery& forgery = {}) {
    channel_->send(forgery.of(message));
  }

  // Returns early if the victim no longer listens.
  void await(const std::function<bool()>& holds) {
    wait_until([&] {
      for (const Bytes& bytes : channel_->serve(steady_now()))
        std::visit([this](const auto& message) { on(message); }, decode_message(bytes).value());
      return !is_heard() || holds();
    });
  }

  // Returns when the victim has acted on all messages. It answers before it acts, so this asks
  // twice.
  void flush() {
    send(Chunk{"x"});
    for (int round = 0; round < 2; ++round) {
      const uint64_t id = random_id();
      send(Offer{.id = id, .folder = "files", .files = {{"none"}}, .removes = true});
      await([&] { return answered_ == id; });
    }
  }

  // The latest of each.
  Welcome welcome;
  Status status;
  Orders orders;

 private:
  void on(const Welcome& message) { welcome = message; }
  void on(const Status& message) { status = message; }
  void on(const Orders& message) { orders = message; }
  void on(const Answer& answer) { answered_ = answer.offer; }
  void on(const Dismissal&) { is_dismissed_ = true; }
  void on(const auto&) {}

  std::optional<net::Channel> channel_;
  uint64_t answered_ = 0;
  bool is_dismissed_ = false;
};

// ---- The oracle

class HostileText : public testing::Test {
 protected:
  HostileText() {
    outside_.write(kMark, "precious");
    ::inotify_add_watch(watch_.get(), outside_.path("").c_str(), IN_ALL_EVENTS);
  }

  // Those that decode. Each text gets past the checks against the other two.
  std::vector<Forgery> forgeries_of(size_t kind) const {
    std::string up;
    while (up.size() < 60) up += "../";
    const std::string texts[] = {up + outside_.path("new" + kMark).substr(1), outside_.path(kMark),
                                 "\x1b]" + kMark + "\a\xc2\x9b"};
    const Message example = examples_of({})[kind];
    std::vector<Forgery> all;
    for (size_t string = 0;; ++string) {
      Forger probe(string, "");
      const std::string bytes = probe.of_message(example);
      if (!probe.has_forged()) {
        EXPECT_EQ(bytes, as_text(encode_message(example)));
        return all;
      }
      for (const std::string& text : texts) {
        const Forgery forgery{kind, string, text};
        if (decode_message(forgery.of(example))) all.push_back(forgery);
      }
    }
  }

  void check(bool has_reached, const char* sink) {
    if (has_reached) findings_[sink].insert(forgery_.name());
  }

  void check_terminal(const std::string& text) {
    check(text.contains("\x1b]") || text.contains("\xc2\x9b"), "a terminal");
  }

  // A node parses the settings that are no paths, and only shows or compares the rest of these.
  void check_startup(const std::string& bytes) {
    StartupMessage startup = decode_startup_message(Bytes::copy_of(bytes));
    startup.place.address = startup.place.rendezvous = startup.place.secret = "";
    std::erase_if(startup.settings, [](const auto& s) { return s.key == "cluster.min_nodes"; });
    check(encode_as_text(startup).contains(kMark), "a node's paths or settings");
  }

  // Returns whether the mark is on its disk.
  bool check_machine(const Victim& victim) {
    char events[4096];
    while (::read(watch_.get(), events, sizeof events) > 0) check(true, "an outside path");
    fs::remove(outside_.path("new" + kMark));
    while (::read(watch_.get(), events, sizeof events) > 0) continue;
    check_terminal(victim.desk.read("terminal"));
    victim.desk.write("terminal", "");
    bool has_mark = false;
    std::error_code is_changing;
    for (fs::recursive_directory_iterator at(victim.disk.path(""), is_changing), end; at != end;
         at.increment(is_changing)) {
      check(at->path().string().contains('\x1b'), "the name of a file");
      has_mark = has_mark || (at->path().string() + read_regular_file(at->path())).contains(kMark);
    }
    return has_mark;
  }

  // ---- A machine joins the user's launcher, loses it, and finds the peer with `key`.

  void attack_agent(size_t kind, const std::string& key) {
    std::optional<Victim> agent;
    std::optional<Peer> peer;
    Known known;
    start_agent(agent, peer, key);
    peer->send(examples_of(known)[kind]);
    peer->flush();
    if (!peer->is_heard() && kind != kind_of<Dismissal>()) return;  // it takes none of this kind
    for (const Forgery& forgery : forgeries_of(kind)) {
      if (!peer->is_heard()) start_agent(agent, peer, key);
      forgery_ = forgery;
      ++known.instance;
      peer->send(examples_of(known)[kind], forgery);
      peer->flush();
      peer->await(
          [&] { return std::ranges::none_of(peer->status.processes, &ProcessState::running); });
      if (agent->desk.has("startup")) {
        ++nodes_;
        check(agent->desk.read("command").contains(kMark), "an argument or a variable");
        check_startup(agent->desk.read("startup"));
        fs::remove(agent->desk.path("startup"));
      }
      if (check_machine(*agent))
        attack_launcher({}, {}, agent->disk.path(kJoinedRuns) + "/1-0", known);
    }
  }

  static void start_agent(std::optional<Victim>& agent, std::optional<Peer>& peer,
                          const std::string& key) {
    net::Connector users(kToken, kLauncherName, net::Listener::open(kAnyPort));
    net::Connector peers(kToken, kLauncherName, net::Listener::open(kAnyPort));
    const char* node =
        R"sh(cd "$DESK"; { env; echo "$@"; } > command; exec <&"$HEMIOLA_CONTROL_FD"
                            head -c $(head -c 4 | od -An -tu4) > startup)sh";
    agent.emplace([&] {
      return run_dialling_agent(
          {.token = kToken, .command = {"bash", "-c", node, "node"}, .keeps_dialling = true},
          {.host = "127.0.0.1", .port = users.port()}, 0);
    });
    peer.emplace(users, kUsersKey);
    peer->send(welcome_of(peers.port()));
    peer->send(Orders{.peers = {{kPeer, 1, {kClosedPort}}}});
    peer->flush();
    // A connection to its gateway only wakes the agent sooner.
    const net::SocketAddress gateway = net::resolve(net::Address::parse(peer->status.address))[0];
    peer.emplace(peers, key, [&] { net::start_connect(gateway); });
    peer->send(welcome_of(peers.port()));
  }

  // ---- The peer joins a launcher, leads its job, sends the `others`, and fails.

  void attack_launcher(const Forgery& of_status, const std::vector<Forgery>& others,
                       const std::optional<std::string>& copy = {}, Known known = {}) {
    const Victim launcher([&] {
      return launch(
          {.name = "job", .resume = copy, .output = {.terminal = true, .events_file = "events"}},
          {.command = {"true"}, .listen = "127.0.0.1:0", .own_nodes = 0});
    });
    const auto join = [address = address_of(launcher)](const std::string& key) {
      net::Connector connector(kToken, "", net::Listener::none());
      connector.dial(address, kLauncherName, {}, steady_now());
      return Peer(connector, key);
    };
    Peer peer = join(kPeersKey);
    const auto check_all = [&] {
      for (const auto what : {ControlRequest::What::status, ControlRequest::What::status_as_json}) {
        const auto answer = ask_running_job(launcher.disk.path("runs/job"), {what});
        if (answer) check_terminal(answer->text);
      }
      check_terminal(launcher.disk.read("events"));
      check_machine(launcher);
    };
    Status first = status_of(known);
    first.processes[0].running = copy.has_value();  // a new job would wait for its end
    peer.send(first, of_status);
    peer.await([&] { return !peer.orders.processes.empty(); });
    if (!peer.is_heard()) return check_all();
    takeovers_ += copy && peer.orders.processes[0].instance == known.instance;
    // The machines that join a launcher trust it.
    check_startup(std::exchange(peer.welcome.startup, ""));
    check(as_text(encode_message(peer.welcome)).contains(kMark), "the machines that join");
    // A path leads out of a folder only if that exists, so an honest machine prints first.
    Peer bystander = join(kUsersKey);
    bystander.send(Status{.machine = machine_with_key(net::SigningKey(kUsersKey).public_key()),
                          .address = kClosedPort,
                          .slots = 0});
    bystander.send(examples_of(known)[kind_of<Printed>()]);
    bystander.flush();
    known = {peer.orders.attempt, peer.orders.processes[0].instance};
    peer.send(status_of(known), of_status);
    peer.send(examples_of(known)[kind_of<Printed>()]);
    peer.flush();
    check_all();
    for (const Forgery& forgery : others) {
      forgery_ = forgery;
      known.generation = peer.orders.membership.generation;
      peer.send(examples_of(known)[forgery.kind], forgery);
      peer.flush();
      EXPECT_TRUE(peer.is_heard()) << forgery.name();
      check_all();
    }
    peer.send(status_of(known, true), of_status);
    const auto is_new = [&](const Orders::Process& p) { return p.instance != known.instance; };
    peer.await([&] { return std::ranges::any_of(peer.orders.processes, is_new); });
    check_all();
  }

  static std::string address_of(const Victim& launcher) {
    const std::string command = "hemiola join ";
    std::string text;
    wait_until([&] { return (text = launcher.desk.read("terminal")).contains(command); });
    text.erase(0, text.find(command) + command.size());
    return "tcp:" + text.substr(0, text.find(' '));
  }

  using Findings = std::map<std::string, std::set<std::string>>;  // the forgeries, by their sink
  const test::TempFolder outside_;
  const net::Fd watch_{::inotify_init1(IN_NONBLOCK | IN_CLOEXEC)};
  Forgery forgery_;  // the latest
  Findings findings_;
  int nodes_ = 0, takeovers_ = 0;
};

TEST_F(HostileText, That_of_a_launcher_does_no_harm_to_an_agent_or_to_the_next_launcher) {
  for (size_t kind = 0; kind < std::variant_size_v<Message>; ++kind) attack_agent(kind, kPeersKey);
  EXPECT_EQ(findings_, Findings());
  EXPECT_GT(nodes_, 0);
  EXPECT_GT(takeovers_, 0);
}

TEST_F(HostileText, That_of_a_machine_does_no_harm_to_its_launcher) {
  std::vector<Forgery> others;
  for (size_t kind = 0; kind < std::variant_size_v<Message>; ++kind) {
    for (const Forgery& forgery : forgeries_of(kind)) {
      // A launcher takes some fields only from the first status, or from the last.
      kind == kind_of<Status>() ? attack_launcher(forgery_ = forgery, {})
                                : others.push_back(forgery);
    }
  }
  attack_launcher({}, others);
  EXPECT_EQ(findings_, Findings());
}

TEST_F(HostileText, That_in_an_option_for_the_user_to_copy_is_quoted) {
  std::optional<Victim> agent;
  std::optional<Peer> peer;
  start_agent(agent, peer, kPeersKey);
  peer->send(Welcome{.run_id = "1", .run_folder = "run; sh"});
  peer->send(Welcome{.run_id = "2", .mark = "another"});
  peer->flush();
  EXPECT_TRUE(agent->desk.read("terminal").contains(" '--resume=run; sh' "));
}

// The negative control.
TEST_F(HostileText, That_of_the_users_own_launcher_reaches_a_node) {
  attack_agent(kind_of<Orders>(), kUsersKey);
  EXPECT_TRUE(findings_.contains("an argument or a variable"));
  EXPECT_TRUE(findings_.contains("a node's paths or settings"));
}

}  // namespace
}  // namespace hemiola::fleet::hostile_texts
