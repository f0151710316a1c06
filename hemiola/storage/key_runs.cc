#include "hemiola/storage/key_runs.h"

#include <algorithm>
#include <tuple>

namespace hemiola {

bool KeyRuns::add(uint32_t key, Position position) {
  constexpr size_t kMaxRuns = 1 << 18;
  if (position.row > 0 && key > runs_.back().last) {
    Run& run = runs_.back();
    if (run.first == run.last) run.step = key - run.first;
    if (key - run.last == run.step) {
      run.last = key;
      return true;
    }
  }
  runs_.push_back({.first = key, .last = key, .position = position});
  return runs_.size() <= kMaxRuns;
}

bool KeyRuns::finish(uint32_t rows) {
  for (Run& run : runs_) run.remainder = run.first % run.step;
  std::ranges::sort(runs_, {},
                    [](const Run& run) { return std::tuple(run.step, run.remainder, run.first); });
  for (size_t i = 0; i < runs_.size(); ++i) {
    const Run& run = runs_[i];
    if (run.last >= rows) return false;
    if (i == 0 || runs_[i - 1].step != run.step) {
      groups_.push_back({run.first, run.last, i});
    } else if (runs_[i - 1].remainder == run.remainder && runs_[i - 1].last >= run.first) {
      return false;
    }
    Group& group = groups_.back();
    group = {std::min(group.first, run.first), std::max(group.last, run.last), group.begin, i + 1};
  }
  std::ranges::sort(groups_, {}, &Group::first);
  const auto overlap = [](const Group& a, const Group& b) { return a.last >= b.first; };
  return std::ranges::adjacent_find(groups_, overlap) == groups_.end();
}

KeyRuns::Position KeyRuns::find(uint32_t key) const {
  const Group& group = *std::ranges::lower_bound(groups_, key, {}, &Group::last);
  const uint32_t step = runs_[group.begin].step;
  const Run& run = *std::ranges::lower_bound(
      runs_.data() + group.begin, runs_.data() + group.end, std::pair(key % step, key), {},
      [](const Run& candidate) { return std::pair(candidate.remainder, candidate.last); });
  return {run.position.shard, run.position.row + (key - run.first) / step};
}

}  // namespace hemiola
