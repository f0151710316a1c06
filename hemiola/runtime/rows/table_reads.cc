#include "hemiola/runtime/rows/table_reads.h"

#include <fmt/format.h>

#include <algorithm>

#include "hemiola/unstable/kernels/vec.h"

namespace hemiola::runtime {
namespace {

constexpr size_t kRecentCopies = 16;
constexpr size_t kFloatsPerCacheLine = 16;
constexpr uint32_t kMaxPrefetchSteps = (1U << 30) - 1;  // clocks have 31 bits

}  // namespace

void TableReads::push_edit(WorkerGeneration& generation, TableId table,
                           const std::shared_ptr<Copies>& copies) {
  if (copies->base) access_.add(generation, table, copies->keys, copies->values, copies->base);
  if (copies.use_count() == 1) copies->base = nullptr;
}

void TableReads::push_edits(WorkerGeneration& generation) {
  for (TableId table{0}; table.value < copies_.size(); ++table.value) {
    auto& all = copies_[table.value];
    for (const auto& copies : all) push_edit(generation, table, copies);
    if (all.size() > kRecentCopies) std::erase_if(all, [](auto& c) { return c.use_count() == 1; });
  }
}

// Returns a buffer that the program no longer uses. Edits that the program has just released are
// pushed first, so that its next read includes them.
std::shared_ptr<TableReads::Copies> TableReads::unused_buffer(WorkerGeneration& generation,
                                                              TableId table) {
  copies_.resize(declared_.tables().size());
  auto& all = copies_[table.value];
  std::shared_ptr<Copies> found;
  for (const auto& copies : std::span(all).last(std::min(all.size(), kRecentCopies))) {
    if (copies.use_count() > 1) continue;
    push_edit(generation, table, copies);
    if (!found) found = copies;
  }
  return found ? found : all.emplace_back(std::make_shared<Copies>());
}

table::KeyBatch& TableReads::make_room(WorkerGeneration& generation, TableId table,
                                       std::span<const Key> keys, bool with_base, Copies& copies) {
  Client* const client = access_.client_of(generation);
  table::KeyBatch& batch = client ? client->batch_of(table, keys) : access_.batch_of(keys);
  copies.places = batch.places;
  const size_t floats = batch.keys.size() * declared_.table(table).length;
  auto& memory = copies.memory;
  memory.resize(std::max(memory.size(), (with_base ? 2 : 1) * floats + kFloatsPerCacheLine));
  const size_t padding =
      -reinterpret_cast<uintptr_t>(memory.data()) / sizeof(float) % kFloatsPerCacheLine;
  copies.values = {&memory[padding], floats};
  return batch;
}

template <class Float>
RowsOf<Float> TableReads::view_of(TableId table, std::shared_ptr<Copies> copies) const {
  RowsOf<Float> view;
  view.values_ = copies->values.data();
  view.places_ = copies->places.data();
  view.length_ = view.stride_ = declared_.table(table).length;
  view.size_ = copies->places.size();
  view.memory_ = std::move(copies);
  return view;
}

std::vector<Pulled> TableReads::pull(std::span<const TablePart> parts, table::ReadKind kind) {
  check_parts(declared_, parts);
  std::vector<Pulled> pulled;
  slot_.until_done([&](WorkerGeneration& generation) {
    Client* const client = access_.client_of(generation);
    std::vector<steps::ReadRows::Part> exact_reads;
    reads_.clear();
    pulled.clear();
    for (const TablePart& part : parts) {
      const auto copies = unused_buffer(generation, part.table);
      table::KeyBatch& batch = make_room(generation, part.table, part.keys, false, *copies);
      reads_.push_back(
          {part.table, &batch, {copies->values.data(), declared_.table(part.table).length}});
      if (declared_.has_exact_tables()) {
        copies->keys.assign(batch.keys.begin(), batch.keys.end());  // the batcher reuses its memory
        exact_reads.push_back({part.table, copies->keys, reads_.back().out});
      } else if (!client) {
        access_.read_for_program(generation, part.table, batch.keys, copies->values);
      }
      pulled.push_back(view_of<const float>(part.table, copies));
    }
    if (client) client->pull(reads_, kind);
    if (!exact_reads.empty()) access_.read_exact(generation, std::move(exact_reads));
  });
  return pulled;
}

void TableReads::pull_into(TableId table, std::span<const Key> keys, std::span<float> rows) {
  const DeclaredTable& declared = declared_.table(table);
  const size_t length = declared.length;
  check_keys(declared.spec, keys);
  if (rows.size() != keys.size() * length) {
    throw Error(fmt::format("cannot pull {} rows of table `{}` into {} floats: each row needs {}",
                            keys.size(), declared.spec.name, rows.size(), length));
  }
  slot_.until_done([&](WorkerGeneration& generation) {
    unused_buffer(generation, table);  // called only to push the released edits
    access_.read_for_program(generation, table, keys, rows);
  });
}

void TableReads::prefetch(std::span<const TablePart> parts, uint32_t steps) {
  check_parts(declared_, parts);
  std::vector<Client::Use> uses;
  for (const TablePart& part : parts) uses.push_back({part.table, part.keys});
  slot_.try_once([&](WorkerGeneration& generation) {
    Client* const client = access_.client_of(generation);
    if (!client) return;  // replicas have all rows, and rotating partitions follow the blocks
    const Clock first = client->clock() + static_cast<int32_t>(std::min(steps, kMaxPrefetchSteps));
    client->intend(uses, first, first + 1);
  });
}

void TableReads::check_edit(TableId table) const {
  const DeclaredTable& declared = declared_.table(table);
  if (declared_.has_exact_tables())
    throw Error(fmt::format("`{}` takes exact steps: use push(), not edit()", declared.spec.name));
  if (!declared.exactly_once && declared.spec.optimizer.adds() && !declared.growth.any()) return;
  throw Error(fmt::format("`{}` {}: use push(), not edit()", declared.spec.name,
                          declared.exactly_once   ? "is exactly_once"
                          : declared.growth.any() ? "has limits on its growth"
                                                  : "has an optimizer"));
}

Edited TableReads::edit(TableId table, const Keys& keys) {
  check_edit(table);
  check_keys(declared_.table(table).spec, keys.all);
  const bool allows_races = config_.max_nodes() == 1 && !config_.sync.averages() &&
                            config_.sync.updates == SyncOptions::Updates::lockfree;
  const bool in_place = !declared_.averages_tables() && (declared_.is_alone() || allows_races);
  Edited edited;
  slot_.until_done([&](WorkerGeneration& generation) {
    const auto copies = unused_buffer(generation, table);
    if (const auto own = in_place ? generation.state->training().direct(table) : std::nullopt) {
      access_.note_change();
      copies->places.resize(keys.all.size());
      std::ranges::transform(keys.all, copies->places.begin(),
                             [](Key key) { return static_cast<uint32_t>(key.value); });
      edited = view_of<float>(table, copies);
      edited.values_ = own->base;
      edited.stride_ = own->stride;
      return;
    }
    table::KeyBatch& batch = make_room(generation, table, keys.all, true, *copies);
    copies->keys.assign(batch.keys.begin(), batch.keys.end());
    const std::span<float> rows = copies->values;
    if (Client* const client = access_.client_of(generation)) {
      const Client::Read read{table, &batch, {rows.data(), declared_.table(table).length}};
      client->pull({&read, 1}, table::ReadKind::pull);
    } else {
      access_.read_for_program(generation, table, batch.keys, rows);
    }
    std::ranges::copy(rows, copies->base = rows.data() + rows.size());
    edited = view_of<float>(table, copies);
  });
  return edited;
}

std::vector<float> TableReads::values(TableId table) {
  const TableSpec& spec = declared_.table(table).spec;
  if (spec.sparse()) {
    throw Error(fmt::format(
        "`{}` is sparse, so it has no values(); pull() the keys that Run::owned_keys() returns",
        spec.name));
  }
  slot_.until_done([&](WorkerGeneration& generation) { push_edits(generation); });
  const size_t length = declared_.table(table).length;
  std::vector<float> all(spec.rows * length);
  const size_t rows_per_read = (size_t{1} << 20) / spec.row_length + 1;
  std::vector<Key> keys;
  for (uint32_t k = 0; k < spec.rows;) {
    const auto rest = std::span(all).subspan(k * length);
    for (keys.clear(); k < spec.rows && keys.size() < rows_per_read; ++k) keys.push_back(Key{k});
    slot_.until_done([&](WorkerGeneration& generation) {
      access_.read_for_program(generation, table, keys, rest.first(keys.size() * length));
    });
  }
  return all;
}

}  // namespace hemiola::runtime
