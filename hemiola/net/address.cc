#include "hemiola/net/address.h"

#include <arpa/inet.h>
#include <fmt/format.h>
#include <netdb.h>
#include <netinet/in.h>
#include <sys/un.h>

#include <algorithm>
#include <cstddef>
#include <cstring>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/number_text.h"

namespace hemiola::net {
namespace {

constexpr std::string_view kUnix = "unix:";
constexpr std::string_view kTcp = "tcp:";

[[noreturn]] void refuse(std::string_view text) {
  throw Error("address \"" + std::string(text) +
              "\" is not valid: write unix:/path or tcp:host:port");
}

std::string tcp_text(const std::string& host, const std::string& port) {
  std::string text(kTcp);
  const bool v6 = host.contains(':');
  if (v6) text += '[';
  text += host;
  if (v6) text += ']';
  return text + ':' + port;
}

}  // namespace

SocketAddress unix_address(const std::string& path) {
  sockaddr_un un{};
  un.sun_family = AF_UNIX;
  if (path.size() >= sizeof(un.sun_path)) {
    throw Error(
        fmt::format("the socket path {} has {} characters, but the system allows {}: choose a "
                    "shorter directory",
                    path, path.size(), sizeof(un.sun_path) - 1));
  }
  std::memcpy(un.sun_path, path.data(), path.size());
  SocketAddress address;
  std::memcpy(&address.storage, &un, sizeof(un));
  address.size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + path.size() + 1);
  return address;
}

Address Address::parse(std::string_view text) {
  Address address;
  if (text.starts_with(kUnix)) {
    address.kind = Kind::unix_path;
    address.host = text.substr(kUnix.size());
    if (address.host.empty()) refuse(text);
    return address;
  }
  if (!text.starts_with(kTcp)) refuse(text);
  const std::string_view rest = text.substr(kTcp.size());
  const size_t colon = rest.rfind(':');
  if (colon == std::string_view::npos || colon == 0) refuse(text);
  if (!parse_all(rest.substr(colon + 1), address.port)) refuse(text);
  std::string_view host = rest.substr(0, colon);
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  if (host.empty()) refuse(text);
  address.host = host;
  return address;
}

std::string Address::text() const {
  if (kind == Kind::unix_path) return std::string(kUnix) + host;
  return tcp_text(host, std::to_string(port));
}

bool SocketAddress::is_local() const {
  if (storage.ss_family == AF_UNIX) return true;
  if (storage.ss_family == AF_INET) {
    sockaddr_in in{};
    std::memcpy(&in, &storage, sizeof(in));
    return ntohl(in.sin_addr.s_addr) >> 24 == 127;
  }
  sockaddr_in6 in6{};
  std::memcpy(&in6, &storage, sizeof(in6));
  if (IN6_IS_ADDR_V4MAPPED(&in6.sin6_addr)) return in6.sin6_addr.s6_addr[12] == 127;
  return IN6_IS_ADDR_LOOPBACK(&in6.sin6_addr);
}

std::string SocketAddress::text() const {
  if (storage.ss_family == AF_UNIX) {
    sockaddr_un un{};
    std::memcpy(&un, &storage, std::min(sizeof(un), static_cast<size_t>(size)));
    un.sun_path[sizeof(un.sun_path) - 1] = 0;
    const bool named = size > offsetof(sockaddr_un, sun_path) && un.sun_path[0] != 0;
    return named ? std::string(kUnix) + un.sun_path : "a unix socket";
  }
  char host[NI_MAXHOST];
  char port[NI_MAXSERV];
  if (getnameinfo(get(), size, host, sizeof(host), port, sizeof(port),
                  NI_NUMERICHOST | NI_NUMERICSERV) != 0) {
    return "an unknown address";
  }
  return tcp_text(host, port);
}

std::vector<SocketAddress> resolve(const Address& address) {
  if (address.kind == Address::Kind::unix_path) return {unix_address(address.host)};
  addrinfo hints{};
  hints.ai_family = AF_UNSPEC;
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = AI_NUMERICSERV;
  addrinfo* found = nullptr;
  const int error =
      getaddrinfo(address.host.c_str(), std::to_string(address.port).c_str(), &hints, &found);
  if (error != 0) {
    throw Error("the host of " + address.text() + " is not known: " + gai_strerror(error));
  }
  std::vector<SocketAddress> all;
  for (const addrinfo* at = found; at; at = at->ai_next) {
    SocketAddress one;
    std::memcpy(&one.storage, at->ai_addr, at->ai_addrlen);
    one.size = at->ai_addrlen;
    all.push_back(one);
  }
  freeaddrinfo(found);
  if (all.empty()) throw Error("the host of " + address.text() + " has no address");
  return with_one_loopback_address(std::move(all));
}

std::vector<SocketAddress> with_one_loopback_address(std::vector<SocketAddress> addresses) {
  auto chosen = std::ranges::find_if(addresses, [](const SocketAddress& address) {
    return address.is_local() && address.storage.ss_family == AF_INET;
  });
  if (chosen == addresses.end()) chosen = std::ranges::find_if(addresses, &SocketAddress::is_local);
  std::vector<SocketAddress> kept;
  for (auto address = addresses.begin(); address != addresses.end(); ++address) {
    if (address == chosen || !address->is_local()) kept.push_back(*address);
  }
  return kept;
}

}  // namespace hemiola::net
