#include "hemiola/events/straggler_detector.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <vector>

#include "hemiola/cluster/log_text.h"

namespace hemiola {

std::optional<std::string> StragglerDetector::observe(const Waited& waited, Instant now) {
  constexpr Duration kShortWindow = seconds(2), kLongWindow = seconds(10);
  const auto follows = [](const auto& earlier, const auto& later) {
    return earlier.first == later.first && earlier.second <= later.second;
  };
  if (!samples_.empty() && !std::ranges::equal(samples_.back().waited, waited, follows))
    samples_.clear();
  if (waited.size() < 2) return std::nullopt;
  samples_.push_back({now, waited});
  while (samples_.size() > 1 && now - samples_[1].at >= kLongWindow) samples_.pop_front();
  const auto severe = find_straggler(kShortWindow, 0.6);
  return severe ? severe : find_straggler(kLongWindow, 0.25);
}

std::optional<std::string> StragglerDetector::find_straggler(Duration span, double tolerated) {
  const Sample& last = samples_.back();
  const auto first = std::find_if(samples_.rbegin(), samples_.rend(),
                                  [&](const Sample& s) { return last.at - s.at >= span; });
  if (first == samples_.rend()) return std::nullopt;
  span = last.at - first->at;
  const auto share = [&](NodeId n) {
    return std::min(1.0, (last.waited.at(n) - first->waited.at(n)).seconds() / span.seconds());
  };
  NodeId slow = last.waited.begin()->first;
  for (const auto& [node, time] : last.waited) {
    if (share(node) < share(slow)) slow = node;
  }
  std::vector<NodeId> waiting;
  double sum = 0;
  for (const auto& [node, time] : last.waited) {
    if (share(node) - share(slow) < tolerated / 2) continue;
    waiting.push_back(node);
    sum += share(node) - share(slow);
  }
  const double mean = waiting.empty() ? 0 : sum / static_cast<double>(waiting.size());
  if (2 * waiting.size() < last.waited.size() || mean < tolerated) return std::nullopt;
  if (last_reported_.contains(slow) && last.at - last_reported_[slow] < seconds(60))
    return std::nullopt;
  last_reported_[slow] = last.at;
  return fmt::format("{} is slowing the job down: {} waited {} % of the last {} s for it",
                     name_of(slow), names_of(waiting), std::lround(100 * mean),
                     std::lround(span.seconds()));
}

}  // namespace hemiola
