#include "hemiola/table/recovery/replicator.h"

#include <algorithm>

#include "hemiola/table/recovery/snapshot.h"

namespace hemiola::table {
namespace {

constexpr size_t kSweepWindowBytes = size_t{8} << 20;
constexpr uint64_t kSweepsInFlight = 2;
// In units of TableOptions::sync_interval. Sweeps that nobody waits for aim at sending
// `large_bytes` in the first time, which by default is 6.5 MB/s for all tables together. The second
// bounds the work that a failure repeats.
constexpr size_t kIntervalsPerLargeTable = 256;
constexpr size_t kMostIntervalsBetweenSweeps = 50;
// Delaying a smaller sweep would save little, and only lengthen the senders' logs.
constexpr size_t kLeastBytesPerInterval = 2048;

// Repairs get a smaller window, so that they never keep a sweep from being sent. The window is at
// most a quarter of `large_bytes`, so repairing a large table takes several round trips, even in
// tests that lower that threshold.
size_t repair_window_bytes(const TableOptions& options) {
  return std::clamp<size_t>(options.large_bytes / 4, 1, kSweepWindowBytes / 2);
}

}  // namespace

Replicator::Replicator(Context& context, NodeTable& table, const std::vector<uint64_t>& applied)
    : context_(context), table_(table), applied_(applied), copies_(table.homes.size()) {}

void Replicator::set_copies(std::vector<OtherCopies> copies, bool repairs_may_pause) {
  copies_ = std::move(copies);
  repairs_may_pause_ = repairs_may_pause;
  Batch early_drops;
  for (uint32_t number = 0; number < copies_.size(); ++number) {
    Partition* const partition = table_.store->owned(number);
    if (partition == nullptr) continue;
    const OtherCopies& others = copies_[number];
    if (!partition->state.changed.empty()) changed_partitions_.push_back(number);
    if (table_.options.sabotage == Sabotage::dropped_too_soon) collect_drops(number, early_drops);
    stale_copies_ += others.stale.size();
    if (!others.stale.empty()) {
      repairs_.push_front(number);  // no push is safe while a stale copy exists
    } else if (!std::ranges::is_permutation(others.followers, wanted_followers(number))) {
      repairs_.push_back(number);
    }
  }
}

std::vector<NodeId> Replicator::wanted_followers(uint32_t partition) const {
  std::vector<NodeId> wanted;
  const NodeId self = context_.place.self, home = table_.homes[partition];
  if (context_.tables.copies() > 1) wanted.push_back(context_.tables.backup_node());
  if (home != self && !std::ranges::contains(wanted, home)) wanted.push_back(home);
  return wanted;
}

// Until the whole snapshot arrives, the followers keep the rows as they were. If this node fails
// before that, such a copy takes over. If another node fails, the new base_version makes those
// copies stale, so that no later snapshot relies on their old slots.
void Replicator::note_rewrite(uint32_t number) {
  Partition& partition = *table_.store->owned(number);
  partition.forget_changes();
  partition.state.base_version = ++partition.state.version;
  for (Batch& batch : batches_) {
    std::erase_if(batch.snapshots,
                  [&](const SentSnapshot& sent) { return sent.partition == number; });
  }
  if (copies_[number].followers.empty()) return;
  copies_[number].is_rewritten = true;
  changed_partitions_.push_back(number);
}

uint64_t Replicator::request_sweep(bool urgent) {
  requested_sweep_ = begun_.number + 1;
  if (urgent) urgent_sweep_ = requested_sweep_;
  return requested_sweep_;
}

void Replicator::poll() {
  if (!started_) return;
  retire_batches();
  while (bytes_in_flight_ < kSweepWindowBytes && (sweep_ || may_begin_sweep())) continue_sweep();
  // One batch of repairs is always allowed, because sweeps alone may keep the window full.
  while (!repairs_.empty() &&
         (repairs_in_flight_ == 0 || bytes_in_flight_ < repair_window_bytes(table_.options))) {
    if (context_.tables.pause_copying && stale_copies_ == 0 && repairs_may_pause_) break;
    send_repairs();
  }
  retire_batches();
}

Duration Replicator::time_between_sweeps() const {
  const TableOptions& options = table_.options;
  // Nothing else limits the logs of a strict table.
  if (!requested_pushes_.empty() || options.staleness.strict) return options.sync_interval;
  const size_t per_interval =
      std::max(options.large_bytes / kIntervalsPerLargeTable, kLeastBytesPerInterval);
  const size_t intervals =
      std::clamp<size_t>(swept_bytes_ / per_interval, 1, kMostIntervalsBetweenSweeps);
  return Duration{options.sync_interval.ns * static_cast<int64_t>(intervals)};
}

bool Replicator::may_begin_sweep() {
  if (changed_partitions_.empty())
    return requested_sweep_ > begun_.number || applied_ != begun_.applied;
  if (urgent_sweep_ > begun_.number) return true;
  if (begun_.number >= arrived_.number + kSweepsInFlight) return false;
  const Instant due = swept_at_ + time_between_sweeps();
  if (context_.now < due) context_.wake_at(due);
  return context_.now >= due;
}

void Replicator::continue_sweep() {
  if (!sweep_) {
    sweep_ = begun_ = {begun_.number + 1, applied_};
    left_in_sweep_ = changed_partitions_.size();
    if (left_in_sweep_ > 0) swept_at_ = context_.now, swept_bytes_ = 0;
    std::erase_if(requested_pushes_,
                  [&](const auto& push) { return push.second <= applied_[push.first.value]; });
  }
  if (left_in_sweep_ > 0) {
    Batch& batch = begin_batch();
    for (; left_in_sweep_ > 0 && batch.bytes < kSectionBytes; --left_in_sweep_) {
      const uint32_t partition = changed_partitions_.front();
      changed_partitions_.pop_front();
      if (!table_.store->owned(partition)->state.changed.empty() || copies_[partition].is_rewritten)
        send_snapshot(partition, {}, batch);
    }
    swept_bytes_ += batch.bytes;
    if (left_in_sweep_ > 0) return;
  }
  // Batches retire in order, so the sweep has arrived once the latest batch is acknowledged.
  if (batches_.empty()) {
    arrived_ = *std::exchange(sweep_, std::nullopt);
  } else {
    batches_.back().ends_sweep = std::exchange(sweep_, std::nullopt);
  }
}

// A partition may pass through `repairs_` twice: first to send it to its new followers, and after
// they have acknowledged it, to drop the copies that are no longer wanted.
void Replicator::send_repairs() {
  Batch& batch = begin_batch();
  const size_t max_batch_bytes = std::min(kSectionBytes, repair_window_bytes(table_.options));
  while (!repairs_.empty() && batch.bytes < max_batch_bytes) {
    const uint32_t partition = repairs_.front();
    repairs_.pop_front();
    std::vector<NodeId> missing = wanted_followers(partition);
    std::erase_if(missing, [&](NodeId node) {
      return std::ranges::contains(copies_[partition].followers, node);
    });
    if (missing.empty()) {
      collect_drops(partition, batch);
    } else {
      send_snapshot(partition, missing, batch);
      batch.filled.push_back(partition);
    }
  }
  for (const auto& [node, partitions] : std::exchange(drops_, {})) {
    context_.frames.open(node, Section::drop, table_.id)
        .put(batch.number)
        .put_all(std::span(partitions));
    ++batch.missing_acks;
  }
  batch.repairs = true;
  ++repairs_in_flight_;
}

void Replicator::collect_drops(uint32_t number, Batch& batch) {
  OtherCopies& others = copies_[number];
  const std::vector<NodeId> wanted = wanted_followers(number);
  batch.stale_copies += others.stale.size();
  for (const NodeId node : std::exchange(others.stale, {})) drops_[node].push_back(number);
  std::erase_if(others.followers, [&](NodeId node) {
    if (!std::ranges::contains(wanted, node)) drops_[node].push_back(number);
    return !std::ranges::contains(wanted, node);
  });
  if (!others.followers.empty()) return;
  // Without followers, changes are no longer tracked, so no other copy may count as up to date
  // again.
  Partition& partition = *table_.store->owned(number);
  const auto guard = table_.store->lock_shared();
  partition.forget_changes();
  partition.state.base_version = ++partition.state.version;
}

void Replicator::send_snapshot(uint32_t number, std::span<const NodeId> new_followers,
                               Batch& batch) {
  Partition& partition = *table_.store->owned(number);
  OtherCopies& others = copies_[number];
  SentSnapshot& sent =
      batch.snapshots.emplace_back(number, ++partition.state.version, partition.state.changed);
  {
    const auto guard = table_.store->lock_shared();
    partition.forget_changes();
  }
  const bool is_whole = std::exchange(others.is_rewritten, false) || !new_followers.empty();
  const bool is_skipped = table_.options.sabotage == Sabotage::backup_skipped && !is_whole;
  for (const NodeId node : new_followers) {
    others.followers.push_back(node);
    batch.stale_copies += std::erase(others.stale, node);
  }
  if (others.followers.empty()) return;
  const size_t record_bytes = table_.format.float_form().bytes() + sizeof(Key);
  Writer& first = section_for(others.followers[0], 64 + sent.changed.size() * record_bytes, batch);
  const size_t before = first.size();
  others.known_rows =
      write_snapshot(table_, number, is_whole ? std::nullopt : std::optional(others.known_rows),
                     is_skipped ? std::span<const uint32_t>() : sent.changed, first);
  // All followers must get the same values, even if workers change rows meanwhile.
  const size_t bytes = first.size() - before;
  const std::byte* const snapshot = first.skip(0) - bytes;
  for (const NodeId node : std::span(others.followers).subspan(1))
    std::memcpy(section_for(node, bytes, batch).skip(bytes), snapshot, bytes);
  batch.bytes += bytes * others.followers.size();
  bytes_in_flight_ += bytes * others.followers.size();
}

Writer& Replicator::section_for(NodeId to, size_t snapshot_bytes, Batch& batch) {
  Writer*& section = open_sections_[to];
  if (section == nullptr) {
    // The partitions of a sweep have similar numbers of changes.
    const size_t expected = snapshot_bytes + std::min(snapshot_bytes * left_in_sweep_,
                                                      kSectionBytes + kSectionBytes / 8);
    section = &context_.frames.open(to, Section::backup, table_.id, expected);
    write_watermarks(watermarks(), section->put(batch.number));
    ++batch.missing_acks;
  }
  return *section;
}

Watermarks Replicator::watermarks() const {
  Watermarks by_identity;
  for (size_t node = 0; node < applied_.size(); ++node)
    by_identity[context_.identities[node]] = applied_[node];
  return by_identity;
}

Replicator::Batch& Replicator::begin_batch() {
  open_sections_.clear();
  return batches_.emplace_back(Batch{.number = ++last_batch_});
}

void Replicator::retire_batches() {
  for (; !batches_.empty() && batches_.front().missing_acks == 0; batches_.pop_front()) {
    Batch& batch = batches_.front();
    bytes_in_flight_ -= batch.bytes;
    for (const SentSnapshot& sent : batch.snapshots) {
      CopyState& state = table_.store->owned(sent.partition)->state;
      state.base_version = std::max(state.base_version, sent.version);
    }
    for (const uint32_t partition : batch.filled) repairs_.push_front(partition);
    repairs_in_flight_ -= batch.repairs ? 1 : 0;
    stale_copies_ -= batch.stale_copies;
    if (batch.ends_sweep) arrived_ = std::move(*batch.ends_sweep);
  }
  if (stale_copies_ == 0 && safe_.number != arrived_.number) safe_ = arrived_;
}

bool Replicator::handle(const ReceivedSection& section) {
  Reader reader(section.body);
  const auto number = reader.get<uint64_t>();
  if (section.kind == Section::backup_request) {
    if (begun_.number == 0 || number > begun_.applied[section.from.value])
      requested_pushes_[section.from] = number;
    return reader.finished();
  }
  if (section.kind == Section::backup_ack) {
    const auto batch = std::ranges::find(batches_, number, &Batch::number);
    if (batch == batches_.end() || batch->missing_acks == 0) return false;
    --batch->missing_acks;
    return true;
  }
  if (section.kind == Section::drop) {
    const auto guard = table_.store->lock();
    for (const uint32_t partition : reader.get_all<uint32_t>()) {
      if (partition >= copies_.size() || table_.store->owned(partition)) return false;
      table_.store->drop(partition);
    }
  } else {
    const auto of_owner = read_watermarks(reader);
    while (reader.left() > 0) {
      if (!apply_snapshot(table_, reader, of_owner)) return false;
    }
  }
  context_.frames.open(section.from, Section::backup_ack, table_.id).put(number);
  return reader.finished();
}

void Replicator::end_generation() {
  for (const Batch& batch : batches_) {
    for (const SentSnapshot& sent : batch.snapshots) {
      std::vector<uint32_t>& changed = table_.store->owned(sent.partition)->state.changed;
      changed.insert(changed.end(), sent.changed.begin(), sent.changed.end());
    }
  }
  // Until all pushes have been resent, a partition may contain later ones than `applied_` says.
  std::map<std::shared_ptr<const Watermarks>, std::shared_ptr<const Watermarks>> merged;
  for (uint32_t number = 0; number < copies_.size(); ++number) {
    Partition* const partition = table_.store->owned(number);
    if (partition == nullptr) continue;
    CopyState& state = partition->state;
    auto& updated = merged[state.watermarks];
    if (!updated) {
      Watermarks all = watermarks();
      for (auto& [identity, last] : all) {
        if (state.watermarks && state.watermarks->contains(identity))
          last = std::max(last, state.watermarks->at(identity));
      }
      updated = std::make_shared<const Watermarks>(std::move(all));
    }
    state.watermarks = updated;
    ++state.version;
    if (copies_[number].followers.empty()) state.base_version = state.version;
  }
}

}  // namespace hemiola::table
