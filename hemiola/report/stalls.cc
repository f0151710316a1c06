#include "hemiola/report/stalls.h"

#include <algorithm>
#include <cmath>
#include <vector>

#include "hemiola/cluster/why.h"

namespace hemiola {

std::optional<std::string> Stalls::look(const Waited& waited, Instant now) {
  constexpr Duration kShort = seconds(2), kLong = seconds(10);
  const auto follows = [](const auto& then, const auto& is) {
    return then.first == is.first && then.second <= is.second;
  };
  if (!looks_.empty() && !std::ranges::equal(looks_.back().waited, waited, follows)) looks_.clear();
  if (waited.size() < 2) return std::nullopt;
  looks_.push_back({now, waited});
  while (looks_.size() > 1 && now - looks_[1].at >= kLong) looks_.pop_front();
  const auto grave = judge(kShort, 0.6);
  return grave ? grave : judge(kLong, 0.25);
}

std::optional<std::string> Stalls::judge(Duration span, double bearable) {
  const Look& last = looks_.back();
  const auto first = std::find_if(looks_.rbegin(), looks_.rend(),
                                  [&](const Look& l) { return last.at - l.at >= span; });
  if (first == looks_.rend()) return std::nullopt;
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
    if (share(node) - share(slow) < bearable / 2) continue;
    waiting.push_back(node);
    sum += share(node) - share(slow);
  }
  const double mean = waiting.empty() ? 0 : sum / static_cast<double>(waiting.size());
  if (2 * waiting.size() < last.waited.size() || mean < bearable) return std::nullopt;
  if (named_.contains(slow) && last.at - named_[slow] < seconds(60)) return std::nullopt;
  named_[slow] = last.at;
  return name_of(slow) + " stalls: " + names_of(waiting) + " waited " +
         std::to_string(std::lround(100 * mean)) + " % of the last " +
         std::to_string(std::lround(span.seconds())) + " s for it";
}

}  // namespace hemiola
