// The rules for drawing random keys from a table (Renz-Wieland et al., "NuPS", SIGMOD 2022):
//
//   independent   Every draw is independent, and its row is fetched.
//   pool(U, G)    G draws are used U times, each time in a new order. Unbiased, but correlated.
//   local         Only rows on this node are drawn. Biased towards rows that many nodes cache.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "hemiola/core/distribution.h"

namespace hemiola {

struct SamplingRule {
  enum class Kind : uint8_t { independent, pool, local };

  Kind kind = Kind::independent;
  uint32_t reuse = 1;    // U of pool(U, G)
  uint32_t group = 250;  // G of pool(U, G)

  std::string name() const;  // as parse_sampling reads it
};

// Reads "independent", "pool", "pool(U, G)", "local"; throws Error.
SamplingRule parse_sampling(std::string_view text);

// The distributions are immutable, and all workers share them.
struct Sampling {
  struct Source {
    std::string name;
    TableId table;
    std::shared_ptr<const Distribution> distribution;
    uint32_t draws_per_example = 1;
  };

  Sampling() = default;
  // Throws Error if a sampler is invalid.
  Sampling(const std::vector<SamplerSpec>& samplers, std::optional<SamplingRule> rule,
           uint64_t seed);

  // `rule`, or else an unbiased default. `is_local`: no row of the table has to be fetched.
  SamplingRule rule_for(const Source& source, bool is_local) const;

  std::vector<Source> sources;
  std::optional<SamplingRule> rule;
  uint64_t seed = 1;
};

}  // namespace hemiola
