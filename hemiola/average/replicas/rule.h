// The averaging schemes as `sync.scheme` names them, with their parameters.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace hemiola {

struct AverageRule {
  enum class Kind : uint8_t {
    allreduce,  // the exact mean of all workers, after every step
    local,      // the same after every `every` steps; for every = 0 see merges()
    outer,      // like local, but an outer optimiser applies the mean change
    diloco,     // like outer, but overlaps with training and does not wait for slow workers
    groups,     // a group averages when `quorum` members are ready (Yan and Shao 2015)
    gossip,     // each worker averages with a random partner (AD-PSGD, Lian et al. 2018)
    consensus,  // the weighted mean with all neighbours (D-PSGD, Lian et al. 2017)
    backup,     // backup_workers: consensus with the ready neighbours (Xiong et al. 2021)
  };

  Kind kind = Kind::allreduce;
  uint32_t every = 1;    // local, outer, diloco, gossip: steps between two averages
  uint32_t members = 4;  // groups: the largest size of a group
  uint32_t quorum = 4;   // groups: how many members must be ready

  // Whether this is the scheme `merge` (schemes/merging.h).
  bool merges() const { return kind == Kind::local && every == 0; }

  // Whether each round makes all replicas equal, apart from the steps taken since.
  bool keeps_replicas_equal() const {
    return kind == Kind::allreduce || kind == Kind::local || has_outer_optimizer();
  }
  bool has_outer_optimizer() const { return kind == Kind::outer || kind == Kind::diloco; }

  std::string name() const;  // "allreduce", "local(8)", "groups(4, 3)", ...
  friend bool operator==(const AverageRule&, const AverageRule&) = default;
};

// Ignores the scheme's arguments.
bool is_averaging_scheme(std::string_view scheme);

// Parses a text such as "local(8)". Throws an Error that lists the valid forms.
AverageRule parse_average(std::string_view text);

}  // namespace hemiola
