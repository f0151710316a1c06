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

// An address in the kernel's form.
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

// Returns the one or more socket addresses that `address` stands for. Resolving a host name may
// need DNS and can block; numeric addresses and Unix paths never block. At most one of the results
// is a loopback address. Throws Error.
std::vector<SocketAddress> resolve(const Address& address);

// Drops all loopback addresses but one, which is an IPv4 address if possible. A name such as
// localhost stands for several, and a node listens at only one of them. Another user of the machine
// could listen at a second one, relay the handshake, and take over the connection, which is not
// encrypted.
std::vector<SocketAddress> with_one_loopback_address(std::vector<SocketAddress> addresses);

}  // namespace hemiola::net
