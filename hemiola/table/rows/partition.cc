#include "hemiola/table/rows/partition.h"

#include <algorithm>
#include <numeric>
#include <optional>

#include "hemiola/core/random.h"

namespace hemiola {
namespace {

constexpr uint32_t kPage = 4096;
constexpr uint32_t kFirstBytes = 4 << 20;

// Each bucket has a home among the nodes with which the job began. While that node is absent, and
// for a share of the buckets after other nodes have joined, rendezvous hashing chooses the owner.
uint32_t rank_for(uint32_t bucket, const std::vector<uint32_t>& nodes, uint32_t first) {
  const auto newer = static_cast<size_t>(
      std::count_if(nodes.begin(), nodes.end(), [&](uint32_t n) { return n >= first; }));
  const bool to_newer = mix(bucket) % nodes.size() < newer;
  const auto home = std::find(nodes.begin(), nodes.end(), bucket % std::max(first, 1U));
  if (!to_newer && home != nodes.end()) return static_cast<uint32_t>(home - nodes.begin());
  std::optional<uint32_t> best;
  for (uint32_t rank = 0; rank < nodes.size(); ++rank) {
    if ((nodes[rank] >= first) != to_newer) continue;
    if (!best || mix(bucket, nodes[rank]) > mix(bucket, nodes[*best])) best = rank;
  }
  return best.value_or(0);
}

}  // namespace

Partition::Partition(uint32_t rows, uint32_t nodes, uint32_t stride, const Homes& homes)
    : rows_(rows), nodes_(nodes) {
  const uint32_t bytes = stride * static_cast<uint32_t>(sizeof(float));
  const uint32_t run = bytes > kPage ? 1 : kPage / std::gcd(bytes, kPage);  // fills whole pages
  shift_ = static_cast<uint32_t>(__builtin_ctz(run));
  first_rows_ = kFirstBytes / bytes / run * run;
  std::vector<uint32_t> numbers = homes.nodes;
  if (numbers.empty()) {
    numbers.resize(nodes);
    std::iota(numbers.begin(), numbers.end(), 0U);
  }
  const uint32_t first = homes.nodes.empty() ? nodes : homes.first;
  for (uint32_t bucket = 0; bucket < kBuckets; ++bucket) {
    owner_[bucket] = static_cast<uint16_t>(rank_for(bucket, numbers, first));
  }
}

}  // namespace hemiola
