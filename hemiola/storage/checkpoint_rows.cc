#include "hemiola/storage/checkpoint_rows.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "hemiola/cluster/work/progress_log.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

constexpr uint64_t kBytesPerTurn = uint64_t{16} << 20;

// If training went through `old` on its way to `newer`, they agree exactly, even in their
// timestamps, on everything that both still record.
bool is_ancestor_of(const Manifest& old, const Manifest& newer) {
  const ProgressLog& a = *old.progress_log;
  const ProgressLog& b = *newer.progress_log;
  if (old.sequence > newer.sequence || a.pass() > b.pass()) return false;
  if (a.pass() == b.pass() && a.last_pass_ended() != b.last_pass_ended()) return false;
  for (size_t i = 0; i < old.epochs.size() && i < newer.epochs.size(); ++i) {
    const EpochRecord& x = old.epochs[i];
    const EpochRecord& y = newer.epochs[i];
    if (x.epoch == y.epoch && x.elapsed != y.elapsed) return false;
  }
  return true;
}

}  // namespace

CheckpointRows::CheckpointRows(std::string folder, std::vector<uint32_t> begun, std::string resumed,
                               JobData now, Log log, bool accepts_outdated)
    : folder_(std::move(folder)),
      begun_(std::move(begun)),
      resumed_(std::move(resumed)),
      now_(std::move(now)),
      log_(std::move(log)),
      accepts_outdated_(accepts_outdated) {}

uint32_t CheckpointRows::newest() {
  for (auto number = begun_.rbegin(); number != begun_.rend(); ++number) {
    try {
      (void)read_manifest(folder_ + "/" + checkpoint_name(*number));
      return *number;
    } catch (const Error&) {
      // It is unfinished or damaged: use an older one.
    }
  }
  return 0;
}

std::vector<std::string> CheckpointRows::candidates(uint32_t number) const {
  std::vector<std::string> paths;
  if (number > 0 && !accepts_outdated_ && !has_manifest(folder_ + "/" + checkpoint_name(number))) {
    return paths;
  }
  if (!resumed_.empty()) paths.push_back(resumed_);
  if (number == 0) return paths;
  const auto places = checkpoints_in(folder_);
  const auto chosen = std::ranges::find(places, number, &CheckpointPlace::sequence);
  std::optional<Manifest> newest;
  try {
    if (chosen != places.end()) newest = read_manifest(chosen->path);
  } catch (const Error& error) {
    warn_of(error);
    return paths;  // without this manifest, it is unknown which others belong to this run
  }
  for (const CheckpointPlace& place : places) {
    try {
      if (place.sequence <= number &&
          (!newest || is_ancestor_of(read_manifest(place.path), *newest)))
        paths.push_back(place.path);
    } catch (const Error& error) {
      warn_of(error);
    }
  }
  return paths;
}

bool CheckpointRows::prepare(uint32_t number) {
  if (!candidates_) candidates_ = candidates(number);
  while (!reader_ && !candidates_->empty()) {
    try {
      const std::string& path = candidates_->back();
      if (!verifier_) verifier_.emplace(path, read_manifest(path));
      if (!verifier_->proceed(kBytesPerTurn)) return false;
      reader_.emplace(GoodCheckpoint{path, read_manifest(path)}, now_);
    } catch (const Error& error) {
      warn_of(error);
      candidates_->pop_back();
    }
    verifier_.reset();
  }
  return true;
}

std::string CheckpointRows::open(uint32_t number) {
  while (!prepare(number)) {
  }
  candidates_.reset();
  if (!reader_) return {};
  return fmt::format("the checkpoint of epoch {} ({})", reader_->manifest().epoch(),
                     reader_->path());
}

void CheckpointRows::warn_of(const Error& error) const {
  log_(Level::warning, std::string("skipping a checkpoint: ") + error.what());
}

bool CheckpointRows::fill(TableId table, Key key, std::span<float> row) {
  HEMIOLA_CHECK(reader_);
  reader_->row(table, key, row);
  return true;
}

void CheckpointRows::each_in_partition(TableId table, uint32_t partition, const Visit& visit) {
  HEMIOLA_CHECK(reader_);
  reader_->each_in_partition(table, partition, visit);
}

}  // namespace hemiola
