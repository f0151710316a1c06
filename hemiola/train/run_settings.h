// What the workers need to know of a job and its flags.
#pragma once

#include "hemiola/config/flags.h"
#include "hemiola/core/random.h"
#include "hemiola/train/worker.h"
#include "job/job.h"

namespace hemiola {

inline RunSettings run_settings(const Job& job, const Flags& flags, const LoadedTask& loaded) {
  constexpr uint32_t kMost = 300, kBlind = 10;  // epochs, where nobody named a number
  RunSettings settings;
  settings.open = job.train.epochs == 0 && job.train.evaluate_every > 0 &&
                  (loaded.holds_out() || loaded.solves);
  settings.epochs = job.train.epochs > 0 ? job.train.epochs : settings.open ? kMost : kBlind;
  settings.evaluate_every = job.train.evaluate_every;
  settings.seed = job.seed;
  settings.fixed_blocks = job.sync.strict;
  // Replicas that keep AdaGrad's sums to themselves learn worse from the same blocks each time.
  settings.blocks_stay = !job.sync.averages() || job.sync.average.rule.merges();
  settings.patience = job.cluster.patience;
  settings.cost.stall_chance = flags.stall_chance;
  settings.cost.stall = flags.stall;
  settings.cost.seed = mix(job.seed, 0x57a11);
  settings.cost.throws_at = flags.throwing_step;
  settings.throwing_node = flags.throwing_node;
  return settings;
}

}  // namespace hemiola
