#include "hemiola/runtime/rows/row_access.h"

#include <fmt/format.h>

#include <algorithm>

#include "hemiola/unstable/kernels/prefetch.h"
#include "hemiola/unstable/kernels/vec.h"

namespace hemiola::runtime {

constexpr size_t kRowsToPrefetch = 4;

void check_keys(const TableSpec& spec, std::span<const Key> keys) {
  if (spec.sparse()) return;
  const uint64_t last = spec.rows - 1;
  uint64_t signs = 0;  // this loop has no branch, so the compiler vectorises it
  for (const Key key : keys) signs |= key.value | (last - key.value);
  if (signs >> 63 == 0) return;
  throw Error(fmt::format("table `{}` has no row {}: its keys are 0 to {}", spec.name,
                          static_cast<int64_t>(std::ranges::max(keys).value), last));
}

void check_parts(const Declarations& declared, std::span<const TablePart> parts) {
  if (parts.size() == 1) return check_keys(declared.table(parts[0].table).spec, parts[0].keys);
  std::vector<bool> is_named(declared.tables().size());
  for (const TablePart& part : parts) {
    const TableSpec& spec = declared.table(part.table).spec;
    if (is_named[part.table.value]) {
      throw Error(fmt::format("table `{}` occurs twice in one call; concatenate its lists of keys",
                              spec.name));
    }
    is_named[part.table.value] = true;
    check_keys(spec, part.keys);
  }
}

std::span<float* const> RowAccess::locate(Parameters& from, TableId table,
                                          std::span<const Key> keys, Access access) {
  rows_.resize(keys.size());
  latched_.clear();
  if (keys.empty()) return rows_;
  declared_.rotates() ? locate_in_partitions(from, table, keys, access)
                      : from.rows(table, keys, access, rows_);
  return rows_;
}

// Under "rotate" each row of the engine is a whole partition.
void RowAccess::locate_in_partitions(Parameters& from, TableId table, std::span<const Key> keys,
                                     Access access) {
  const DeclaredTable& declared = declared_.table(table);
  if (!std::ranges::all_of(declared_.tables(),
                           [](auto& t) { return t.details.partitions.size() == 1; })) {
    throw Error(
        fmt::format("`{}` cannot be pulled or pushed, because not every table has exactly one "
                    "range of partitions; use for_each_block()",
                    declared.spec.name));
  }
  const uint32_t count = declared.details.partitions[0].count;
  std::vector<Key> partitions;
  for (const Key key : keys) partitions.push_back(Key{key.value % count});
  latched_.resize(keys.size());
  from.rows(table, partitions, access, latched_);
  for (size_t i = 0; i < keys.size(); ++i) {
    rows_[i] = latched_[i] + size_t{keys[i].value / count} * declared.spec.row_length;
  }
}

// The last row of a replica may be longer than what is left of `into`.
void RowAccess::read(Parameters& from, TableId table, std::span<const Key> keys,
                     std::span<float> into) {
  const size_t length = declared_.table(table).length;
  const std::span<float* const> all = locate(from, table, keys, Access::read);
  const auto copy = vec().copy;
  for (size_t i = 0, at = 0; i < all.size(); ++i, at += length) {
    prefetch_row(all, i + kRowsToPrefetch, length);
    copy(&into[at], all[i], std::min(length, into.size() - at));
  }
}

// The mean of the replicas has no optimizer state, so that comes from this worker's own replica.
void RowAccess::read_for_program(WorkerGeneration& generation, TableId table,
                                 std::span<const Key> keys, std::span<float> into) {
  if (keys.empty()) return;
  if (Client* client = client_of(generation)) return client->pull(table, keys, into);
  if (declared_.has_exact_tables())
    return read_exact(generation, {{table, keys, {into.data(), declared_.table(table).length}}});
  read(for_reading(generation), table, keys, into);
  const size_t length = declared_.table(table).length, dim = declared_.table(table).spec.values();
  if (!declared_.averages_tables() || has_changed_ || dim == length) return;
  locate(generation.state->training(), table, keys, Access::read);
  for (size_t i = 0; i < keys.size(); ++i) {
    std::copy(rows_[i] + dim, rows_[i] + length, &into[i * length + dim]);
  }
}

void RowAccess::read_exact(WorkerGeneration& generation,
                           std::vector<steps::ReadRows::Part> parts) const {
  generation.finish_if_concluded();
  steps::ReadRows call;
  call.step = steps_done();
  call.parts = std::move(parts);
  call_steps(generation, call);
}

void RowAccess::add(WorkerGeneration& generation, TableId table, std::span<const Key> keys,
                    std::span<const float> values, float* base, float factor) {
  const TableSpec& spec = declared_.table(table).spec;
  const size_t length = declared_.table(table).length, stamps = spec.row_length - length;
  if (stamps > 0) stamps_.require_room(spec.name, keys.size());
  Parameters& to = generation.state->training();
  const std::span<float* const> all = locate(to, table, keys, Access::write);
  Latches& latches = to.latches(table);
  delta_.resize(length);
  const VecKernels& kernels = vec();
  for (size_t i = 0, at = 0; i < all.size(); ++i, at += length) {
    const size_t n = std::min(length, values.size() - at);
    prefetch_row(all, i + kRowsToPrefetch, length);
    if (base && !kernels.take_delta(&values[at], base + at, delta_.data(), n)) continue;
    const LatchGuard guard(latches, latched_.empty() ? all[i] : latched_[i]);
    if (stamps > 0 && !stamps_.stamp({all[i] + length, stamps})) continue;
    kernels.axpy(all[i], factor, base ? delta_.data() : &values[at], n);
    has_changed_ = true;
  }
}

}  // namespace hemiola::runtime
