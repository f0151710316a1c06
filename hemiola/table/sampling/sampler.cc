#include "hemiola/table/sampling/sampler.h"

#include "hemiola/table/sampling/sampler_ahead.h"
#include "hemiola/table/sampling/sampler_local.h"
#include "hemiola/table/sampling/sampler_pool.h"

namespace hemiola {
namespace {

// Draws each key only when it is needed. This suffices if all rows are on this node, because there
// is nothing to prefetch.
class OnDemandSampler final : public Sampler {
 public:
  OnDemandSampler(const Distribution& distribution, uint64_t seed)
      : distribution_(distribution), random_(seed) {}

  void prepare(Announcement&, Clock, Clock) override {}

  void draw(Announcement&, std::span<Key> keys) override {
    for (Key& key : keys) key = distribution_.draw(random_);
  }

 private:
  const Distribution& distribution_;
  Random random_;
};

}  // namespace

std::unique_ptr<Sampler> make_sampler(const SamplingRule& rule, TableId table,
                                      const Distribution& distribution, uint64_t seed,
                                      SampledRows& rows) {
  if (rule.kind == SamplingRule::Kind::pool) {
    return std::make_unique<PoolSampler>(rule, table, distribution, seed, rows);
  }
  if (rows.is_local(table)) return std::make_unique<OnDemandSampler>(distribution, seed);
  if (rule.kind == SamplingRule::Kind::local) {
    return std::make_unique<LocalSampler>(table, distribution, seed, rows);
  }
  return std::make_unique<AheadSampler>(rule, table, distribution, seed, rows);
}

}  // namespace hemiola
