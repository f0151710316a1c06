// Where a node listens: "unix:/path" or "tcp:host:port".
#pragma once

#include <sys/socket.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace hemiola::net {

struct Address {
  enum class Kind : uint8_t { unix_path, tcp };

  Kind kind = Kind::tcp;
  std::string host;  // for unix_path: the path
  uint16_t port = 0;

  // Throws Error, which says what an address looks like.
  static Address parse(std::string_view text);
  std::string text() const;
};

struct SocketAddress {
  sockaddr_storage storage{};
  socklen_t size = sizeof(sockaddr_storage);

  const sockaddr* get() const { return reinterpret_cast<const sockaddr*>(&storage); }
  sockaddr* get() { return reinterpret_cast<sockaddr*>(&storage); }

  // True if packets to it never leave this machine: a Unix socket, 127.0.0.0/8 or ::1.
  bool is_local() const;
  std::string text() const;
};

// Throws Error for a path that does not fit into sockaddr_un::sun_path.
SocketAddress unix_address(const std::string& path);

// Returns at least one address, and at most one loopback address. Only host names can block, on
// DNS. Throws Error.
std::vector<SocketAddress> resolve(const Address& address);

// Keeps one loopback address, if possible IPv4. A node listens at only one, so another user could
// listen at a second, relay the handshake, and take over the unencrypted connection.
std::vector<SocketAddress> with_one_loopback_address(std::vector<SocketAddress> addresses);

}  // namespace hemiola::net
