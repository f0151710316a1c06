#include "hemiola/table/recovery/snapshot.h"

#include <algorithm>

#include "hemiola/codec/row_packer.h"

namespace hemiola::table {
namespace {

// The header is followed by the changed rows, each after its slot, and then by the rows from
// `first_new` on, each after its key if the table is sparse.
struct SnapshotHead {
  uint64_t version = 0;
  uint32_t partition = 0;
  uint32_t is_whole = 0;
  uint32_t changed = 0;
  uint32_t first_new = 0;
  uint32_t rows = 0;
  uint32_t padding = 0;
};

}  // namespace

uint32_t write_snapshot(NodeTable& table, uint32_t number, std::optional<uint32_t> first_new,
                        std::span<const uint32_t> changed, Writer& writer) {
  const auto guard = table.store->lock_shared();
  const Partition& partition = *table.store->partition(number);
  const RowForm& form = table.format.float_form();
  const uint32_t known_rows = first_new.value_or(0);
  const auto changed_rows =
      std::ranges::count_if(changed, [&](uint32_t slot) { return slot < known_rows; });
  writer.put(SnapshotHead{partition.state.version, number, !first_new.has_value(),
                          static_cast<uint32_t>(changed_rows), known_rows, partition.size()});
  const size_t key_bytes = table.options.spec.sparse() ? sizeof(Key) : 0;
  std::byte* at = writer.skip(changed_rows * (sizeof(uint32_t) + form.bytes()) +
                              (partition.size() - known_rows) * (key_bytes + form.bytes()));
  // No row is copied in the middle of an update.
  const auto lock = table.lock_partition(number);
  Latches& latches = table.row_latches();
  RowPacker packer;
  const auto put_row = [&](uint32_t slot) {
    const LatchGuard latch(latches, partition.row(slot));
    packer.put(form, partition.row(slot), at);
    at += form.bytes();
  };
  for (size_t i = 0, ahead = 0; i < changed.size(); ++i) {
    for (; ahead < std::min(i + kPrefetchDistance, changed.size()); ++ahead)
      prefetch_row(partition.row(changed[ahead]), form.row_length());
    if (changed[i] >= known_rows) continue;
    std::memcpy(at, &changed[i], sizeof(uint32_t));
    at += sizeof(uint32_t);
    put_row(changed[i]);
  }
  for (uint32_t slot = known_rows; slot < partition.size(); ++slot) {
    if (key_bytes > 0) at = table.format.put_key(partition.key(slot), at);
    put_row(slot);
  }
  return partition.size();
}

std::optional<uint32_t> apply_snapshot(NodeTable& table, Reader& reader,
                                       std::shared_ptr<const Watermarks> watermarks) {
  RowStore& store = *table.store;
  const bool sparse = table.options.spec.sparse();
  const size_t row_bytes = table.format.float_form().bytes();
  const auto head = reader.get<SnapshotHead>();
  if (!reader.ok() || head.partition >= store.partitioning().count() ||
      head.first_new > head.rows || store.owned(head.partition) ||
      (!sparse && head.rows != store.partitioning().rows_in(head.partition))) {
    return std::nullopt;
  }
  const size_t changed_bytes = sizeof(uint32_t) + row_bytes,
               new_bytes = (sparse ? sizeof(Key) : 0) + row_bytes;
  const std::byte* at =
      reader.skip(head.changed * changed_bytes + (head.rows - head.first_new) * new_bytes);
  const auto guard = store.lock();
  if (reader.ok() && head.is_whole != 0) store.reset(head.partition);
  Partition* const partition = store.partition(head.partition);
  if (!reader.ok() || partition == nullptr || head.first_new > partition->size())
    return std::nullopt;

  partition->materialise();
  for (uint32_t i = 0, ahead = 0; i < head.changed; ++i, at += changed_bytes) {
    uint32_t slot = 0;
    for (; ahead < std::min<size_t>(i + kPrefetchDistance, head.changed); ++ahead) {
      std::memcpy(&slot, at + (ahead - i) * changed_bytes, sizeof slot);
      if (slot < head.first_new) prefetch_row(partition->row(slot), table.format.length());
    }
    std::memcpy(&slot, at, sizeof slot);
    if (slot >= head.first_new) return std::nullopt;
    std::memcpy(partition->row(slot), at + sizeof slot, row_bytes);
  }
  for (uint32_t slot = head.first_new; slot < head.rows; ++slot, at += new_bytes) {
    const std::byte* const values = at + new_bytes - row_bytes;
    if (slot == partition->size()) {
      partition->append(table.format.get_key(at), values);
    } else {
      std::memcpy(partition->row(slot), values, row_bytes);
    }
  }
  partition->state = {
      .version = head.version, .base_version = head.version, .watermarks = std::move(watermarks)};
  return head.partition;
}

void write_watermarks(const Watermarks& watermarks, Writer& writer) {
  writer.put(static_cast<uint32_t>(watermarks.size()));
  for (const auto& [identity, number] : watermarks) writer.put(identity).put(number);
}

std::shared_ptr<const Watermarks> read_watermarks(Reader& reader) {
  auto watermarks = std::make_shared<Watermarks>();
  for (auto count = reader.get<uint32_t>(); count > 0 && reader.ok(); --count) {
    const auto identity = reader.get<uint64_t>();
    (*watermarks)[identity] = reader.get<uint64_t>();
  }
  return watermarks;
}

}  // namespace hemiola::table
