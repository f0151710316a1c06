#include "hemiola/events/communication.h"

#include <fmt/format.h>

#include <algorithm>

namespace hemiola {

std::optional<double> CommunicationDetector::observe(const Waited& waited, Instant now) {
  constexpr Duration kShortestRun = seconds(10);
  const auto continues = [](const auto& earlier, const auto& later) {
    return earlier.first == later.first && earlier.second <= later.second;
  };
  if (!std::ranges::equal(at_start_, waited, continues)) {
    at_start_ = waited;
    start_ = now;
  }
  if (has_reported_ || waited.size() < 2 || now - start_ < kShortestRun) return std::nullopt;
  double share = 1;
  for (const auto& [node, time] : waited) {
    share = std::min(share, (time - at_start_[node]).seconds() / (now - start_).seconds());
  }
  has_reported_ = share > 0.5;
  return has_reported_ ? std::optional(share) : std::nullopt;
}

CommunicationBound advise_on_communication(double share, const SyncMethod& sync_method) {
  // Neither compression nor averaging applies to their rows.
  if (sync_method.has_exact_tables) return {share, "", "try larger micro-batches, or fewer nodes"};
  const std::optional<AverageRule>& average = sync_method.average;
  if (average && average->kind == AverageRule::Kind::diloco) {
    AverageRule longer = *average;
    longer.every *= 4;
    return {share, longer.name(),
            fmt::format("try the scheme {}, which has longer rounds{}", longer.name(),
                        sync_method.has_exact_steps
                            ? ", or a lower sync.warm_start if this is still the warm start"
                            : "")};
  }
  if (average ? !average->merges() : sync_method.has_exact_steps) {
    return {share, "diloco",
            fmt::format(
                "try {}the scheme diloco, which sends far fewer bytes",
                average || sync_method.is_compressed ? "" : "sync.compress=\"quantise(8)\", or ")};
  }
  if (!average && sync_method.bounds_staleness) {
    return {share, "async", "try the scheme async, under which fewer reads wait, or larger steps"};
  }
  return {share, "", "try larger steps, or fewer nodes"};
}

}  // namespace hemiola
