// `hemiola join`: starts an agent in this process, or is the bridge to one (launcher/hosts.h).
#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include <sstream>

#include "hemiola/agent/agent.h"
#include "hemiola/control/output.h"
#include "hemiola/control/private_folder.h"
#include "hemiola/control/scheduler.h"
#include "hemiola/control/secret.h"
#include "hemiola/control/this_process.h"
#include "hemiola/control/user_command.h"
#include "hemiola/unstable/io/file_store.h"
#include "hemiola/unstable/launch.h"

namespace hemiola {
namespace {

constexpr uint32_t kMaxSetupBytes = 1 << 16;

std::string read_input(size_t size) {
  std::string bytes(size, '\0');
  for (size_t done = 0; done < size;) {
    const ssize_t got = ::read(STDIN_FILENO, &bytes[done], size - done);
    if (got <= 0) throw Error("`hemiola join -` is internal; give the launcher's address");
    done += static_cast<size_t>(got);
  }
  return bytes;
}

fleet::HostSetup read_setup() {
  uint32_t size = 0;
  read_input(sizeof size).copy(reinterpret_cast<char*>(&size), sizeof size);
  const auto setup = fleet::decode_as<fleet::HostSetup>(read_input(std::min(size, kMaxSetupBytes)));
  if (!setup) throw Error(host_name() + " and the launcher must have the same version of Hemiola");
  return *setup;
}

void close_all_but_standard_streams() {
  for (const std::string& name : names_in("/proc/self/fd")) {
    if (std::stoi(name) > STDERR_FILENO) ::close(std::stoi(name));
  }
}

// Both ends keep reading, so waiting for one of them cannot deadlock.
void copy_until_closed(const net::Fd& agent) {
  const int sinks[] = {agent.get(), STDOUT_FILENO};
  pollfd sources[] = {{STDIN_FILENO, POLLIN, 0}, {agent.get(), POLLIN, 0}};
  fleet::write_all(STDOUT_FILENO, fleet::kBridgeGreeting);
  for (char bytes[64 << 10]; agent && ::poll(sources, 2, -1) > 0;) {
    for (const int side : {0, 1}) {
      if (sources[side].revents == 0) continue;
      const ssize_t got = ::read(sources[side].fd, bytes, sizeof bytes);
      if (got <= 0) return;
      fleet::write_all(sinks[side], {bytes, static_cast<size_t>(got)});
    }
  }
}

// The new process of an agent returns from here too.
int run_bridge(fleet::AgentOptions agent) {
  close_all_but_standard_streams();
  const fleet::HostSetup setup = read_setup();
  const std::string socket = folder_of_user() + "/agent-" + setup.key;
  if (const net::Fd running = net::start_connect(net::unix_address(socket))) {
    copy_until_closed(running);
    return kDoneStatus;
  }
  agent.token = setup.token;
  agent.name = setup.name;
  agent.slots = setup.slots;
  agent.gpus_per_node = setup.gpus_per_node;
  agent.micro_batches_at_once = setup.micro_batches_at_once;
  agent.is_launchers = setup.is_launchers;
  agent.address = net::Address::parse(setup.listen);
  net::Listener gateway = net::Listener::open(setup.listen);
  net::Listener bridges = net::Listener::open("unix:" + socket);
  if (agent.address.host == "0.0.0.0") {
    std::string skipped;  // the client's address and port, which precede the server's
    std::istringstream(environment()["SSH_CONNECTION"]) >> skipped >> skipped >> agent.address.host;
  }
  if (::fork() != 0) {
    close_all_but_standard_streams();
    copy_until_closed(net::start_connect(net::unix_address(socket)));
    ::_exit(kDoneStatus);  // the listeners are the agent's
  }
  ::setsid();
  const net::Fd nothing(::open("/dev/null", O_RDWR | O_CLOEXEC));
  for (const int fd : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) ::dup2(nothing.get(), fd);
  return fleet::run_agent(agent, std::move(gateway), std::move(bridges));
}

net::Address typed_address(const std::string& text, const char* what) try {
  if (text.find('/') != text.npos) throw Error("it is a URL");
  return net::Address::parse(text.starts_with("tcp:") ? text : "tcp:" + text);
} catch (const Error&) {
  throw Error("`" + text + "` is not valid as " + what + "; write HOST:PORT");
}

// Peers must not wait for a look-up in their event loops.
net::Address announced_address(const std::string& text) {
  const bool has_port = text.find(':') != text.npos && !text.ends_with(']');
  return net::Address::parse(
      net::resolve(typed_address(has_port ? text : text + ":0", "--announce")).front().text());
}

}  // namespace

int join_launcher(const JoinOptions& options, const LaunchOptions& launching) {
  fleet::AgentOptions agent{.name = host_name(),
                            .program = launching.program,
                            .command = node_command_of(launching),
                            .lacks_command = launching.command.empty(),
                            .asks = options.asks,
                            .slots = options.nodes,
                            .gpus_per_node = launching.gpus_per_node,
                            .micro_batches_at_once = launching.micro_batches_at_once,
                            .is_announced = !options.announce.empty()};
  if (options.address == "-") return run_bridge(std::move(agent));
  agent.token = take_token(options.token_file);
  if (agent.token.empty())
    throw Error(
        "joining needs the job's token; set HEMIOLA_TOKEN, or name its file with --token-file");
  if (agent.is_announced) agent.address = announced_address(options.announce);
  agent.keeps_dialling = !holds_allocation(environment());
  return fleet::run_dialling_agent(agent, typed_address(options.address, "the launcher's address"),
                                   launching.port);
}

}  // namespace hemiola
