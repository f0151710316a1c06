#include "hemiola/runtime/worker/state_comparison.h"

#include <fmt/format.h>

#include <algorithm>

#include "hemiola/runtime/worker/as_numbers.h"
#include "hemiola/unstable/core/hash.h"

namespace hemiola::runtime {
namespace {

// The sum of the squares of such hashes is exact in a double, for up to 8,192 workers.
constexpr uint32_t kLargestHash = 1 << 20;

std::string object_of(const Fingerprint& part) { return part.name.substr(0, part.name.find('[')); }

}  // namespace

bool StateComparison::is_reported(const Fingerprint& part) const {
  return std::ranges::contains(own_.reported, object_of(part));
}

void StateComparison::take_fingerprints(uint64_t steps) {
  if (!fingerprints_of_state) return;
  Fingerprints& all = own_.fingerprints = fingerprints_of_state(steps);
  std::erase_if(all, [this](const Fingerprint& part) { return is_reported(part); });
  hash_ =
      all.empty() ? 0 : 1 + static_cast<uint32_t>(hash_bytes(encode(all).span()) % kLargestHash);
}

void StateComparison::append_to(std::vector<double>& terms) const {
  const double hash = hash_;
  if (fingerprints_of_state) terms.insert(terms.end(), {std::min(hash, 1.0), hash, hash * hash});
}

bool StateComparison::take_whether_hashes_differ(std::vector<double>& sums) const {
  if (!fingerprints_of_state) return false;
  const auto own = sums.end() - 3;
  const bool has_variance = own[0] * own[2] != own[1] * own[1];
  sums.erase(own, sums.end());
  return has_variance;
}

// A worker that has joined learns here what the job has reported before.
void StateComparison::compare(WorkerGeneration& generation) {
  const auto [parts, reported] = from_leader(generation, own_);
  std::vector<double> dissenters(parts.size());
  for (const size_t part : differences(parts, own_.fingerprints)) dissenters[part] = 1;
  dissenters = generation.sum(std::move(dissenters));
  own_ = {.reported = reported};
  hash_ = 0;
  for (size_t part = 0; part < parts.size(); ++part) {
    if (dissenters[part] == 0 || is_reported(parts[part])) continue;
    own_.reported.push_back(object_of(parts[part]));
    generation.warn(fmt::format(
        "the registered state `{}` differs between the nodes, so a failure or a resume may change "
        "it; update it on every node, from values that all nodes share, and not under `if "
        "run.is_writer` or in once()",
        parts[part].name));
  }
}

}  // namespace hemiola::runtime
