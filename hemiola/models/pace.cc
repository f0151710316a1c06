#include "hemiola/models/pace.h"

#include <algorithm>
#include <cmath>
#include <cstdio>

namespace hemiola {
namespace {

// With fewer examples in a step, a core spends its time on reading weights.
constexpr uint32_t kLeastBatch = 16;

// A worker hears of others between its steps. With fewer steps an epoch it learns from old rows.
constexpr uint64_t kStepsInEpoch = 64;

// The mean has only a part of what each replica learnt, so each must learn more.
bool grows(const Team& team) { return team.averages && !team.outer && team.scales; }

}  // namespace

float first_squares(const Team& team) {
  if (!grows(team) || team.merges) return 1;
  const auto workers = static_cast<float>(team.workers);
  return std::min(1.0F, std::max(1 / workers, workers / 16));
}

Pace pace_of_means(const Team& team, uint32_t batch, bool adaptive) {
  if (!team.averages || !team.scales) return {batch};
  const uint32_t share = std::max(std::min(batch, kLeastBatch), batch / team.workers);
  // More than a batch stands behind each change, so there are fewer changes, which must be larger.
  const auto more = static_cast<float>(uint64_t{share} * team.workers) / static_cast<float>(batch);
  return {share, more <= 1 ? 1 : adaptive ? std::sqrt(more) : more};
}

Pace pace_of_rows(const Team& team, uint32_t batch, bool adagrad, uint64_t examples) {
  if (team.workers == 1 || !team.scales) return {batch};
  const uint64_t few = examples / team.workers / kStepsInEpoch;
  const auto share =
      static_cast<uint32_t>(std::clamp<uint64_t>(few, std::min(batch, kLeastBatch), batch));
  if (!grows(team) || (team.merges && adagrad)) return {share};
  // The sums of AdaGrad are means too, which makes up for the other half.
  const auto workers = static_cast<float>(team.workers);
  return {share, adagrad ? std::sqrt(workers) : workers};
}

std::vector<float> merges_for(std::vector<float> uses, float once) {
  for (float& of_row : uses) of_row = std::sqrt(of_row / once);
  return uses;
}

std::string pace_text(const Team& team, uint32_t set, const Pace& pace) {
  if (pace.batch == set && pace.rate == 1) return "";
  char times[64] = "";
  if (pace.rate != 1) {
    std::snprintf(times, sizeof times, " at %.3g times the rate", static_cast<double>(pace.rate));
  }
  return "each of " + std::to_string(team.workers) + " workers takes steps of " +
         std::to_string(pace.batch) + " examples" + times;
}

}  // namespace hemiola
