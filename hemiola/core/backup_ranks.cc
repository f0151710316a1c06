#include "hemiola/core/backup_ranks.h"

#include <algorithm>
#include <functional>
#include <numeric>
#include <utility>

namespace hemiola {

std::vector<uint64_t> failure_domains(std::span<const Member> members) {
  std::vector<uint64_t> domains(members.size());
  for (const auto level : {&FailureDomain::host, &FailureDomain::machine}) {
    std::ranges::transform(members, domains.begin(), [&](auto& m) { return m.domain.*level; });
    if (std::ranges::adjacent_find(domains, std::not_equal_to()) != domains.end()) return domains;
  }
  std::iota(domains.begin(), domains.end(), 0);
  return domains;
}

std::vector<uint32_t> backup_ranks(std::span<const Member> members) {
  const auto nodes = static_cast<uint32_t>(members.size());
  const std::vector<uint64_t> domains = failure_domains(members);
  const auto fail_together = [&](uint32_t a, uint32_t b) { return domains[a] == domains[b]; };
  std::vector<uint32_t> backups(nodes);
  for (uint32_t rank = 0; rank < nodes; ++rank) backups[rank] = (rank + 1) % nodes;

  size_t surplus = 0;
  for (uint32_t owner = 0; owner < nodes; ++owner) {
    if (!fail_together(owner, backups[owner])) continue;
    std::vector<uint32_t> outsiders;
    for (uint32_t rank = 0; rank < nodes; ++rank) {
      if (!fail_together(owner, rank)) outsiders.push_back(rank);
    }
    if (outsiders.empty()) break;
    // Trading backup nodes with such a partner suits both, and changes nobody's load. There is
    // always one, unless most members are with the owner.
    const auto partner = std::ranges::find_if(
        outsiders, [&](uint32_t other) { return !fail_together(owner, backups[other]); });
    if (partner != outsiders.end()) {
      std::swap(backups[owner], backups[*partner]);
    } else {
      backups[owner] = outsiders[surplus++ % outsiders.size()];
    }
  }
  return backups;
}

}  // namespace hemiola
