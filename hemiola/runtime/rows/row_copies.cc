#include "hemiola/runtime/rows/row_copies.h"

#include <fmt/core.h>

#include <algorithm>
#include <cmath>
#include <cstring>
#include <limits>

#include "hemiola/core/check.h"
#include "hemiola/core/finite.h"
#include "hemiola/kernels/vec.h"

namespace hemiola::runtime {
namespace {

constexpr uint32_t kStampLimit = 1 << 22;  // float arithmetic is exact in this range
constexpr size_t kRecentCopies = 16;
constexpr size_t kFloatsPerCacheLine = 16;
constexpr size_t kRowPrefetchDistance = 4;
constexpr uint32_t kMaxPrefetchSteps = (1U << 30) - 1;  // clocks have 31 bits

void check_keys(const TableSpec& spec, std::span<const Key> keys) {
  if (spec.sparse()) return;
  const uint64_t last = spec.rows - 1;
  uint64_t signs = 0;  // this loop has no branch, so the compiler vectorises it
  for (const Key key : keys) signs |= key.value | (last - key.value);
  if (signs >> 63 == 0) return;
  throw Error(fmt::format("table `{}` has no row {}: its keys are 0 to {}", spec.name,
                          static_cast<int64_t>(std::ranges::max(keys).value), last));
}

void prefetch_row_ahead(std::span<float* const> rows, size_t i, size_t length) {
  if (i + kRowPrefetchDistance >= rows.size()) return;
  for (size_t c = 0; c < length; c += kFloatsPerCacheLine)
    __builtin_prefetch(rows[i + kRowPrefetchDistance] + c);
}

double one_if(bool holds) { return holds ? 1 : 0; }

}  // namespace

void RowCopies::add_replica(TableId table, std::span<float> values, size_t statistics) {
  // Changes to stale values are added up only if several workers share the table.
  Replica replica{table, values, config_.sync.averages() || is_alone() ? 0 : statistics};
  for (uint32_t k = 0; k < declared_.table(table).spec.rows; ++k) replica.keys.push_back(Key{k});
  replica.base.assign(values.begin(), values.end());
  replicas_.push_back(std::move(replica));
}

// Under averaging schemes a worker reads the mean until it changes something, and its own replica
// from then on.
Parameters& RowCopies::for_reading(WorkerGeneration& generation) const {
  return position_.changed ? generation.state->training() : generation.state->evaluation();
}

// A process that is catching up would read newer values than the others did at the same point of
// the program, so it withdraws from the job. There are two exceptions. In a resumed job all workers
// read the same values. Inside a restartable loop only registered state outlives the iteration, and
// the documentation warns against computing that state from such a read.
void RowCopies::withdraw_if_reads_may_differ(WorkerGeneration& generation) const {
  if (generation.catching_up() && !position_.in_restartable_loop && !generation.node.first_pass)
    withdraw_(generation);
}

void RowCopies::locate(Parameters& from, TableId table, std::span<const Key> keys, Access access) {
  rows_.resize(keys.size());
  latched_.clear();
  if (keys.empty()) return;
  if (declared_.rotates()) return locate_in_partitions(from, table, keys, access);
  from.rows(table, keys, access, rows_);
}

// Under "rotate" each row of the engine is a whole partition.
void RowCopies::locate_in_partitions(Parameters& from, TableId table, std::span<const Key> keys,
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

// Returns nullptr unless the rows of the program's tables are rows of the distributed tables.
Client* RowCopies::client_of(WorkerGeneration& generation) const {
  return declared_.rotates() ? nullptr : generation.state->client();
}

// The last row of a replica may be longer than what is left of `into`.
void RowCopies::read(Parameters& from, TableId table, std::span<const Key> keys,
                     std::span<float> into) {
  const size_t length = declared_.table(table).length;
  locate(from, table, keys, Access::read);
  const std::span<float* const> all = rows_;
  const auto copy = vec().copy;
  for (size_t i = 0, at = 0; i < all.size(); ++i, at += length) {
    prefetch_row_ahead(all, i, length);
    copy(&into[at], all[i], std::min(length, into.size() - at));
  }
}

// The mean of the replicas has no optimizer state, so that comes from this worker's own replica.
void RowCopies::read_for_program(WorkerGeneration& generation, TableId table,
                                 std::span<const Key> keys, std::span<float> into) {
  if (keys.empty()) return;
  if (Client* client = client_of(generation)) return client->pull(table, keys, into);
  read(for_reading(generation), table, keys, into);
  const size_t length = declared_.table(table).length, dim = declared_.table(table).spec.values();
  if (!declared_.averages_tables() || position_.changed || dim == length) return;
  locate(generation.state->training(), table, keys, Access::read);
  for (size_t i = 0; i < keys.size(); ++i) {
    std::copy(rows_[i] + dim, rows_[i] + length, &into[i * length + dim]);
  }
}

void RowCopies::push_edit(WorkerGeneration& generation, TableId table,
                          const std::shared_ptr<Copies>& copies) {
  if (copies->base) add(generation, table, copies->keys, copies->values, copies->base);
  if (copies.use_count() == 1) copies->base = nullptr;
}

void RowCopies::push_edits(WorkerGeneration& generation) {
  for (TableId table{0}; table.value < copies_.size(); ++table.value) {
    auto& all = copies_[table.value];
    for (const auto& copies : all) push_edit(generation, table, copies);
    if (all.size() > kRecentCopies) std::erase_if(all, [](auto& c) { return c.use_count() == 1; });
  }
}

// Returns a buffer that the program no longer uses. Edits that the program has just released are
// pushed first, so that its next read includes them.
std::shared_ptr<RowCopies::Copies> RowCopies::unused_buffer(WorkerGeneration& generation,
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

std::span<const Key> RowCopies::make_room(WorkerGeneration& generation, TableId table,
                                          std::span<const Key> keys, bool with_base,
                                          Copies& copies) {
  Client* const client = client_of(generation);
  table::DistinctKeys& distinct = client ? client->distinct_keys(table) : distinct_;
  distinct.find(keys);
  copies.places.assign(distinct.inverse_indices().begin(), distinct.inverse_indices().end());
  const size_t floats = distinct.keys().size() * declared_.table(table).length;
  auto& memory = copies.memory;
  memory.resize(std::max(memory.size(), (with_base ? 2 : 1) * floats + kFloatsPerCacheLine));
  const size_t padding =
      -reinterpret_cast<uintptr_t>(memory.data()) / sizeof(float) % kFloatsPerCacheLine;
  copies.values = {&memory[padding], floats};
  return distinct.keys();
}

template <class Float>
RowsOf<Float> RowCopies::view_of(TableId table, std::shared_ptr<Copies> copies) const {
  RowsOf<Float> view;
  view.values_ = copies->values.data();
  view.places_ = copies->places.data();
  view.length_ = view.stride_ = declared_.table(table).length;
  view.size_ = copies->places.size();
  view.memory_ = std::move(copies);
  return view;
}

void RowCopies::check_parts(std::span<const Part> parts) const {
  std::vector<bool> is_named(declared_.tables().size());
  for (const Part& part : parts) {
    const TableSpec& spec = declared_.table(part.table).spec;
    if (is_named[part.table.value]) {
      throw Error(fmt::format("table `{}` occurs twice in one call; concatenate its lists of keys",
                              spec.name));
    }
    is_named[part.table.value] = true;
    check_keys(spec, part.keys);
  }
}

std::vector<Pulled> RowCopies::pull(std::span<const Part> parts, table::ReadKind kind) {
  check_parts(parts);
  std::vector<Pulled> pulled;
  slot_.until_done([&](WorkerGeneration& generation) {
    withdraw_if_reads_may_differ(generation);
    Client* const client = client_of(generation);
    reads_.clear();
    pulled.clear();
    for (const Part& part : parts) {
      const auto copies = unused_buffer(generation, part.table);
      const auto distinct = make_room(generation, part.table, part.keys, false, *copies);
      reads_.push_back({part.table, distinct, copies->values});
      if (!client) read_for_program(generation, part.table, distinct, copies->values);
      pulled.push_back(view_of<const float>(part.table, copies));
    }
    if (client) client->pull(reads_, kind);
  });
  return pulled;
}

void RowCopies::pull_into(TableId table, std::span<const Key> keys, std::span<float> rows) {
  const DeclaredTable& declared = declared_.table(table);
  const size_t length = declared.length;
  check_keys(declared.spec, keys);
  if (rows.size() != keys.size() * length) {
    throw Error(fmt::format("cannot pull {} rows of table `{}` into {} floats: each row needs {}",
                            keys.size(), declared.spec.name, rows.size(), length));
  }
  slot_.until_done([&](WorkerGeneration& generation) {
    withdraw_if_reads_may_differ(generation);
    unused_buffer(generation, table);  // called only to push the released edits
    Client* const client = client_of(generation);
    if (!client) return read_for_program(generation, table, keys, rows);
    table::DistinctKeys& distinct = client->distinct_keys(table);
    distinct.find(keys);
    distinct.find_repetitions();
    const std::span<const uint32_t> firsts = distinct.first_positions(),
                                    places = distinct.inverse_indices();
    client->pull_to(table, distinct.keys(), {rows.data(), length, firsts});
    const auto copy = vec().copy;
    for (const uint32_t position : distinct.repetitions())
      copy(&rows[position * length], &rows[firsts[places[position]] * length], length);
  });
}

void RowCopies::check_edit(TableId table) const {
  const DeclaredTable& declared = declared_.table(table);
  if (!declared.exact && declared.spec.optimizer.adds() && !declared.growth.any()) return;
  throw Error(fmt::format("`{}` {}: use push(), not edit()", declared.spec.name,
                          declared.exact          ? "is exact"
                          : declared.growth.any() ? "has limits on its growth"
                                                  : "has an optimizer"));
}

Edited RowCopies::edit(TableId table, const Keys& keys) {
  position_.worked_since_commit = true;
  check_edit(table);
  check_keys(declared_.table(table).spec, keys.all);
  const bool allows_races = config_.max_nodes() == 1 && !config_.sync.averages() &&
                            config_.sync.updates == SyncOptions::Updates::lockfree;
  const bool in_place = !declared_.averages_tables() && (is_alone() || allows_races);
  Edited edited;
  slot_.until_done([&](WorkerGeneration& generation) {
    withdraw_if_reads_may_differ(generation);
    const auto copies = unused_buffer(generation, table);
    if (const auto own = in_place ? generation.state->training().direct(table) : std::nullopt) {
      position_.changed = true;
      copies->places.resize(keys.all.size());
      std::ranges::transform(keys.all, copies->places.begin(),
                             [](Key key) { return static_cast<uint32_t>(key.value); });
      edited = view_of<float>(table, copies);
      edited.values_ = own->base;
      edited.stride_ = own->stride;
      return;
    }
    const std::span<const Key> distinct = make_room(generation, table, keys.all, true, *copies);
    copies->keys.assign(distinct.begin(), distinct.end());
    const std::span<float> rows = copies->values;
    read_for_program(generation, table, distinct, rows);
    std::ranges::copy(rows, copies->base = rows.data() + rows.size());
    edited = view_of<float>(table, copies);
  });
  return edited;
}

std::vector<float> RowCopies::values(TableId table) {
  const TableSpec& spec = declared_.table(table).spec;
  if (spec.sparse()) {
    throw Error(fmt::format(
        "`{}` is sparse, so it has no values(); pull() the keys that Run::owned_keys() returns",
        spec.name));
  }
  slot_.until_done([&](WorkerGeneration& generation) {
    withdraw_if_reads_may_differ(generation);
    push_edits(generation);
  });
  const size_t length = declared_.table(table).length;
  std::vector<float> all(spec.rows * length);
  const size_t rows_per_read = (size_t{1} << 20) / spec.row_length + 1;
  std::vector<Key> keys;
  for (uint32_t k = 0; k < spec.rows;) {
    const auto rest = std::span(all).subspan(k * length);
    for (keys.clear(); k < spec.rows && keys.size() < rows_per_read; ++k) keys.push_back(Key{k});
    slot_.until_done([&](WorkerGeneration& generation) {
      read_for_program(generation, table, keys, rest.first(keys.size() * length));
    });
  }
  return all;
}

// The workers of a node take its partitions in turn.
std::vector<PartitionView> RowCopies::own_partitions(WorkerGeneration& generation,
                                                     TableId table) const {
  const uint32_t workers = config_.cluster.workers;
  std::vector<PartitionView> owned = generation.node.tables.owned_partitions(table), own;
  for (size_t i = worker_ % workers; i < owned.size(); i += workers) {
    own.push_back(std::move(owned[i]));
  }
  return own;
}

std::vector<int64_t> RowCopies::owned_keys(WorkerGeneration& generation, TableId table) const {
  const TableSpec& spec = declared_.table(table).spec;
  std::vector<int64_t> keys;
  if (!spec.sparse()) {
    const uint32_t workers = generation.place().workers();
    for (int64_t k = generation.port.worker().value; k < spec.rows; k += workers) keys.push_back(k);
    return keys;
  }
  keys.reserve(count_owned_keys(generation, table));
  for (const PartitionView& partition : own_partitions(generation, table)) {
    for (uint32_t i = 0; i < partition.rows; ++i) {
      keys.push_back(static_cast<int64_t>(partition.key(i).value));
    }
  }
  return keys;
}

uint64_t RowCopies::count_owned_keys(WorkerGeneration& generation, TableId table) const {
  const TableSpec& spec = declared_.table(table).spec;
  if (!spec.sparse()) {
    return RowPartitions{.rows = spec.rows, .count = generation.place().workers()}.rows_in(
        generation.port.worker().value);
  }
  uint64_t rows = 0;
  for (const PartitionView& partition : own_partitions(generation, table)) rows += partition.rows;
  return rows;
}

// Records the current push in the row's stamps. Returns false if the row already contains it,
// which happens when a block is repeated after a failure.
bool RowCopies::stamp(std::span<float> stamps) {
  const auto number = static_cast<float>(*block_ + 1);
  const auto nth = static_cast<float>(++pushed_in_block_);
  for (size_t i = 0; i < stamps.size(); i += 2) {
    if (stamps[i] == number && stamps[i + 1] >= nth) return false;
  }
  stamps[2 * worker_] = number;
  stamps[2 * worker_ + 1] = nth;
  return true;
}

std::set<StampedBlock> RowCopies::own_stamps(WorkerGeneration& generation, uint64_t first_block,
                                             const std::vector<bool>& wanted) const {
  std::set<StampedBlock> found;
  for (TableId table{0}; table.value < declared_.tables().size(); ++table.value) {
    if (!declared_.table(table).exact) continue;
    for (const PartitionView& partition : own_partitions(generation, table)) {
      collect_stamps(partition, declared_.table(table).length, first_block, wanted, found);
    }
  }
  return found;
}

void RowCopies::add(WorkerGeneration& generation, TableId table, std::span<const Key> keys,
                    std::span<const float> values, float* base, float factor) {
  if (generation.catching_up()) return;
  const TableSpec& spec = declared_.table(table).spec;
  const size_t length = declared_.table(table).length, stamps = spec.row_length - length;
  if (stamps > 0 && (pushed_in_block_ + keys.size() > kStampLimit || *block_ >= kStampLimit)) {
    throw Error(
        "`" + spec.name + "` is exact, so the job may have at most " + std::to_string(kStampLimit) +
        " blocks, and a block may push at most that many rows; choose a different block size");
  }
  Parameters& to = generation.state->training();
  locate(to, table, keys, Access::write);
  const std::span<float* const> all = rows_;
  Latches& latches = to.latches(table);
  delta_.resize(length);
  const VecKernels& kernels = vec();
  for (size_t i = 0, at = 0; i < all.size(); ++i, at += length) {
    const size_t n = std::min(length, values.size() - at);
    prefetch_row_ahead(all, i, length);
    if (base && !kernels.take_delta(&values[at], base + at, delta_.data(), n)) continue;
    const LatchGuard guard(latches, latched_.empty() ? all[i] : latched_[i]);
    if (stamps > 0 && !stamp({all[i] + length, stamps})) continue;
    kernels.axpy(all[i], factor, base ? delta_.data() : &values[at], n);
    position_.changed = true;
  }
}

RowCopies::OptimizerProgress& RowCopies::progress_of(TableId table) {
  if (table.value >= progress_.size()) progress_.resize(table.value + 1);
  return progress_[table.value];
}

std::vector<TableId> RowCopies::tables_with_adam() const {
  std::vector<TableId> tables;
  for (TableId id{0}; id.value < declared_.tables().size(); ++id.value) {
    if (declared_.table(id).spec.optimizer.kind == RowOptimizer::Kind::adam) tables.push_back(id);
  }
  return tables;
}

std::vector<double> RowCopies::adam_counts() {
  std::vector<double> counts;
  for (const TableId table : tables_with_adam()) {
    const bool has_pushed = pushed_with_adam_.contains(table.value);
    counts.push_back(has_pushed ? static_cast<double>(progress_of(table).pushes) : 0);
    counts.push_back(has_pushed ? 1 : 0);
  }
  return counts;
}

void RowCopies::share_adam_counts(std::span<const double> sums) {
  for (const TableId table : tables_with_adam()) {
    const double pushes = sums[0], workers = sums[1];
    if (workers > 0) progress_of(table).pushes = static_cast<uint64_t>(std::ceil(pushes / workers));
    sums = sums.subspan(2);
  }
  pushed_with_adam_.clear();
}

void RowCopies::set_learning_rate(TableId table, double rate) {
  const TableSpec& spec = declared_.table(table).spec;
  if (spec.optimizer.adds()) {
    throw Error(fmt::format(
        "`{}` has no optimizer, so it has no learning rate; declare it with one, such as sgd(0.1)",
        spec.name));
  }
  if (!(rate >= 0 && rate <= std::numeric_limits<float>::max())) {
    throw Error(fmt::format("the learning rate of `{}` must be finite and not negative, but is {}",
                            spec.name, rate));
  }
  progress_of(table).learning_rate = rate;
}

OptimizerStep RowCopies::next_step(TableId table) {
  const TableSpec& spec = declared_.table(table).spec;
  if (spec.optimizer.adds()) return {};
  if (spec.optimizer.kind == RowOptimizer::Kind::adam) pushed_with_adam_.insert(table.value);
  OptimizerProgress& progress = progress_of(table);
  const float rate = progress.learning_rate < 0 ? spec.optimizer.learning_rate
                                                : static_cast<float>(progress.learning_rate);
  return optimizer_step(spec.optimizer, rate, ++progress.pushes);
}

void RowCopies::check_push(const Part& part) const {
  const auto& [table, keys, updates] = part;
  const DeclaredTable& declared = declared_.table(table);
  if (updates.size() != keys.size() * declared.length) {
    throw Error(fmt::format("cannot push {} floats to {} rows of table `{}`: each row needs {}",
                            updates.size(), keys.size(), declared.spec.name, declared.length));
  }
  if (declared.exact && !block_) {
    throw Error(fmt::format("`{}` is exact, so push to it only in blocks() or in once()",
                            declared.spec.name));
  }
  // The gradients are checked here, because they would otherwise fail on the node that applies
  // them.
  if (!declared.spec.optimizer.adds() && !vec().all_finite(updates.data(), updates.size())) {
    throw Error(fmt::format("training diverged: a gradient for `{}` is NaN or infinite; lower the "
                            "learning rate, or look for extreme values in the data",
                            declared.spec.name),
                ErrorCode::diverged);
  }
}

void RowCopies::push(std::span<const Part> parts) {
  check_parts(parts);
  for (const Part& part : parts) check_push(part);
  position_.worked_since_commit = true;
  steps_.clear();
  for (const Part& part : parts) steps_.push_back(next_step(part.table));
  size_t parts_done = 0;  // a repeated attempt must not add these parts again
  slot_.until_done([&](WorkerGeneration& generation) {
    Client* const client = client_of(generation);
    pushes_.clear();
    for (size_t i = 0; i < parts.size(); parts_done = std::max(parts_done, ++i)) {
      const auto& [table, keys, updates] = parts[i];
      if (client && !declared_.table(table).exact) {
        if (!keys.empty()) pushes_.push_back({table, keys, updates, steps_[i]});
      } else if (i >= parts_done) {
        // These tables are changed in place, and their changes travel together when the step ends.
        add(generation, table, keys, updates, nullptr);
      }
    }
    if (pushes_.empty() || generation.catching_up()) return;
    client->push(pushes_);
    position_.changed = true;
  });
}

void RowCopies::prefetch(std::span<const Part> parts, uint32_t steps) {
  check_parts(parts);
  std::vector<Client::Use> uses;
  for (const Part& part : parts) uses.push_back({part.table, part.keys});
  slot_.try_once([&](WorkerGeneration& generation) {
    Client* const client = client_of(generation);
    if (!client) return;  // replicas have all rows, and rotating partitions follow the blocks
    const Clock first = client->clock() + static_cast<int32_t>(std::min(steps, kMaxPrefetchSteps));
    client->intend(uses, first, first + 1);
  });
}

std::vector<int64_t> RowCopies::draw(uint32_t sampler, uint32_t count) {
  std::vector<Key> keys(count);
  slot_.until_done([&](WorkerGeneration& generation) {
    Parameters& parameters = generation.state->training();
    if (count > 0) parameters.sample(parameters.prepare_sample(sampler, count, 0, 1), keys);
  });
  std::vector<int64_t> drawn;
  for (const Key key : keys) drawn.push_back(static_cast<int64_t>(key.value));
  return drawn;
}

void RowCopies::push_changes(WorkerGeneration& generation) {
  push_edits(generation);
  for (Replica& replica : replicas_) {
    if (!replica.is_pushed && !generation.catching_up()) push_replica(generation, replica);
    replica.is_pushed = true;
  }
}

void RowCopies::push_changes_for_step(WorkerGeneration& generation) {
  if (is_alone()) return push_edits(generation);
  if (!generation.catching_up()) ++steps_since_average_;
  for (Replica& replica : replicas_) set_statistics_aside(replica);
  push_changes(generation);
}

void RowCopies::push_changes_together(WorkerGeneration& generation) {
  if (!shares_replicas_through_tables()) return push_changes(generation);
  push_edits(generation);
  // After this barrier the tables have all steps, and every worker has read its replicas. One that
  // has just started could otherwise halve weights that the others have already halved.
  generation.state->barrier();
  if (std::exchange(average_pass_, position_.pass) != position_.pass) abandon_average();
  const AverageStage earlier = average_stage_;
  average_stage_ = std::max(earlier, AverageStage::entered);

  // Counts the workers that have changes, and those that an aborted attempt has left at each stage.
  enum Count : uint8_t { changed, rebased, pushing, complete };
  const std::vector<double> counts = generation.sum(
      {one_if(has_changed_replicas()), one_if(earlier >= AverageStage::rebased),
       one_if(earlier == AverageStage::pushing), one_if(earlier == AverageStage::complete)});
  if (counts[complete] > 0) {
    complete_average();
  } else if (counts[changed] > 0 || counts[rebased] > 0) {
    // A worker that was not in the first attempt may have computed its values from a partial mean.
    // If any worker has begun to push, all workers of that attempt have rebased.
    const AverageStage required = counts[pushing] > 0   ? AverageStage::rebased
                                  : counts[rebased] > 0 ? AverageStage::entered
                                                        : AverageStage::none;
    push_mean(generation, /*contributes=*/earlier >= required);
  }
  for (Replica& replica : replicas_) replica.is_pushed = true;
}

void RowCopies::push_mean(WorkerGeneration& generation, bool contributes) {
  if (contributes) {
    const bool keeps_values = average_stage_ >= AverageStage::rebased;
    for (Replica& replica : replicas_) rebase(generation, replica, keeps_values);
    average_stage_ = std::max(average_stage_, AverageStage::rebased);
  } else {
    abandon_average();
    steps_since_average_ = 0;
  }
  // This sum is also a barrier, so that nobody pushes while others read.
  const auto steps = static_cast<double>(steps_since_average_);
  const std::vector<double> sums = generation.sum({one_if(contributes), steps});
  if (!contributes) return;
  average_stage_ = AverageStage::pushing;
  const double share = 1 / sums[0], all_steps = sums[1];
  for (Replica& replica : replicas_) {
    push_share(generation, replica, share, all_steps > 0 ? steps / all_steps : share);
  }
}

void RowCopies::complete_average() {
  average_stage_ = AverageStage::complete;
  steps_since_average_ = 0;
}

bool RowCopies::has_changed_replicas() const {
  return std::ranges::any_of(replicas_, [this](const Replica& replica) {
    return (replica.statistics > 0 && steps_since_average_ > 0) || differs_from_base(replica);
  });
}

bool RowCopies::differs_from_base(const Replica& replica) {
  return std::memcmp(replica.values.data(), replica.base.data(), replica.values.size_bytes()) != 0;
}

void RowCopies::rebase(WorkerGeneration& generation, Replica& replica, bool keeps_values) {
  locate(for_reading(generation), replica.table, replica.keys, Access::read);
  const size_t length = declared_.table(replica.table).length;
  const size_t values_to_shift = keeps_values ? 0 : replica.values.size() - replica.statistics;
  for (size_t row = 0, i = 0; row < rows_.size(); ++row) {
    for (size_t column = 0; column < length && i < replica.values.size(); ++column, ++i) {
      const float current = rows_[row][column];
      if (i < values_to_shift && current != replica.base[i]) {
        replica.values[i] = current + (replica.values[i] - replica.base[i]);
      }
      replica.base[i] = current;
    }
  }
}

void RowCopies::push_share(WorkerGeneration& generation, Replica& replica, double of_trained_values,
                           double of_statistics) {
  // add() takes a single factor, which is that of the trained values. The statistics need another
  // one, so their distance from the base is scaled by the ratio of the two factors.
  const auto ratio = static_cast<float>(of_statistics / of_trained_values);
  for (size_t i = replica.values.size() - replica.statistics; i < replica.values.size(); ++i) {
    replica.base[i] = replica.values[i] - ratio * (replica.values[i] - replica.base[i]);
  }
  add(generation, replica.table, replica.keys, replica.values, replica.base.data(),
      static_cast<float>(of_trained_values));
}

// The program may have changed the statistics before its first call. The worker keeps these
// changes only if the table still has the initial values from which they were computed.
void RowCopies::start(WorkerGeneration& generation) {
  for (Replica& replica : replicas_) set_statistics_aside(replica);
  push_changes(generation);
  if (!generation.node.has_initial_values) {
    for (Replica& replica : replicas_) replica.own_statistics.clear();
  }
  refresh_replicas(generation);
}

void RowCopies::set_statistics_aside(Replica& replica) {
  if (replica.is_pushed || !replica.own_statistics.empty()) return;
  const std::span<float> statistics = replica.values.last(replica.statistics);
  replica.own_statistics.assign(statistics.begin(), statistics.end());
  std::ranges::copy(std::span(replica.base).last(replica.statistics), statistics.begin());
}

void RowCopies::push_replica(WorkerGeneration& generation, Replica& replica) {
  // The rows of a replica's table have no gaps between them.
  const auto overwrite = [&](Parameters& rows) {
    std::ranges::copy(replica.values, rows.direct(replica.table)->base);
  };
  if (replica.refreshed_from) return overwrite(*replica.refreshed_from);
  if (!differs_from_base(replica)) return;
  Parameters& training = generation.state->training();
  if (is_alone() && replica.was_ever_refreshed && training.direct(replica.table)) {
    // The values are overwritten, because adding the difference would round them.
    require_finite(replica.values);
    position_.changed = true;
    return overwrite(training);
  }
  // Tables sum the changes of all workers, whereas a replica must get their mean.
  const uint32_t divisor = declared_.averages_tables() ? 1 : generation.place().workers();
  add(generation, replica.table, replica.keys, replica.values, replica.base.data(),
      1 / static_cast<float>(divisor));
}

void RowCopies::refresh_replicas(WorkerGeneration& generation) {
  for (Replica& replica : replicas_) {
    if (!replica.is_pushed) continue;
    // A collective operation refreshes the replicas only after all workers have pushed.
    if (average_stage_ == AverageStage::pushing) complete_average();
    read(for_reading(generation), replica.table, replica.keys, replica.values);
    replica.refreshed_from =
        declared_.averages_tables() && position_.changed ? &generation.state->training() : nullptr;
    const size_t refreshed = replica.values.size() - replica.own_statistics.size();
    if (!replica.refreshed_from) {
      std::ranges::copy(replica.values.first(refreshed), replica.base.begin());
    }
    std::ranges::copy(replica.own_statistics, replica.values.subspan(refreshed).begin());
    replica.own_statistics.clear();
    replica.is_pushed = false;
    replica.was_ever_refreshed = true;
  }
}

void RowCopies::discard_replica_changes(WorkerGeneration& generation) {
  for (Replica& replica : replicas_) replica.is_pushed = true;
  refresh_replicas(generation);
}

void RowCopies::end_generation() {
  for (Replica& replica : replicas_) {
    if (replica.refreshed_from)
      read(*std::exchange(replica.refreshed_from, nullptr), replica.table, replica.keys,
           replica.base);
  }
}

}  // namespace hemiola::runtime
