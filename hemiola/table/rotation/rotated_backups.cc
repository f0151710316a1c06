#include "hemiola/table/rotation/rotated_backups.h"

#include <algorithm>

#include "hemiola/codec/row_packer.h"

namespace hemiola::table {
namespace {

constexpr size_t kBackupWindowBytes = size_t{8} << 20;
// The time between rounds is TableOptions::sync_interval, plus one more `sync_interval` for each
// kBytesPerSyncInterval that the last round covered.
constexpr size_t kBytesPerSyncInterval = size_t{16} << 20;
// A node that passes a partition on retains its copy until a later version is safe. To bound the
// memory of those copies, the receiver backs up without waiting for a round once this many bytes
// have arrived.
constexpr size_t kMostArrivedBytes = size_t{8} << 20;
// An announcement lets other nodes drop their older copies of a partition instead of backing them
// up. In a job with more nodes than this, only the backups from a partition's owner are worth a
// message to every node.
constexpr uint32_t kMostNodesToAnnounceAll = 32;
// Gives the new owner of a passed-on partition time to back up a later version, which makes this
// node's backup unnecessary.
constexpr Duration kPassedOnBackupDelay = milliseconds(20);

}  // namespace

const float* send_partition(Context& context, const NodeTable& table, NodeId to, Section kind,
                            const PartitionHead& head, const float* values) {
  const RowForm& form = table.format.float_form();
  Writer& writer = context.frames.open(to, kind, table.id, sizeof head + form.bytes());
  std::byte* const at = writer.put(head).skip(form.bytes());
  const LatchGuard guard(*table.latches, values);
  RowPacker().put(form, values, at);
  return reinterpret_cast<const float*>(at);
}

RotatedBackups::RotatedBackups(Context& context, NodeTable& table)
    : context_(context),
      table_(table),
      enabled_(context.tables.copies() > 1 && !context.place.leaves()),
      needed_(table.homes.size()),
      sent_(table.homes.size()) {}

void RotatedBackups::note_change(uint32_t number) {
  if (!enabled_) return;
  needed_[number] = partition(number).version + 1;
  has_unsent_changes_ = true;
}

void RotatedBackups::note_arrival(uint32_t number) {
  note_change(number);
  if (!enabled_) return;
  arrived_.insert(number);
  if (arrived_.size() * table_.format.float_form().bytes() <= kMostArrivedBytes) return;
  for (const uint32_t arrived : std::exchange(arrived_, {})) {
    if (partition(arrived).owned) queue_.insert(arrived);
  }
}

bool RotatedBackups::needs_sending(uint32_t number) const {
  return needed_[number] > std::max(sent_[number], partition(number).safe_version);
}

bool RotatedBackups::is_quiet(uint32_t number) const {
  return !partition(number).owned && context_.place.nodes > kMostNodesToAnnounceAll;
}

void RotatedBackups::begin_round(uint64_t number) {
  if (deferred_.empty()) deferred_until_ = context_.now + kPassedOnBackupDelay;
  Round& round = rounds_.emplace_back(Round{number, {}});
  for (uint32_t changed = 0; changed < needed_.size(); ++changed) {
    if (needed_[changed] <= partition(changed).safe_version) continue;
    round.versions.emplace_back(changed, needed_[changed]);
    (partition(changed).owned ? queue_ : deferred_).insert(changed);
  }
  bytes_of_last_round_ = round.versions.size() * table_.format.float_form().bytes();
  has_unsent_changes_ = false;
  arrived_.clear();
}

Duration RotatedBackups::time_between_rounds() const {
  return Duration{table_.options.sync_interval.ns *
                  static_cast<int64_t>(1 + bytes_of_last_round_ / kBytesPerSyncInterval)};
}

void RotatedBackups::poll() {
  if (context_.now >= deferred_until_) queue_.merge(std::exchange(deferred_, {}));
  if (!deferred_.empty()) context_.wake_at(deferred_until_);
  const NodeId backup = context_.tables.backup_node();
  while (!queue_.empty() && context_.frames.unacknowledged_bytes(backup) < kBackupWindowBytes) {
    const uint32_t number = queue_.extract(queue_.begin()).value();
    if (!needs_sending(number)) continue;
    RotatedPartition& copy = partition(number);
    sent_[number] = copy.owned ? ++copy.version : copy.version;
    if (table_.options.sabotage == Sabotage::backup_skipped) {
      copy.safe_version = copy.version;
      continue;
    }
    send_partition(context_, table_, backup,
                   is_quiet(number) ? Section::partition_quiet_backup : Section::partition_backup,
                   {copy.version, number, kNoWorker},
                   (copy.owned ? copy.working : copy.retained)->data());
  }
  for (; !rounds_.empty(); rounds_.pop_front()) {
    std::erase_if(rounds_.front().versions, [&](const auto& needed) {
      return partition(needed.first).safe_version >= needed.second;
    });
    if (!rounds_.front().versions.empty()) break;
    last_complete_ = rounds_.front().number;
  }
}

void RotatedBackups::on_backup(const ReceivedSection& section, const PartitionHead& head,
                               const float* values) {
  RotatedPartition& copy = partition(head.partition);
  const bool is_newest = head.version > copy.version || !copy.retains;
  if (!copy.owned && is_newest && head.version >= copy.safe_version) {
    if (copy.retained.use_count() != 1)
      copy.retained = std::make_shared<Arena<float>>(table_.format.length());
    vec().copy(copy.retained->data(), values, table_.format.length());
    copy.retains = true;
    copy.version = head.version;
  }
  if (section.kind == Section::partition_quiet_backup) {
    context_.frames.open(section.from, Section::partition_safe, table_.id).put(head);
    return on_safe(head);
  }
  for (NodeId node{0}; node.value < context_.place.nodes; ++node.value) {
    context_.frames.open(node, Section::partition_safe, table_.id).put(head);
  }
}

void RotatedBackups::on_safe(const PartitionHead& head) {
  RotatedPartition& copy = partition(head.partition);
  copy.safe_version = std::max(copy.safe_version, head.version);
  // A leftover entry would make the next round inherit the deadline of this one.
  if (!needs_sending(head.partition)) deferred_.erase(head.partition);
  if (copy.owned || copy.version >= copy.safe_version) return;
  copy.retains = false;
  copy.retained.reset();
}

}  // namespace hemiola::table
