#include "hemiola/table/access/sharded_access.h"

#include <algorithm>

#include "hemiola/error.h"

namespace hemiola::table {
namespace {

constexpr size_t kSectionsPerRound = 4;

// Each node begins with its successor, so that long pulls do not all start at the same owner.
KeyBatcher::Grouping grouping_for(const NodeTable& table, const Place& place) {
  KeyBatcher::Grouping grouping{.partitioning = &table.store->partitioning(),
                                .keys_per_part = table.keys_per_section()};
  for (uint32_t distance = 0; distance < place.nodes; ++distance) {
    std::optional owner = NodeId{(place.self.value + distance) % place.nodes};
    if (distance == 0 && table.uses_own_rows_in_place()) owner.reset();
    grouping.owners.insert(grouping.owners.end(), table.lock_count, owner);
  }
  for (uint32_t partition = 0; partition < table.owners.size(); ++partition) {
    const uint32_t distance =
        (table.owners[partition].value + place.nodes - place.self.value) % place.nodes;
    grouping.group_of.push_back(distance * table.lock_count + table.lock_of(partition));
  }
  return grouping;
}

std::span<float> floats_in(MutableBytes& bytes) {
  return {reinterpret_cast<float*>(bytes.data()), bytes.size() / sizeof(float)};
}

}  // namespace

ShardedAccess::ShardedAccess(TableSet& tables, NodeTable& table, CallPoster& calls,
                             TableStats& stats)
    : tables_(tables),
      table_(table),
      calls_(calls),
      stats_(stats),
      initial_(table.format.length()) {
  batcher_ = KeyBatcher(grouping_for(table, tables.place()));
  fetch_.table = table.id;
}

FetchCall* ShardedAccess::begin_pull(ReadTime time, ReadKind kind, KeyBatch& batch,
                                     RowTargets out) {
  round_ = {.time = time, .batch = &batch};
  parts_read_ = 0;
  out_ = out;
  fetch_.needed = time.needed;
  fetch_.requested = &batch;
  // All rows of a dense table exist, so a look-up may as well subscribe to them.
  fetch_.kind = table_.options.spec.sparse() ? kind : ReadKind::pull;
  return pull_rounds();
}

FetchCall* ShardedAccess::continue_pull() {
  end_round(round_);
  return pull_rounds();
}

FetchCall* ShardedAccess::pull_rounds() {
  const KeyBatch& batch = *round_.batch;
  const size_t max_keys = kSectionsPerRound * table_.keys_per_section();
  for (; !round_.is_last; end_round(round_)) {
    const auto left = std::span(batch.remote).subspan(parts_read_);
    const size_t first = left.empty() ? batch.keys.size() : left[0].first;
    size_t parts = 0, keys = 0;
    while (parts < left.size() && keys < max_keys) keys += left[parts++].keys.size();
    parts_read_ += parts;
    round_ = {round_.time,
              round_.batch,
              parts == left.size(),
              left.first(parts),
              batch.keys.subspan(first, keys),
              out_.after(first)};
    if (begin_round(round_)) return &fetch_;
  }
  read_own_rows();
  return nullptr;
}

void ShardedAccess::read_own_rows() {
  const std::span<const Key> keys = round_.batch->own_keys();
  const auto rows = round_.batch->own_rows.find(*table_.store, keys, &out_);
  for (size_t i = 0; i < keys.size(); ++i) {
    if (rows[i].values != nullptr) continue;
    initialise_row(table_.options.spec, keys[i], initial_);
    std::copy_n(initial_.data(), out_.columns, out_[i]);
  }
  count_own_rows(round_.time, keys.size() - fetch_.leased_out.size());
}

// The staleness of an owned row is the distance from this worker's clock to the slowest worker's.
void ShardedAccess::count_own_rows(ReadTime time, size_t rows) {
  stats_.local_rows += rows;
  if (table_.is_local) return;
  stats_.staleness.add(time.clock.value - tables_.slowest.load(std::memory_order_relaxed), rows);
}

// The sums for each owner have memory of their own, which the PushLog can then keep.
void ShardedAccess::prepare_push(ReadTime, std::span<const Key> keys,
                                 std::span<const float> updates) {
  const size_t length = table_.format.pushed_length();
  pushed_ = &batch_of(keys);
  sum_of_.resize(pushed_->keys.size());
  sums_.clear();
  const auto make_sums = [&](size_t first, size_t count) {
    const std::span<float> sums = floats_in(sums_.emplace_back(count * length * sizeof(float)));
    std::ranges::fill(sums, 0.0F);
    for (size_t i = 0; i < count; ++i) sum_of_[first + i] = &sums[i * length];
  };
  for (const KeyBatch::Part& part : pushed_->remote) make_sums(part.first, part.keys.size());
  make_sums(0, pushed_->own_keys().size());
  sum_rows(sum_of_.data(), pushed_->places, updates.data(), length);

  // Gradients are checked here, because they would otherwise fail on the node that applies them.
  if (table_.options.spec.optimizer.adds()) return;
  for (MutableBytes& sums : sums_) {
    if (vec().all_finite(floats_in(sums).data(), floats_in(sums).size())) continue;
    throw Error(
        "training diverged: a gradient for `" + table_.options.spec.name +
            "` is NaN or infinite; lower the learning rate, or look for extreme values in the data",
        ErrorCode::diverged);
  }
}

void ShardedAccess::push(OptimizerStep step, TablePush* report) {
  const auto own = pushed_->own_rows.find_or_create(*table_.store, pushed_->own_keys());
  table_.apply(table_.format.pushed_kind(), step, own, floats_in(sums_.back()).data());
  if (report == nullptr) return;
  report->table = table_.id;
  if (reports_changes()) report->owned.assign(own.begin(), own.end());
  for (size_t i = 0; const KeyBatch::Part& part : pushed_->remote) {
    RemoteUpdates& updates = *report->remote.emplace_back(std::make_shared<RemoteUpdates>());
    updates.owner = part.owner;
    updates.keys.assign(part.keys.begin(), part.keys.end());
    updates.values = std::move(sums_[i++]).freeze();
    updates.step = step;
    stats_.pushed_rows += part.keys.size();
    stats_.bytes_out += updates.values.size();
  }
}

}  // namespace hemiola::table
