#include "hemiola/table/recovery/handover.h"

#include <algorithm>

#include "hemiola/table/recovery/snapshot.h"

namespace hemiola::table {
namespace {

constexpr size_t kHandoverWindowBytes = size_t{8} << 20;
// After this much work the event loop gets a turn, so that heartbeats continue.
constexpr size_t kBytesPerTurn = size_t{16} << 20;

}  // namespace

void Handover::write_inventory(const NodeTable& table, Writer& writer) {
  std::vector<CopyRecord> records;
  for (uint32_t number = 0; number < table.homes.size(); ++number) {
    const Partition* const partition = table.store->partition(number);
    if (partition == nullptr) continue;
    const CopyState& state = partition->state;
    records.push_back(
        {number, partition->size(), state.version, state.base_version, state.is_primary});
  }
  writer.put(table.log.last_number()).put_all(std::span<const CopyRecord>(records));
}

bool Handover::plan(std::span<const Bytes> inventories) {
  std::vector<std::vector<CopyRecord>> copies;
  last_pushes_ = std::make_shared<Watermarks>();
  for (const Bytes& inventory : inventories) {
    Reader reader(inventory);
    (*last_pushes_)[context_.identities[copies.size()]] = reader.get<uint64_t>();
    copies.push_back(reader.get_all<CopyRecord>());
    const auto exists = [&](const CopyRecord& record) {
      return record.partition < table_.homes.size();
    };
    if (!reader.finished() || !std::ranges::all_of(copies.back(), exists)) return false;
  }
  plan_ = plan_ownership(copies, table_.homes, context_.place, table_.options);
  table_.owners.resize(table_.homes.size());
  const NodeId self = context_.place.self;
  const auto guard = table_.store->lock();
  for (uint32_t number = 0; number < table_.owners.size(); ++number) {
    const PartitionPlan& planned = plan_.partitions[number];
    table_.owners[number] = planned.owner;
    if (planned.owner != self || !planned.source || planned.source->node != self)
      table_.store->disown(number);
  }
  return true;
}

bool Handover::proceed(LostRows& lost_rows) {
  const NodeId self = context_.place.self;
  for (size_t bytes = 0; next_ < plan_.partitions.size(); ++next_) {
    if (bytes > kBytesPerTurn) {
      context_.wake_at(context_.now);
      return false;
    }
    const PartitionPlan& planned = plan_.partitions[next_];
    const bool is_source = planned.source && planned.source->node == self;
    if (planned.owner != self) {
      if (is_source && !send(next_)) return false;
      continue;
    }
    if (!planned.source) {
      if (!lost_rows.prepare()) return false;
      reload(next_, lost_rows);
    } else if (planned.lost_its_owner) {
      lost_rows.count(table_.id, {.from_backups = planned.source->record.rows});
    }
    const auto is_up_to_date_here = [&](const PartitionPlan::Copy& copy) {
      return copy.node == self && copy.record.version == planned.source->record.version;
    };
    if (!planned.source || is_source || std::ranges::any_of(planned.current, is_up_to_date_here)) {
      const bool needs_index = table_.store->owned(next_) == nullptr;
      own(next_);
      if (needs_index) bytes += table_.store->partition(next_)->bytes();
    }
  }
  return true;
}

// All current copies get the last changes, because the new owner's snapshots will build on them.
bool Handover::send(uint32_t number) {
  const PartitionPlan& planned = plan_.partitions[number];
  if (context_.frames.unacknowledged_bytes(planned.owner) > kHandoverWindowBytes) return false;
  Partition& partition = *table_.store->partition(number);
  const auto send_to = [&](NodeId node, std::optional<uint32_t> known_rows) {
    if (const auto guard = table_.store->lock(); true) partition.materialise();
    Writer& writer = context_.frames.open(node, Section::handover, table_.id,
                                          known_rows ? 0 : partition.bytes());
    write_watermarks(partition.state.watermarks ? *partition.state.watermarks : Watermarks{},
                     writer);
    const bool omits = table_.options.sabotage == Sabotage::handover_incomplete;
    write_snapshot(table_, number, known_rows,
                   omits ? std::span<const uint32_t>() : partition.state.changed, writer);
  };
  bool owner_has_copy = false;
  for (const PartitionPlan::Copy& copy : planned.current) {
    owner_has_copy |= copy.node == planned.owner;
    if (copy.record.version < partition.state.version) send_to(copy.node, copy.record.rows);
  }
  if (!owner_has_copy) send_to(planned.owner, std::nullopt);
  return true;
}

bool Handover::handle(const ReceivedSection& section) {
  Reader reader(section.body);
  const auto number = apply_snapshot(table_, reader, read_watermarks(reader));
  if (number && table_.owners[*number] == context_.place.self) own(*number);
  return number && reader.finished();
}

void Handover::own(uint32_t number) {
  const auto guard = table_.store->lock();
  table_.store->own(number, context_.place.participants() > 1);
}

// The whole partition is rolled back. It ignores all resent pushes, because the checkpoint may
// already contain some of them.
void Handover::reload(uint32_t number, LostRows& lost_rows) {
  const TableSpec& spec = table_.options.spec;
  RowSource* const source = lost_rows.source();
  const auto guard = table_.store->lock();
  Partition& partition = table_.store->reset(number);
  partition.state.watermarks = last_pushes_;
  const TableId model_table = context_.tables.model_table_of(table_.id);
  const uint64_t loaded =
      source ? load_partition(partition, number, spec, model_table, *source) : 0;
  if (!spec.sparse()) {
    return lost_rows.count(table_.id,
                           {.from_checkpoint = loaded, .initial = partition.size() - loaded});
  }
  // The number of rows in the lost partition is unknown. Hashing makes all partitions about equally
  // large, so it is estimated from the surviving ones.
  const auto surviving =
      std::ranges::count_if(plan_.partitions, [](auto& other) { return other.source.has_value(); });
  const uint64_t rows =
      std::max({loaded, plan_.rows / std::max<uint64_t>(1, surviving), uint64_t{1}});
  lost_rows.count(table_.id,
                  source ? RowsRecovered{.from_checkpoint = rows} : RowsRecovered{.initial = rows});
}

std::vector<OtherCopies> Handover::other_copies() const {
  const NodeId self = context_.place.self;
  std::vector<OtherCopies> all(plan_.partitions.size());
  for (size_t number = 0; number < all.size(); ++number) {
    const PartitionPlan& planned = plan_.partitions[number];
    if (planned.owner != self || !planned.source) continue;
    OtherCopies& others = all[number];
    const bool has_moved = planned.source->node != self;
    others.known_rows = planned.source->record.rows;
    if (has_moved) others.followers.push_back(planned.source->node);
    for (const PartitionPlan::Copy& copy : planned.current) {
      if (copy.node != self) others.followers.push_back(copy.node);
      if (!has_moved) others.known_rows = std::min(others.known_rows, copy.record.rows);
    }
    std::ranges::remove_copy(planned.stale, std::back_inserter(others.stale), self);
  }
  return all;
}

}  // namespace hemiola::table
