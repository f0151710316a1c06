#include "hemiola/runtime/rows/stamps.h"

#include <fmt/format.h>

namespace hemiola::runtime {

void BlockStamps::require_room(const std::string& table, size_t rows) const {
  constexpr uint32_t kLimit = 1 << 22;  // float arithmetic is exact in this range
  if (pushed_in_block_ + rows <= kLimit && *block_ < kLimit) return;
  throw Error(
      fmt::format("`{}` is exact, so the job may have at most {} blocks, and a block may push at "
                  "most that many rows; choose a different block size",
                  table, kLimit));
}

bool BlockStamps::stamp(std::span<float> stamps) {
  const auto number = static_cast<float>(*block_ + 1);
  const auto nth = static_cast<float>(++pushed_in_block_);
  for (size_t i = 0; i < stamps.size(); i += 2) {
    if (stamps[i] == number && stamps[i + 1] >= nth) return false;
  }
  stamps[2 * worker_] = number;
  stamps[2 * worker_ + 1] = nth;
  return true;
}

void collect_stamps(const PartitionView& partition, size_t length, uint64_t first_block,
                    const std::vector<bool>& wanted, std::set<StampedBlock>& found) {
  for (uint32_t row = 0; row < partition.rows; ++row) {
    const std::span<const float> stamps = partition.row(row).subspan(length);
    for (size_t i = 0; i < stamps.size(); i += 2) {
      const double block = stamps[i] - static_cast<double>(first_block + 1);
      if (block < 0 || block >= static_cast<double>(wanted.size())) continue;
      const StampedBlock stamp{static_cast<uint32_t>(i / 2), static_cast<uint32_t>(block)};
      if (wanted[stamp.block]) found.insert(stamp);
    }
  }
}

Repeats assign_repeats(const std::map<uint32_t, std::optional<uint32_t>>& held,
                       const std::set<StampedBlock>& unfinished) {
  Repeats repeats;
  std::set<uint32_t> taken, replacements;
  for (const auto& [worker, block] : held) {
    if (block) taken.insert(*block);
  }
  // A replacement repeats its predecessor's block, or else waits for the worker that has it.
  for (const auto& [worker, block] : unfinished) {
    if (!held.contains(worker) || held.at(worker)) continue;
    replacements.insert(worker);
    if (taken.insert(block).second) repeats.blocks[worker].push_back(block);
  }
  std::vector<uint32_t> working;
  for (const auto& [worker, block] : held) {
    if (!replacements.contains(worker) || repeats.blocks.contains(worker))
      working.push_back(worker);
  }
  repeats.need_pause = working.size() < held.size();
  for (size_t turn = 0; const auto& [worker, block] : unfinished) {
    if (taken.insert(block).second)
      repeats.blocks[working[turn++ % working.size()]].push_back(block);
  }
  return repeats;
}

}  // namespace hemiola::runtime
