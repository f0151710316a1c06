#include "hemiola/table/cache/intents.h"

#include <algorithm>
#include <cmath>

namespace hemiola::table {
namespace {

constexpr double kSmoothing = 0.1;
constexpr int32_t kInitialLead = 16;
constexpr double kMaxTicksPerRoundTrip = 1 << 20;

void smooth(double& mean, double value) {
  mean = mean == 0 ? value : mean + kSmoothing * (value - mean);
}

}  // namespace

// Uses the normal approximation, whose 0.9999 quantile is 3.719, with the first term of the
// correction for skewness.
int32_t poisson_quantile(double mean) {
  constexpr double z = 3.719;
  return static_cast<int32_t>(std::ceil(mean + z * std::sqrt(mean) + (z * z + 2) / 6)) + 1;
}

Intents::Intents(const Place& place, int32_t longest_lead)
    : first_worker_(place.first_worker()),
      longest_lead_(longest_lead),
      workers_(place.workers_per_node) {}

void Intents::add(WorkerId worker, Intent intent) {
  workers_[local(worker)].future[intent.first.value].push_back(std::move(intent));
}

std::vector<Intent> Intents::activate(WorkerId id, Clock clock, Instant now) {
  Worker& worker = workers_[local(id)];
  if (worker.has_ticked && clock > worker.clock) {
    smooth(worker.ns_per_tick,
           static_cast<double>((now - worker.since).ns) / (clock.value - worker.clock.value));
  }
  if (clock > worker.clock || !worker.has_ticked) worker.since = now;
  worker.has_ticked = true;
  worker.clock = clock;
  auto due = take_through(worker.future, int64_t{clock.value} + lead(id));
  std::erase_if(due, [&](const Intent& intent) { return intent.last <= clock; });
  return due;
}

void Intents::keep(WorkerId worker, Intent intent) {
  workers_[local(worker)].active[intent.last.value].push_back(std::move(intent));
}

std::vector<Intent> Intents::expire(WorkerId worker, Clock clock) {
  return take_through(workers_[local(worker)].active, clock.value);
}

std::vector<Intent> Intents::take_through(ByClock& intents, int64_t clock) {
  std::vector<Intent> taken;
  for (; !intents.empty() && intents.begin()->first <= clock; intents.erase(intents.begin())) {
    for (Intent& intent : intents.begin()->second) taken.push_back(std::move(intent));
  }
  return taken;
}

int32_t Intents::lead(WorkerId id) const {
  const Worker& worker = workers_[local(id)];
  if (worker.ns_per_tick == 0 || round_trip_ns_ == 0) return std::min(kInitialLead, longest_lead_);
  const double ticks = std::min(round_trip_ns_ / worker.ns_per_tick, kMaxTicksPerRoundTrip);
  return std::min(poisson_quantile(2 * ticks), longest_lead_);
}

void Intents::record_round_trip(Duration round_trip) {
  smooth(round_trip_ns_, static_cast<double>(round_trip.ns));
}

}  // namespace hemiola::table
