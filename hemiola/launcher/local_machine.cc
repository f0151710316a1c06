#include "hemiola/launcher/local_machine.h"

#include <fmt/core.h>

#include "hemiola/control/secret.h"
#include "hemiola/control/this_process.h"
#include "hemiola/control/user_command.h"
#include "hemiola/net/membership/external_store.h"

namespace hemiola {
namespace {

std::string free_loopback_address() { return net::Listener::open("tcp:127.0.0.1:0").address(); }

}  // namespace

LocalMachine::LocalMachine(const EngineConfig& config, const LaunchOptions& options)
    : config_(config), options_(options), token_(take_token(config.connections.secret_file)) {
  // The supervisor reads etcd too.
  if (config.has_external_store() && config.connections.membership_dir.empty()) {
    net::check_etcd_access(config.connections.etcd);
  }
}

void LocalMachine::wait(std::vector<pollfd> fds) {
  for (const auto& [node, p] : processes_) p.watch(fds);
  ::poll(fds.data(), fds.size(), kCheckIntervalMs);
  for (auto& [node, p] : processes_) p.update();
  if (store_ && store_->restart_if_ended())
    print_notice("the membership store exited and was restarted");
}

uint32_t LocalMachine::begin(const Flags& flags) {
  store_.reset();
  const std::string& folder = folder_.emplace().path();
  common_ = common_startup_message(config_, flags, options_);
  NodePlace& place = common_.place;
  place.secret = token_.empty() ? random_secret() : token_;
  place.rendezvous =
      config_.connections.tcp ? free_loopback_address() : "unix:" + folder + "/node0";
  if (config_.survives() && !config_.has_external_store()) {
    place.store_socket = folder + "/store";
    store_.emplace(options_.program, place.store_socket);
  }
  if (common_.user_program) {
    // A program that reads these variables with find_place() listens on the port after MASTER_PORT.
    common_.environment["MASTER_ADDR"] = "127.0.0.1";
    common_.environment["MASTER_PORT"] =
        std::to_string(net::Address::parse(free_loopback_address()).port - 1);
  }
  return common_.nodes;
}

// Each process gets a new address, because its predecessor may still use the old one. But until
// there is a membership, the nodes know only the rendezvous address.
void LocalMachine::start(const NodePlace& place, uint32_t restarts) {
  const uint32_t node = place.self.value;
  StartupMessage startup = startup_message_for(common_, place, restarts);
  startup.place.listen = node == 0 && place.precedes_job ? startup.place.rendezvous
                         : config_.connections.tcp
                             ? "tcp:127.0.0.1:0"
                             : fmt::format("unix:{}/node{}-{}", folder_->path(), node, restarts);
  processes_.try_emplace(node, startup, NodeCommand{node_command_of(options_)});
}

std::vector<ProcessState> LocalMachine::processes() const {
  std::vector<ProcessState> states;
  for (const auto& [node, p] : processes_) states.push_back(p.state());
  return states;
}

std::optional<Membership> LocalMachine::membership() const {
  if (store_) return net::membership_stored_at(common_.place.store_socket).value_or(Membership{});
  if (!config_.has_external_store()) return std::nullopt;
  return net::membership_stored_in(external_store_place(config_, common_.place));
}

}  // namespace hemiola
