#include "hemiola/steps/machine_sum.h"

#include <algorithm>
#include <ranges>
#include <utility>

namespace hemiola::steps {
namespace {

Chunk extent_of(std::span<const Chunk> chunks) {
  return {chunks.front().first, chunks.back().first + chunks.back().count - chunks.front().first};
}

}  // namespace

std::span<const Chunk> SumPlan::chunks_in(size_t range) const {
  const auto rest = std::span(chunks).subspan(range * chunks_per_range);
  return rest.first(std::min(chunks_per_range, rest.size()));
}

void MachineSum::on_message(const Envelope& message) {
  require_well_formed(machines_.neighbours().contains(message.from));
  Progress& progress = progress_[message.from];
  require_well_formed(!progress.has_result);
  if (message.kind == Kind::sums_ready) progress.sums = decode<SumsReady>(message.body);
  if (message.kind == Kind::range_ready) ++progress.published;
  if (message.kind == Kind::ranges_taken) progress.has_result = true;
}

void MachineSum::begin(const SumPlan& plan, const StepOutcome& outcome, OwnSum own) {
  plan_ = &plan;
  outcome_ = &outcome;
  own_ = std::move(own);
  for (const NodeId node : machines_.nodes_of(machines_.own())) progress_[node];
}

bool MachineSum::poll(Outbox& out) {
  if (!has_begun_downloads_) {
    // A copy cannot be cancelled, and one of an earlier generation would write what is stale.
    if (waits_for_device() && sabotage_ != Sabotage::overlaps_copies) return false;
    begin_downloads();
  }
  const bool has_announced = announce_sums(out), has_taken = take_range();
  if (has_result() && !std::exchange(progress_[self_].has_result, true))
    send_to_neighbours(Kind::ranges_taken, {}, out);
  return has_announced || has_taken;
}

void MachineSum::begin_downloads() {
  has_begun_downloads_ = true;
  downloads_after_.resize(plan_->ranges());
  if (!own_.contributes) return;
  if (outcome_->totals.place == ResultPlace::device_sums) {
    if (accumulator_.is_compressed()) own_.device->download_magnitudes(accumulator_.magnitudes());
    return;
  }
  if (sabotage_ != Sabotage::keeps_stale_sums) accumulator_.zero_missing_sums(*outcome_);
  if (!own_.device) return;
  size_t requested = 0;
  for (size_t range = 0; range < plan_->ranges(); ++range) {
    for (const Chunk part :
         accumulator_.own_sums_in(extent_of(plan_->chunks_in(range)), *outcome_)) {
      own_.device->download(part.first, accumulator_.sums(part));
      ++requested;
    }
    downloads_after_[range] = requested;
  }
  for (size_t& count : downloads_after_) count = requested - count;
}

bool MachineSum::announce_sums(Outbox& out) {
  std::optional<SumsReady>& announced = progress_[self_].sums;
  const bool waits = own_.contributes && own_.device && sabotage_ != Sabotage::sums_before_download;
  const size_t pending = waits ? own_.device->pending_downloads() : 0;
  const auto end = std::ranges::partition_point(downloads_after_,
                                                [&](size_t after) { return after >= pending; });
  const auto ranges = static_cast<uint32_t>(end - downloads_after_.begin());
  if (announced && announced->ranges == ranges) return false;
  announced = {own_.contributes, ranges};
  send_to_neighbours(Kind::sums_ready, encode(*announced), out);
  return true;
}

std::optional<std::vector<Bytes>> MachineSum::terms(size_t chunk) const {
  std::vector<Bytes> terms;
  for (const auto& [node, progress] : progress_) {
    const bool is_ready = progress.sums && progress.sums->ranges > plan_->range_of(chunk);
    if (!is_ready && (node == self_ || sabotage_ != Sabotage::ignores_late_neighbours))
      return std::nullopt;
    if (progress.sums && progress.sums->contributes)
      terms.push_back(accumulator_.sums_in(segment_of(node), plan_->chunks[chunk]));
  }
  return terms;
}

void MachineSum::publish(size_t chunk, Outbox& out) {
  const bool ends_range =
      sabotage_ == Sabotage::offers_range_early
          ? chunk % plan_->chunks_per_range == 0
          : chunk + 1 == plan_->chunks.size() || (chunk + 1) % plan_->chunks_per_range == 0;
  if (!ends_range) return;
  ++progress_[self_].published;
  send_to_neighbours(Kind::range_ready, {}, out);
}

bool MachineSum::take_range() {
  const std::vector<NodeId>& nodes = machines_.nodes_of(machines_.own());
  bool has_taken = false;
  for (size_t turn = 0; turn < nodes.size(); ++turn) {
    Progress& progress = progress_[nodes[turn]];
    if (progress.taken == progress.published) continue;
    const size_t range = progress.taken++ * nodes.size() + turn;
    require_well_formed(range < plan_->ranges());
    take(range, nodes[turn]);
    ++ranges_taken_;
    has_taken = true;
  }
  return has_taken;
}

void MachineSum::take(size_t range, NodeId delegate) {
  const std::span<const Chunk> chunks = plan_->chunks_in(range);
  const Chunk extent = extent_of(chunks);
  const MappedSegment segment = segment_of(delegate);
  if (delegate != self_) accumulator_.copy_magnitudes(segment, extent);
  if (outcome_->totals.place == ResultPlace::device_results) {
    for (const Chunk part : accumulator_.results_in(extent, *outcome_))
      own_.device->upload(part.first, part.count, accumulator_.results_of(segment));
  } else if (delegate != self_) {
    parallel_for_(chunks.size(), extent.count * sizeof(float), [&](size_t i, size_t) {
      accumulator_.copy_result(segment, chunks[i]);
      accumulator_.keep_result(chunks[i]);
    });
  }
}

bool MachineSum::waits_for_device() const {
  return own_.device && own_.device->pending_downloads() + own_.device->pending_uploads() > 0;
}

// The last announcement of its sums must not arrive after a neighbour has finished.
bool MachineSum::has_result() const {
  if (ranges_taken_ < plan_->ranges() || progress_.at(self_).sums->ranges < plan_->ranges())
    return false;
  return !waits_for_device() || sabotage_ == Sabotage::finishes_before_copies;
}

bool MachineSum::is_finished() const {
  if (!plan_ || !progress_.at(self_).has_result) return false;
  return std::ranges::all_of(std::views::values(progress_), &Progress::has_result) ||
         sabotage_ == Sabotage::finishes_before_readers;
}

MappedSegment MachineSum::segment_of(NodeId node) const {
  return node == self_ ? accumulator_.segment() : machines_.neighbours().at(node);
}

void MachineSum::send_to_neighbours(Kind kind, const Bytes& body, Outbox& out) const {
  for (const auto& [node, segment] : machines_.neighbours()) out.send(node, kind, body);
}

}  // namespace hemiola::steps
