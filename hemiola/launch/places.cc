#include "hemiola/launch/places.h"

#include <fmt/core.h>
#include <sys/random.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>

#include "hemiola/core/text/failure_text.h"
#include "hemiola/error.h"
#include "hemiola/launch/secret.h"
#include "hemiola/launch/user_command.h"
#include "hemiola/net/address.h"
#include "hemiola/net/membership/external_store.h"
#include "hemiola/net/membership/membership_store.h"
#include "hemiola/net/socket.h"

namespace hemiola {
namespace {

template <class T>
T random_value() {
  T value{};
  if (::getrandom(&value, sizeof value, 0) == static_cast<ssize_t>(sizeof value)) return value;
  throw Error("cannot generate a random number: " + errno_text(errno));
}

// For a listener on another machine, where we cannot ask for a free port. The range is below the
// ports that operating systems assign by themselves.
uint32_t random_port() {
  constexpr uint32_t kLowest = 20000, kCount = 10000;
  return kLowest + random_value<uint32_t>() % kCount;
}

std::string free_loopback_address() { return net::Listener::open("tcp:127.0.0.1:0").address(); }

}  // namespace

LaunchPlaces::LaunchPlaces(const EngineConfig& config, const Flags& flags,
                           const LaunchOptions& options)
    : config_(config),
      options_(options),
      common_{config.named, flags, {}, config.name, config.cluster.nodes} {
  const std::vector<std::string> built_in = {options.program, "node"};
  command_ = options.command.empty() ? built_in : options.command;
  common_.user_program = command_ != built_in;
  const std::vector<std::string>& hosts = options.hosts;
  NodePlace& place = common_.place;
  place.secret = random_secret();
  // The supervisor reads etcd too.
  if (config.has_external_store() && config.connections.membership_dir.empty()) {
    net::check_etcd_access(config.connections.etcd);
  }
  if (hosts.empty()) {
    place.rendezvous = uses_tcp() ? free_loopback_address() : "unix:" + folder() + "/node0";
  } else {
    for (const std::string& name : hosts) {
      const net::Address address = net::Address::parse("tcp:" + name + ":1");
      hosts_are_local_ = hosts_are_local_ && net::resolve(address).front().is_local();
    }
    place.rendezvous = config.connections.rendezvous;
    if (place.rendezvous.empty()) {
      place.rendezvous = fmt::format("tcp:{}:{}", hosts[0], random_port());
    }
  }
  if (config.survives() && !config.has_external_store()) {
    // On another host, the wrapper replaces this path with that of its own socket.
    place.store_socket = folder() + "/store";
    if (!hosts.empty()) held_membership_.emplace();
  }
  if (!common_.user_program) return;
  // A program that reads these variables with find_place() listens on the port after MASTER_PORT.
  const uint32_t port =
      hosts.empty() ? net::Address::parse(free_loopback_address()).port - 1u : random_port();
  common_.environment = {{"MASTER_ADDR", hosts.empty() ? "127.0.0.1" : hosts[0]},
                         {"MASTER_PORT", std::to_string(port)},
                         {"WORLD_SIZE", std::to_string(config.cluster.nodes)}};
  if (!runs_python(command_)) return;
  const char* threads = std::getenv(kThreadCountVariable);
  common_.environment[kThreadCountVariable] = threads ? threads : "1";
}

const std::string& LaunchPlaces::host(uint32_t node) const {
  return options_.hosts[node % options_.hosts.size()];
}

NodeCommand LaunchPlaces::command_for(uint32_t node) const {
  if (options_.hosts.empty()) return {.words = command_};
  return {.words = command_,
          .host = host(node),
          .ssh = options_.ssh,
          .program = options_.program,
          .folder = std::filesystem::current_path().string()};
}

StartupMessage LaunchPlaces::startup_message_for(uint32_t node, bool later, bool job_has_begun,
                                                 uint32_t restarts) {
  StartupMessage startup = common_;
  NodePlace& place = startup.place;
  place.self = NodeId{node};
  place.joins_later = later;
  place.precedes_job = !job_has_begun;
  if (later) startup.flags.faults.throwing_step = 0;
  place.instance = random_value<uint64_t>() | 1;  // never 0, which means "not assigned"
  // Until there is a membership, the other nodes know only the rendezvous address.
  const bool at_rendezvous = node == 0 && place.precedes_job;
  if (!options_.hosts.empty()) {
    const uint16_t port = at_rendezvous ? net::Address::parse(place.rendezvous).port : uint16_t{0};
    place.listen = fmt::format("tcp:{}:{}", hosts_are_local_ ? host(node) : "0.0.0.0", port);
    place.host = host(node);
    startup.flags.terminal = startup.flags.terminal && node == 0;
  } else if (at_rendezvous) {
    place.listen = place.rendezvous;
  } else {
    place.listen = uses_tcp() ? "tcp:127.0.0.1:0" : next_unix_address(node);
  }
  if (startup.user_program) add_rank_variables(startup, restarts);
  return startup;
}

// The variables of torchrun, so that the program can also choose a GPU or use torch.distributed.
void LaunchPlaces::add_rank_variables(StartupMessage& startup, uint32_t restarts) const {
  const uint32_t node = startup.place.self.value;
  const auto is_local = [&](uint32_t n) { return options_.hosts.empty() || host(n) == host(node); };
  uint32_t local_rank = 0, local_size = 0;
  for (uint32_t n = 0; n < node; ++n) local_rank += is_local(n);
  for (uint32_t n = 0; n < startup.nodes; ++n) local_size += is_local(n);
  startup.environment["RANK"] = std::to_string(node);
  startup.environment["LOCAL_RANK"] = std::to_string(local_rank);
  startup.environment["LOCAL_WORLD_SIZE"] = std::to_string(local_size);
  startup.environment["HEMIOLA_RESTARTS"] = std::to_string(restarts);
}

std::optional<Membership> LaunchPlaces::stored_membership() const {
  if (held_membership_) return held_membership_;
  if (!store_socket().empty()) {
    return net::membership_stored_at(store_socket()).value_or(Membership{});
  }
  if (!config_.has_external_store()) return std::nullopt;
  return net::membership_stored_in(external_store_place(config_, common_.place));
}

// The plain name of node 0 is the rendezvous address, which is not reused.
std::string LaunchPlaces::next_unix_address(uint32_t node) {
  const uint32_t used = addresses_used_[node]++;
  const std::string name = fmt::format("unix:{}/node{}", folder(), node);
  return used == 0 && node != 0 ? name : fmt::format("{}-{}", name, used);
}

}  // namespace hemiola
