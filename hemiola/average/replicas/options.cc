#include "hemiola/average/replicas/options.h"

namespace hemiola {

void declare(Settings& s, AverageOptions& o) {
  s.add("sync.topology", o.topology,
        "which workers average with each other: ring, torus, exponential, one-peer, random(D), "
        "complete, star, tree, expander(D), file(PATH)")
      .automatic()
      .only("sync.scheme=gossip|pushsum|consensus|backup_workers|groups");
  s.add("sync.outer_rate", o.outer_rate, "learning rate of the outer optimiser")
      .from(0, 10)
      .only("sync.scheme=outer");
  s.add("sync.outer_momentum", o.outer_momentum, "momentum of the outer optimiser")
      .from(0, 0.9999)
      .only("sync.scheme=outer");
  s.add("sync.trade_every", o.group_trade_every,
        "rounds of a group between two exchanges with another group; 0: never")
      .from(0, 1e6)
      .only("sync.scheme=groups");
  s.add("sync.regroup_every", o.group_regroup_every,
        "rounds until workers are regrouped by speed; 0: never")
      .from(0, 1e6)
      .only("sync.scheme=groups");
  s.add("sync.participation", o.correct_participation, {{"plain", false}, {"corrected", true}},
        "corrected: steps of workers that missed rounds weigh more")
      .only("sync.scheme=consensus|backup_workers");
  s.add(
       "train.delay", o.delay, parse_delay,
       "weight of a step computed on old values: fixed, adaptive (1 / delay), drop(R) (0 beyond R)")
      .only("sync.scheme=gossip|pushsum|groups");
}

}  // namespace hemiola
