// An agent's channel to the launcher, which it opens again whenever it breaks.
#pragma once

#include <set>

#include "hemiola/control/messages.h"
#include "hemiola/net/channel.h"

namespace hemiola::fleet {

class Uplink {
 public:
  // It dials `address` or, if that is empty, waits for bridges (launcher/hosts.h) at `bridges`.
  Uplink(const std::string& token, const net::SigningKey& key, std::string address,
         net::Listener bridges)
      : key_(key),
        address_(std::move(address)),
        bridges_(std::move(bridges)),
        connector_(token, "", net::Listener::none()) {}
  // For the launcher's child, which has no other channel.
  void use_parent(net::Fd parent, Instant now);
  // While `address` does not answer it also dials these, because one may become the launcher.
  void add_successors(std::set<std::string> addresses) { successors_.merge(addresses); }

  void watch(std::vector<pollfd>& fds) const;
  // Each channel begins with a Welcome.
  std::vector<Message> serve(Instant now);

  MachineId self() const { return machine_with_key(key_.public_key()); }
  // The public key of the launcher from which the last messages have come.
  const std::string& launcher_key() const { return launcher_key_; }

  // The message is lost unless is_open().
  void send(const Bytes& message) {
    if (channel_) channel_->send(message);
  }
  bool is_open() const { return channel_.has_value(); }
  bool is_congested() const { return !channel_ || channel_->is_congested(); }
  void close(std::string why);

  // Why the last channel or attempt has failed.
  const std::string& error() const { return error_; }
  bool was_refused() const { return was_refused_; }
  // The address from which it has reached the launcher; empty over a bridge.
  const std::string& own_host() const { return own_host_; }
  const std::string& launcher_host() const { return launcher_host_; }  // likewise

 private:
  void dial(Instant now);

  const net::SigningKey key_;
  const std::string address_;
  std::set<std::string> successors_;
  Instant next_search_;
  net::Listener bridges_;
  net::Connector connector_;
  std::optional<net::Channel> channel_;
  std::optional<Instant> next_dial_ = Instant{};  // unset while it dials
  std::string error_, own_host_, launcher_host_, launcher_key_;
  bool was_refused_ = false, is_child_ = false;
};

}  // namespace hemiola::fleet
