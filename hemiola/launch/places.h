// Where the nodes of a job run, listen and find each other, if Hemiola's own launcher (the
// supervisor) starts them.
//
// On one machine the nodes by default use Unix sockets in a temporary folder that only the user can
// access. If the job can continue after losing a node, the supervisor starts a helper process that
// stores the membership (the list of the job's nodes). On several hosts the nodes use TCP, and the
// supervisor itself holds the membership, which they reach over ssh (remote_link.h). In both cases
// a job's settings may instead have the membership stored in etcd or in a folder on a shared file
// system. LaunchPlaces hides these differences from the supervisor: it writes the *start-up
// message* for each new process, which tells it how to join (startup_message.h), and it reads the
// membership wherever that is stored.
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
  // `config` has the job's settings, `flags` has the output folder and the id of this execution of
  // the job and says what to print, and `options` has the hosts and the command to start. `config`
  // and `options` must outlive this object. Throws Error if, for example, a host name cannot be
  // resolved.
  LaunchPlaces(const EngineConfig& config, const Flags& flags, const LaunchOptions& options);

  // The temporary folder for sockets.
  const std::string& folder() const { return folder_.path(); }
  // The socket on which the helper process serves the membership; empty if there is no such
  // process.
  std::string store_socket() const { return held_membership_ ? "" : common_.place.store_socket; }
  // The membership, if the supervisor itself holds it.
  std::optional<Membership>& held_membership() { return held_membership_; }
  // Whether the nodes run a user's own program rather than one of Hemiola's built-in models.
  bool user_program() const { return common_.user_program; }

  // The membership that is currently stored. Its generation (version number) is 0 if the nodes have
  // not stored one yet. Returns nothing if the job needs no stored membership because it cannot
  // continue after losing a node, or if it is stored in etcd or a shared folder that cannot be
  // read.
  std::optional<Membership> stored_membership() const;
  // Whether the nodes have stored a first membership. Also true if stored_membership() returns
  // nothing.
  bool job_has_begun() const;

  // The command that starts a process of this node, and the host on which it runs.
  NodeCommand command_for(uint32_t node) const;
  // The start-up message for a new process of this node, which has been restarted `restarts` times.
  // `later` is set if the process is a replacement, or is added to a running job. Each process gets
  // a new address, because the node's previous process may still be using the old one. Only node 0
  // keeps its address until the job has begun, because the others look for it there.
  StartupMessage startup_message_for(uint32_t node, bool later, uint32_t restarts);

 private:
  const std::string& host(uint32_t node) const;
  bool uses_tcp() const { return !options_.hosts.empty() || config_.connections.tcp; }
  std::string next_unix_address(uint32_t node);
  // Adds environment variables that PyTorch's launcher torchrun would set, such as RANK.
  void add_rank_variables(StartupMessage& startup, uint32_t restarts) const;

  const PrivateFolder folder_;
  const EngineConfig& config_;
  const LaunchOptions& options_;
  std::vector<std::string> command_;  // the program that each node runs, and its arguments
  bool hosts_are_local_ = true;       // all of options_.hosts resolve to loopback addresses
  std::optional<Membership> held_membership_;
  StartupMessage common_;                        // the fields that all nodes share
  std::map<uint32_t, uint32_t> addresses_used_;  // by node: how many addresses it has had
};

}  // namespace hemiola
