// Where the nodes that the supervisor starts run, listen and find each other.
//
// By default, nodes on one machine use Unix sockets in a private folder, and a helper process
// stores the membership if the job survives failures. On several hosts they use TCP, and the
// supervisor holds the membership (remote_link.h). In both cases an external store may be used.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "hemiola/core/membership.h"
#include "hemiola/launch.h"
#include "hemiola/launch/node_process.h"
#include "hemiola/launch/startup_message.h"

namespace hemiola {

class LaunchPlaces {
 public:
  // `config` and `options` must outlive this object. Throws Error.
  LaunchPlaces(const EngineConfig& config, const Flags& flags, const LaunchOptions& options);

  // The temporary folder for sockets.
  const std::string& folder() const { return folder_.path(); }
  // Empty if there is no helper process.
  std::string store_socket() const { return held_membership_ ? "" : common_.place.store_socket; }
  // The membership, if the supervisor itself holds it.
  std::optional<Membership>& held_membership() { return held_membership_; }

  // The generation is 0 if the nodes have stored none yet. Returns nothing if the job does not
  // survive failures, or if its external store cannot be read.
  std::optional<Membership> stored_membership() const;

  NodeCommand command_for(uint32_t node) const;
  // `later` is set for a replacement or an added node. Each process gets a new address, because its
  // predecessor may still use the old one. Only node 0 keeps its address until the job has begun.
  StartupMessage startup_message_for(uint32_t node, bool later, bool job_has_begun,
                                     uint32_t restarts);

 private:
  const std::string& host(uint32_t node) const;
  bool uses_tcp() const { return !options_.hosts.empty() || config_.connections.tcp; }
  std::string next_unix_address(uint32_t node);
  void add_rank_variables(StartupMessage& startup, uint32_t restarts) const;

  const PrivateFolder folder_;
  const EngineConfig& config_;
  const LaunchOptions& options_;
  std::vector<std::string> command_;
  bool hosts_are_local_ = true;  // all of options_.hosts resolve to loopback addresses
  std::optional<Membership> held_membership_;
  StartupMessage common_;                        // the fields that all nodes share
  std::map<uint32_t, uint32_t> addresses_used_;  // by node: how many addresses it has had
};

}  // namespace hemiola
