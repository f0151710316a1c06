#include "hemiola/net/eviction.h"

#include <algorithm>
#include <unordered_map>

namespace hemiola::net {
namespace {

constexpr Duration kOverdueHandshakeAge = seconds(1);

std::string_view without_port(std::string_view address) {
  return address.starts_with("tcp:") ? address.substr(0, address.rfind(':')) : "this machine";
}

}  // namespace

size_t choose_eviction(std::span<const EvictionCandidate> oldest_first) {
  if (oldest_first.front().age >= kOverdueHandshakeAge) return 0;
  std::unordered_map<std::string_view, size_t> per_host;
  size_t most = 0;
  for (const EvictionCandidate& candidate : oldest_first) {
    most = std::max(most, ++per_host[without_port(candidate.address)]);
  }
  size_t index = 0;
  while (per_host[without_port(oldest_first[index].address)] < most) ++index;
  return index;
}

}  // namespace hemiola::net
