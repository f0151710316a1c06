#include "hemiola/average/schemes/mean_at_start.h"

#include <algorithm>
#include <cmath>

#include "hemiola/core/finite.h"
#include "hemiola/unstable/kernels/vec.h"

namespace hemiola {
namespace {

Place including_leaving_nodes(const Place& place) {
  return {place.self, place.participants(), place.workers_per_node};
}

}  // namespace

MeanAtStart::MeanAtStart(ReplicaSet& replicas)
    : replicas_(replicas),
      keeps_replicas_equal_(replicas.options().rule.keeps_replicas_equal()),
      sum_(shifts_replicas()     ? 2 * values() + 1
           : averages_momentum() ? 2 * values()
                                 : values()),
      reduction_(including_leaving_nodes(replicas.place()), kLaneOfMeanAtStart, sum_.size(),
                 nullptr, 0, replicas.options().chunking.values, replicas.machine_ids()) {}

bool MeanAtStart::shifts_replicas() const {
  return !keeps_replicas_equal_ && replicas_.place().leaving > 0;
}

template <class F>
void MeanAtStart::each_replica(F&& f) {
  const Place& place = replicas_.place();
  for (uint32_t w = 0; w < place.workers_per_node; ++w) {
    f(replicas_.of(WorkerId{place.first_worker().value + w}));
  }
}

bool MeanAtStart::begin(Outbox& out) {
  const bool stays = shifts_replicas() && !replicas_.place().leaves();
  std::fill(sum_.begin(), sum_.end(), 0.0f);
  double weight = 0;
  if (!replicas_.lacks_model()) {
    each_replica([&](Replica& replica) {
      vec().add(sum_.data(), replica.values().data(), values());
      if (averages_momentum() && !replicas_.momentum().empty()) {
        vec().add(&sum_[values()], replicas_.momentum().data(), values());
      }
      if (stays) vec().add(&sum_[values()], replica.values().data(), values());
      if (stays) sum_.back() += 1;
      weight += 1;
    });
  }
  require_finite(sum_);
  return reduction_.begin(sum_, weight, out);
}

void MeanAtStart::apply_to_replicas() {
  const bool takes_mean = keeps_replicas_equal_ || replicas_.lacks_model();
  replicas_.on_model_received();
  if (averages_momentum()) replicas_.set_momentum(std::span(sum_).subspan(values()));
  if (!takes_mean && !shifts_replicas()) return;
  const double remaining_replicas =
      shifts_replicas() ? std::round(sum_.back() * reduction_.weight()) : 0;
  const auto scale =
      static_cast<float>(remaining_replicas > 0 ? reduction_.weight() / remaining_replicas : 0);
  each_replica([&](Replica& replica) {
    const std::span<float> own = replica.values();
    for (size_t i = 0; i < own.size(); ++i) {
      own[i] = takes_mean ? sum_[i] : own[i] + (sum_[i] - scale * sum_[values() + i]);
    }
    replica.update_rows();
  });
}

}  // namespace hemiola
