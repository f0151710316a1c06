#include "hemiola/table/sampling/sampler.h"

#include "hemiola/table/sampling/sampler_local.h"
#include "hemiola/table/sampling/sampler_pool.h"

namespace hemiola {

std::unique_ptr<Sampler> make_sampler(const SamplingRule& rule, TableId table,
                                      const Distribution& distribution, uint64_t seed,
                                      SampledRows& rows) {
  if (rule.kind == SamplingRule::Kind::local && !rows.is_local(table)) {
    return std::make_unique<LocalSampler>(table, distribution, seed, rows);
  }
  return std::make_unique<PoolSampler>(rule, table, distribution, seed, rows);
}

}  // namespace hemiola
