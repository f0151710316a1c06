// The averaging schemes as the setting `sync.scheme` names them, with their parameters. Under these
// schemes the workers train their own copies of the model (replicas) and average them.
//
// A scheme determines who averages with whom, when, and who waits for whom. Each is implemented by
// a subclass of Strategy in the folder average/schemes or average/groups.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace hemiola {

struct AverageRule {
  enum class Kind : uint8_t {
    allreduce,  // the exact mean of all workers, after every step
    local,      // the same after every `every` steps; for every = 0 see merges()
    outer,      // like local, but a second (outer) optimiser applies the replicas' mean change
    diloco,     // like outer, but training continues during the averaging, and the
                // averaging does not wait for a slow worker
    groups,     // in a group of `members` workers, those that have finished a step (are *ready*)
                // average once there are `quorum` of them; pairs of groups also exchange
                // their means, without waiting for each other (Yan and Shao 2015)
    gossip,     // each worker averages with a random partner (AD-PSGD, Lian et al. 2018)
    consensus,  // each worker takes the weighted mean with all its neighbours in a graph of the
                // workers (D-PSGD, Lian et al. 2017)
    backup,     // like consensus, but only with the neighbours that have finished their step
                // by a time that schemes/close_rule.h chooses; its name in `sync.scheme` is
                // backup_workers (cb-DyBW, Xiong et al. 2021)
  };

  Kind kind = Kind::allreduce;
  uint32_t every = 1;    // local, outer, diloco, gossip: steps between two averages
  uint32_t members = 4;  // groups: the largest size of a group
  uint32_t quorum = 4;   // groups: how many members must be ready

  // Whether this is the scheme `merge`, under which the workers of a node share one replica, and
  // the nodes periodically combine the changes to their replicas (schemes/merging.h).
  bool merges() const { return kind == Kind::local && every == 0; }

  // Whether each averaging gives all replicas the same values, apart from the training steps that
  // workers have taken since.
  bool keeps_replicas_equal() const {
    return kind == Kind::allreduce || kind == Kind::local || has_outer_optimizer();
  }
  // The outer optimiser has momentum, which must survive a change of the set of nodes.
  bool has_outer_optimizer() const { return kind == Kind::outer || kind == Kind::diloco; }

  std::string name() const;  // "allreduce", "local(8)", "groups(4, 3)", ...
  friend bool operator==(const AverageRule&, const AverageRule&) = default;
};

// Whether the text names an averaging scheme, ignoring its arguments. The other schemes, such as
// bsp and ssp (bulk and stale synchronous parallel), use a parameter server instead.
bool is_averaging_scheme(std::string_view scheme);

// Parses a text such as "local(8)". If it is invalid, throws an Error that says what is wrong and
// lists the valid forms.
AverageRule parse_average(std::string_view text);

}  // namespace hemiola
