#include "hemiola/control/external.h"

#include <unistd.h>

#include <chrono>
#include <optional>
#include <sstream>

#include "hemiola/control/secret.h"
#include "hemiola/error.h"
#include "hemiola/net/address.h"
#include "hemiola/net/socket.h"

namespace hemiola {
namespace {

// Empty if there is no default route. Only that leads to addresses reserved for documentation.
std::string own_host_on_default_route() {
  for (const char* anywhere : {"203.0.113.1", "2001:db8::1"}) {
    try {
      return net::own_host_towards(anywhere);
    } catch (const Error&) {
      continue;
    }
  }
  return "";
}

// Kubernetes publishes a pod's name only some time after the pod has started, and withdraws it
// while the pod is replaced. A node with a store need not wait for that: it finds a running job
// through the store, and otherwise looks the name up whenever it dials.
std::optional<net::SocketAddress> look_up_node_0(const net::Address& rendezvous,
                                                 const EngineConfig& config, EventStream& events) {
  const auto deadline = std::chrono::steady_clock::now() +
                        std::chrono::duration<double>(config.cluster.join_timeout.seconds());
  for (bool is_first_try = true;; is_first_try = false) {
    try {
      return net::resolve(rendezvous).front();
    } catch (const Error& error) {
      if (config.has_external_store() && !own_host_on_default_route().empty()) return std::nullopt;
      if (std::chrono::steady_clock::now() >= deadline) {
        throw Error(error.what(), ErrorCode::unavailable);
      }
      if (is_first_try) events.log(Level::warning, std::string(error.what()) + "; trying again");
    }
    ::sleep(1);
  }
}

}  // namespace

Environment environment() {
  Environment all;
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const std::string text = *entry;
    const size_t at = text.find('=');
    if (at != std::string::npos) all[text.substr(0, at)] = text.substr(at + 1);
  }
  return all;
}

std::vector<NamedSetting> settings_from_environment(const Environment& environment) {
  const std::string variable = "HEMIOLA_SETTINGS";
  std::vector<NamedSetting> settings;
  std::istringstream words(environment.contains(variable) ? environment.at(variable) : "");
  for (std::string word; words >> word;) {
    const size_t equals = word.find('=');
    if (equals == std::string::npos) {
      throw Error("`" + word + "` in " + variable +
                  " is not a setting; write key=value, and separate settings with spaces");
    }
    settings.push_back({word.substr(0, equals), word.substr(equals + 1), variable});
  }
  return settings;
}

void check_connection_options(const EngineConfig& config, bool launched) {
  const std::string& at = config.connections.rendezvous;
  if (!config.connections.secret_file.empty()) read_secret_file(config.connections.secret_file);
  if (at.empty()) return;
  if (!at.starts_with("tcp:") || net::Address::parse(at).port == 0) {
    throw Error("`cluster.rendezvous` is " + at + " and must be tcp:HOST:PORT");
  }
  if (!launched) {
    throw Error(
        "`cluster.rendezvous` is for nodes that are started one by one, but this process has no "
        "rank: set RANK and WORLD_SIZE, or remove the setting to run all nodes on this machine");
  }
}

NodePlace external_place(const LaunchPlace& launched, const EngineConfig& config,
                         EventStream& events) {
  NodePlace place;
  place.self = NodeId{launched.rank};
  place.joins_later = launched.later;
  place.precedes_job = !launched.later;
  if (launched.rendezvous.empty()) return place;
  const net::Address rendezvous = net::Address::parse(launched.rendezvous);
  const std::optional<net::SocketAddress> at = look_up_node_0(rendezvous, config, events);
  const bool local = at && at->is_local();
  if (!config.connections.secret_file.empty()) {
    place.secret = read_secret_file(config.connections.secret_file);
  } else if (local) {
    place.secret = secret_of_user();
  } else {
    throw Error(
        "nodes on several machines need a secret: name a file that all of them can "
        "read as `cluster.secret_file`");
  }
  place.rendezvous = launched.rendezvous;
  const std::string own_host = local ? "127.0.0.1"
                               : at  ? net::own_host_towards(net::Address::parse(at->text()).host)
                                     : own_host_on_default_route();
  const std::string listen_host = local                       ? "127.0.0.1"
                                  : own_host.starts_with('[') ? "[::]"
                                                              : "0.0.0.0";
  const bool listens_at_rendezvous = launched.rank == 0 && !launched.later;
  const bool name_leads_elsewhere =
      at && at->text() != "tcp:" + own_host + ":" + std::to_string(rendezvous.port);
  if (listens_at_rendezvous && !local && name_leads_elsewhere) {
    events.log(Level::warning, launched.rendezvous + " is not on this machine, which is " +
                                   own_host +
                                   ": unless it is forwarded here, the other nodes will not "
                                   "find node 0");
  }
  const uint16_t port = listens_at_rendezvous ? rendezvous.port : uint16_t{0};
  place.listen = "tcp:" + listen_host + ":" + std::to_string(port);
  // A machine's own name may stand for another loopback address, such as 127.0.1.1 on Debian, and
  // the other nodes connect to that one.
  if (listens_at_rendezvous && local) {
    place.listen = at->text();
    const bool is_meant_as_local =
        rendezvous.host == "localhost" || at->text() == rendezvous.text();
    if (!config.connections.secret_file.empty() && !is_meant_as_local) {
      events.log(Level::warning,
                 rendezvous.host +
                     " is a loopback address on this machine, so nodes on other machines will not "
                     "find node 0; use its address in the network instead");
    }
  }
  // A store gets an address if possible, so that later nodes can join without the name.
  const bool keeps_name = name_leads_elsewhere || !config.has_external_store();
  place.host = listens_at_rendezvous && keeps_name ? rendezvous.host : own_host;
  return place;
}

void warn_if_job_depends_on_node_0(const EngineConfig& config, EventStream& events) {
  if (!config.survives() || config.has_external_store()) return;
  events.log(Level::warning,
             "this job will not survive the loss of node 0, which holds its membership; to change "
             "that, set `cluster.membership_dir` to a folder that all nodes share, or set "
             "`cluster.etcd`");
}

}  // namespace hemiola
