#include "hemiola/storage/checkpoint_rows.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "hemiola/cluster/progress_log.h"
#include "hemiola/core/check.h"

namespace hemiola {
namespace {

// True if `newer` descends from `old`. Then both agree, to the last bit of the times, on everything
// that both still remember: the totals of passes, the records of loops and the finished epochs.
bool is_before(const Manifest& old, const Manifest& newer) {
  const ProgressLog& a = *old.progress_log;
  const ProgressLog& b = *newer.progress_log;
  if (old.sequence > newer.sequence || a.pass() > b.pass()) return false;
  if (a.pass() == b.pass() && a.last_pass_ended() != b.last_pass_ended()) return false;
  for (const auto& [pass, x] : a.totals()) {
    const PassTotals* y = b.totals(pass);
    if (y && (x.blocks != y->blocks || x.reduced != y->reduced || x.ended != y->ended))
      return false;
  }
  for (const auto& [loop, point] : a.restart_points()) {
    const auto later = b.restart_points().find(loop);
    if (later == b.restart_points().end()) return false;
    if (!later->second.records.starts_with(point.records)) return false;
  }
  for (size_t i = 0; i < old.epochs.size() && i < newer.epochs.size(); ++i) {
    const EpochRecord& x = old.epochs[i];
    const EpochRecord& y = newer.epochs[i];
    if (x.epoch == y.epoch && x.elapsed != y.elapsed) return false;
  }
  return true;
}

}  // namespace

CheckpointRows::CheckpointRows(std::string folder, std::vector<uint32_t> begun, std::string resumed,
                               JobData now, Log log)
    : folder_(std::move(folder)),
      begun_(std::move(begun)),
      resumed_(std::move(resumed)),
      now_(std::move(now)),
      log_(std::move(log)) {}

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

std::string CheckpointRows::open(uint32_t number) {
  reader_.reset();
  std::optional<Manifest> newest;
  if (number > 0) {
    auto places = checkpoints_in(folder_);
    std::erase_if(places, [&](const CheckpointPlace& p) { return p.sequence > number; });
    for (auto place = places.rbegin(); place != places.rend() && !reader_; ++place) {
      if (!try_open(place->path, newest ? &*newest : nullptr) && place->sequence == number) {
        try {
          newest = read_manifest(place->path);
        } catch (const Error&) {
          break;  // it is then unknown which of the others belong to this run
        }
      }
    }
  }
  if (!reader_ && !resumed_.empty()) try_open(resumed_, nullptr);
  if (!reader_) return {};
  return fmt::format("the checkpoint of epoch {} ({})", reader_->manifest().epoch(),
                     reader_->path());
}

bool CheckpointRows::try_open(const std::string& path, const Manifest* newer) {
  try {
    GoodCheckpoint good{path, read_manifest(path)};
    if (newer && !is_before(good.manifest, *newer)) return false;
    if (good.manifest.bytes() <= kVerifiedBytes) verify(path, good.manifest);
    reader_.emplace(std::move(good), now_);
    return true;
  } catch (const Error& error) {
    log_(Level::warning, std::string("a checkpoint is not used: ") + error.what());
    return false;
  }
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
