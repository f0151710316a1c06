#include "hemiola/cluster/work/reducer.h"

#include <fmt/format.h>

#include <span>
#include <utility>

#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

ReducePart sum_of(std::map<WorkerId, ReducePart> parts) {
  ReducePart sum = std::move(parts.extract(parts.begin()).mapped());
  sum.resent = false;
  for (const auto& [worker, part] : parts) {
    for (size_t i = 0; i < sum.values.size(); ++i) sum.values[i] += part.values[i];
    sum.blocks_withheld = sum.blocks_withheld || part.blocks_withheld;
    sum.workers += part.workers;
    sum.block_reports += part.block_reports;
  }
  return sum;
}

}  // namespace

bool Reducer::covers(const ReducePart& part) const {
  return part.workers > 0 && part.worker >= first_ &&
         uint64_t{part.worker.value - first_.value} + part.workers <= next_round_.size();
}

Reducer::Result Reducer::add(ReducePart part) {
  HEMIOLA_CHECK(covers(part));
  const auto next_rounds =
      std::span(next_round_).subspan(part.worker.value - first_.value, part.workers);
  for (const uint32_t next : next_rounds) {
    if (part.resent && part.round < next) return {};
    if (part.round == next) continue;
    return {std::nullopt, fmt::format("worker {} called reduce {} instead of {}", part.worker.value,
                                      part.round, next)};
  }
  const auto at = open_.try_emplace(part.round).first;
  Round& round = at->second;
  if (!round.parts.empty()) {
    const ReducePart& other = round.parts.begin()->second;
    if (other.values.size() != part.values.size()) {
      return {std::nullopt, fmt::format("reduce {}: worker {} has {} values and worker {} has {}",
                                        part.round, part.worker.value, part.values.size(),
                                        other.worker.value, other.values.size())};
    }
  }
  for (uint32_t& next : next_rounds) ++next;
  round.workers += part.workers;
  const WorkerId worker = part.worker;
  round.parts.emplace(worker, std::move(part));
  if (round.workers < next_round_.size()) return {};
  return {sum_of(std::move(open_.extract(at).mapped().parts)), {}};
}

std::optional<Reducer::Waiting> Reducer::waiting() const {
  if (open_.empty()) return std::nullopt;
  const auto& [number, round] = *open_.begin();
  Waiting waiting{number, {}};
  for (uint32_t i = 0; i < next_round_.size(); ++i) {
    if (next_round_[i] <= number) waiting.missing.push_back(WorkerId{first_.value + i});
  }
  return waiting;
}

}  // namespace hemiola
