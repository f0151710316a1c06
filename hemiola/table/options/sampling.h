// The rules for drawing random keys from a table. Fetching each drawn row would dominate training,
// so the rules trade fidelity to the distribution for less communication:
//
//   rule          how it draws                                 what it preserves
//   independent   every draw is independent                    conforming: everything
//   pool(U, G)    G draws are fetched ahead and used U         bounded: the marginals; a draw
//                 times, each time in a new order              is used at most U times
//   postponed     announced draws whose rows have not          long-term: all draws are used,
//                 arrived are used last                        but in another order
//   local         only from the rows on this node              none: exact among local rows
//
// The levels of conformity are those of Renz-Wieland et al., "NuPS", SIGMOD 2022.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "hemiola/core/distribution.h"

namespace hemiola {

struct SamplingRule {
  enum class Kind : uint8_t { independent, pool, postponed, local };

  Kind kind = Kind::independent;
  uint32_t reuse = 16;   // U of pool(U, G)
  uint32_t group = 250;  // G of pool(U, G)

  std::string name() const;            // as parse_sampling reads it
  std::string_view preserves() const;  // "conforming", "bounded", "long-term", "none"
};

// Reads "independent", "pool", "pool(U, G)", "postponed", "local"; throws Error.
SamplingRule parse_sampling(std::string_view text);

// The distributions are immutable, and all workers share them.
struct Sampling {
  struct Source {
    std::string name;
    TableId table;
    std::shared_ptr<const Distribution> distribution;
  };

  Sampling() = default;
  // Throws Error if a sampler is invalid.
  Sampling(const std::vector<SamplerSpec>& samplers, SamplingRule rule, uint64_t seed);

  std::vector<Source> sources;
  SamplingRule rule;
  uint64_t seed = 1;
};

}  // namespace hemiola
