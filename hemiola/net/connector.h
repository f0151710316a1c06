// Opens and accepts connections whose ends have proved to each other that they know a token
// (handshake.h). It serves launchers and agents, which run a poll() loop. Only look-ups of host
// names block. Unauthenticated connections cost little, and evict each other (eviction.h).
#pragma once

#include <poll.h>

#include <list>
#include <string>
#include <vector>

#include "hemiola/net/handshake.h"
#include "hemiola/net/socket.h"
#include "hemiola/net/tls.h"

namespace hemiola::net {

class Connector {
 public:
  // What the dialler wants. It is authenticated but not encrypted, and the callers define it.
  using Purpose = std::array<uint64_t, 2>;

  struct Result {
    Fd fd;  // empty after a failure
    bool dialled = false;
    std::string address;  // of the other end
    Purpose purpose{};
    SessionKey key{};
    std::string error;
    Refusal refusal = Refusal::none;
  };

  // Diallers must ask for `name`, so that they notice if an address leads to someone else.
  Connector(std::string token, std::string name, Listener listener)
      : token_(std::move(token)), name_(std::move(name)), listener_(std::move(listener)) {}

  // Each of these leads to one Result. The last two take a connection that exists already.
  void dial(const std::string& address, const std::string& name, Purpose purpose, Instant now);
  void dial_over(Fd fd, const std::string& address, const std::string& name, Instant now);
  void accept(Fd fd, const std::string& address, Instant now);

  uint16_t port() const { return Address::parse(listener_.address()).port; }
  void watch(std::vector<pollfd>& fds) const;
  // Call it at least once a second.
  std::vector<Result> serve(Instant now);

 private:
  struct Pending {
    Result result;
    Instant since;
    Identity identity;
    std::optional<Handshake> handshake;  // refers to `identity`
    bool is_connecting = false;
    bool is_done = false;
    std::string received;  // of the next block
  };

  void accept_waiting(Instant now);
  static void send_opening(Pending& pending);
  void continue_handshake(Pending& pending) const;

  const std::string token_, name_;
  Listener listener_;
  std::list<Pending> pending_;  // the oldest first
};

}  // namespace hemiola::net
