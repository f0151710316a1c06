#include "hemiola/table/table_set.h"

#include <fmt/format.h>

#include <algorithm>
#include <numeric>

#include "hemiola/error.h"
#include "hemiola/table/cache/cache_budget.h"
#include "hemiola/table/node_table.h"

namespace hemiola {
namespace table {

namespace {

void validate(const TableOptions& options) {
  const TableSpec& spec = options.spec;
  const auto reject = [&](std::string_view why) {
    throw Error(fmt::format("table `{}` {}", spec.name, why));
  };
  if (spec.row_length == 0) reject("needs at least one column");
  if (options.placement.adapts() && options.staleness.strict) {
    reject(
        "uses strict synchronisation, which requires static placement; use static placement or the "
        "scheme bsp");
  }
  if (options.placement.rotates() && (spec.sparse() || !spec.optimizer.adds())) {
    reject("cannot rotate, because it is sparse or has an optimizer; choose another placement");
  }
  if (spec.sparse() && spec.init.kind == Initialiser::Kind::given) {
    reject("is sparse, so its initial values cannot be given row by row");
  }
  const bool is_limited = options.growth.any();
  if (is_limited && (!spec.sparse() || options.staleness.strict || options.placement.adapts())) {
    reject(
        "uses admit_after or expire_after, which requires a sparse table, static placement and "
        "non-strict synchronisation");
  }
  const uint64_t required_row_length =
      spec.values() + spec.optimizer.state_length(spec.values()) + (is_limited ? 1 : 0);
  if ((is_limited || !spec.optimizer.adds()) && spec.row_length != required_row_length) {
    reject(fmt::format("needs rows of {} floats for its values and its optimizer",
                       required_row_length));
  }
}

// Small tables get room for all their rows, and the others begin with even shares of the rest.
std::vector<size_t> cache_capacities(const TableSetup& setup, const Place& place) {
  const size_t count = setup.tables.size();
  std::vector<size_t> row_bytes(count), whole_bytes(count), order(count), capacities(count);
  for (size_t t = 0; t < count; ++t) {
    const TableOptions& options = setup.tables[t];
    row_bytes[t] =
        NodeTable::cache_count(options, place) *
        RowCache::bytes_per_row(options.spec.row_length, NodeTable::copies_have_bases(options));
    whole_bytes[t] = options.spec.sparse() ? SIZE_MAX : options.spec.rows * row_bytes[t];
    if (options.placement.rotates()) whole_bytes[t] = 0;
  }
  std::iota(order.begin(), order.end(), size_t{0});
  std::ranges::stable_sort(order, {}, [&](size_t t) { return whole_bytes[t]; });
  size_t left = setup.cache_bytes;
  for (size_t i = 0; i < count; ++i) {
    const size_t t = order[i], bytes = std::min(whole_bytes[t], left / (count - i));
    capacities[t] = CacheBudget::capacity_for(bytes, row_bytes[t]);
    left -= bytes;
  }
  return capacities;
}

// Gives each partition to its home, and its backup to that node's backup node.
void make_initial_rows(NodeTable& table, const Place& place, const Roster& roster,
                       uint32_t copies) {
  const bool one_array =
      table.store && place.nodes == 1 && !place.leaves() && !table.options.spec.sparse();
  if (one_array) table.store->make_array();
  for (uint32_t number = 0; number < table.homes.size(); ++number) {
    const bool owns = table.homes[number] == place.self;
    const bool backs_up =
        copies > 1 && backup_node_of(table.homes[number], place, roster) == place.self;
    if (table.rotated) {
      RotatedPartition& partition = table.rotated->all[number];
      partition.owned = owns;
      partition.retains = backs_up;
      if (owns) partition.working = initial_buffer(table.options, number);
      continue;
    }
    if ((owns || backs_up) && !one_array) table.store->reset(number);
    if (owns) table.store->own(number, place.participants() > 1);
  }
  table.owners = table.homes;
}

PartitionView view_of_rotated(const TableOptions& options, uint32_t number,
                              PartitionBuffer buffer) {
  if (!buffer) buffer = initial_buffer(options, number);
  return {.number = number,
          .rows = options.rows_in(Key{number}),
          .row_length = options.model().row_length,
          .chunks = {buffer->data()},
          .stride = options.model().row_length,
          .first_key = (options.rotated ? options.rotated->partitions.first : 0) + uint64_t{number},
          .key_step = options.spec.rows,
          .memory = buffer};
}

void load_rotated(NodeTable& table, TableId model_table, RowSource& source) {
  for (uint32_t number = 0; number < table.homes.size(); ++number) {
    RotatedPartition& partition = table.rotated->all[number];
    if (partition.retains) partition.retained = initial_buffer(table.options, number);
    const PartitionBuffer& buffer = partition.owned ? partition.working : partition.retained;
    if (!buffer) continue;
    table.options.each_in(Key{number}, buffer->data(), [&](Key key, std::span<float> row) {
      source.fill(model_table, key, row);
    });
  }
}

}  // namespace

}  // namespace table

// Nodes that begin with the job can compute each other's identities. 0 is never a valid identity.
uint64_t TableSet::identity_of_initial_node(NodeId rank) { return uint64_t{rank.value} + 1; }

TableSet::TableSet(TableSetup setup, const Place& place, Roster roster, Start start)
    : setup_(std::move(setup)),
      place_(place),
      roster_(std::move(roster)),
      recovers_(start == Start::as_joiner),
      identity_((recovers_ ? uint64_t{roster_.generation} << 32 : 0) +
                identity_of_initial_node(place.self)) {
  if (setup_.copies != 1 && setup_.copies != 2) {
    throw Error(
        fmt::format("the number of copies of a table must be 1 or 2, not {}", setup_.copies));
  }
  if (setup_.tables.size() > UINT16_MAX) throw Error("a job can have at most 65535 tables");
  std::ranges::for_each(setup_.tables, table::validate);
  const std::vector<size_t> capacities = table::cache_capacities(setup_, place_);
  tightest_staleness_.bound = StalenessRule::kUnbounded;
  for (TableId id{0}; id.value < setup_.tables.size(); ++id.value) {
    const TableOptions& table = options(id);
    const StalenessRule rule = table.staleness;
    const bool is_sabotaged = table.sabotage == Sabotage::bound_off_by_one;
    if (rule.bounded())
      tightest_staleness_.bound =
          std::min(tightest_staleness_.bound, rule.bound + (is_sabotaged ? 1 : 0));
    ticks_send_no_messages_ &= !rule.bounded() && table.placement.rotates();
    const TableOptions* const previous = id.value > 0 ? &setup_.tables[id.value - 1] : nullptr;
    const bool continues_model_table = table.rotated && previous && previous->rotated &&
                                       previous->model().name == table.model().name;
    if (!continues_model_table) model_starts_.push_back(id.value);
    tables_.push_back(std::make_unique<table::NodeTable>(id, table, capacities[id.value]));
    if (tables_.back()->policy.bypasses_cache())
      step_bytes.budget +=
          capacities[id.value] * table::RowCache::bytes_per_row(table.spec.row_length, false);
  }
  model_starts_.push_back(size());
  prepare_generation();
  for (const Sampling::Source& source : sampling().sources) check(source);
  if (recovers_) return;
  for (const auto& table : tables_) table::make_initial_rows(*table, place_, roster_, copies());
}

TableSet::~TableSet() = default;

void TableSet::begin_generation(const Place& place, Roster roster) {
  place_ = place;
  roster_ = std::move(roster);
  recovers_ = true;
  prepare_generation();
}

void TableSet::prepare_generation() {
  using table::NodeTable;
  slowest = 0;
  safe_point = 0;
  has_backups = copies() > 1;
  ticks_are_local_ = place_.workers() == 1 || !tightest_staleness_.bounded();
  for (const auto& table : tables_) {
    const TableOptions& options = table->options;
    const uint32_t partitions =
        table->store ? table->store->partitioning().count() : options.spec.rows;
    table->homes = table::homes_of(partitions, place_, roster_);
    table->is_local =
        table->store && place_.nodes == 1 && (!options.staleness.strict || place_.workers() == 1);
    table->latches = std::make_unique<Latches>(options.locks_rows && place_.workers() > 1);
    table->lock_count =
        place_.workers_per_node > 1 && !table->format.adds() ? NodeTable::kMaxLocks : 1;
    table->relocations = 0;
    table->log.begin_generation(place_.nodes);
    table->caches.clear();
    for (uint32_t i = 0; table->store && i < NodeTable::cache_count(options, place_); ++i) {
      table->caches.push_back(std::make_unique<table::RowCache>(
          options.spec.row_length, NodeTable::copies_have_bases(options), table->cache_capacity,
          place_.nodes));
    }
    ticks_are_local_ &= table->is_local;
  }
}

void TableSet::check(const Sampling::Source& source) const {
  if (source.table.value >= size()) {
    throw Error(fmt::format("sampler `{}` draws from table number {}, but there are {} tables",
                            source.name, source.table.value, size()));
  }
  const TableOptions& table = options(source.table);
  if (table.rotated) {
    throw Error(fmt::format(
        "sampler `{}` draws from table `{}`, which is rotated; choose another placement",
        source.name, table.model().name));
  }
  const uint64_t end = source.distribution->first().value + source.distribution->count();
  if (!table.spec.sparse() && end > table.spec.rows) {
    throw Error(fmt::format("sampler `{}` draws keys up to {} from table `{}`, which has {} rows",
                            source.name, end - 1, table.spec.name, table.spec.rows));
  }
  const bool is_local = tables_[source.table.value]->is_local;
  const SamplingRule rule = sampling().rule_for(source, is_local);
  if (rule.kind == SamplingRule::Kind::local && table.staleness.strict && !is_local) {
    throw Error(
        fmt::format("table `{}` uses strict synchronisation, which must be deterministic, but "
                    "sampling `{}` depends on which rows have arrived; use independent or pool",
                    table.spec.name, rule.name()));
  }
}

void TableSet::load(RowSource& source) {
  for (const auto& table : tables_) {
    const TableId model_table = model_table_of(table->id);
    if (table->rotated) table::load_rotated(*table, model_table, source);
    for (uint32_t number = 0; table->store && number < table->homes.size(); ++number) {
      table::Partition* const partition = table->store->partition(number);
      if (partition)
        table::load_partition(*partition, number, table->options.spec, model_table, source);
    }
  }
}

TableId TableSet::find(std::string_view name) const {
  for (TableId id{0}; id.value < size(); ++id.value) {
    if (options(id).spec.name == name) return id;
  }
  throw Error(fmt::format("there is no table `{}` in this job", name));
}

bool TableSet::rotated() const {
  return std::ranges::any_of(setup_.tables, [](auto& table) { return table.rotated.has_value(); });
}

const TableSpec& TableSet::model_spec(TableId model_table) const {
  return setup_.tables[model_starts_[model_table.value]].model();
}

TableId TableSet::model_table_of(TableId table) const {
  const auto next = std::ranges::upper_bound(model_starts_, table.value);
  return TableId{static_cast<uint32_t>(next - model_starts_.begin()) - 1};
}

std::span<const std::unique_ptr<table::NodeTable>> TableSet::parts_of(TableId model_table) const {
  const uint32_t first = model_starts_[model_table.value];
  return std::span(tables_).subspan(first, model_starts_[model_table.value + 1] - first);
}

std::vector<PartitionView> TableSet::owned_partitions(TableId model_table) const {
  std::vector<PartitionView> views;
  for (const auto& table : parts_of(model_table)) {
    if (table->rotated) {
      const std::lock_guard guard(table->rotated->mutex);
      for (uint32_t number = 0; const table::RotatedPartition& partition : table->rotated->all) {
        if (partition.owned)
          views.push_back(table::view_of_rotated(table->options, number, partition.working));
        ++number;
      }
      continue;
    }
    const auto guard = table->store->lock_shared();
    for (uint32_t number = 0; number < table->homes.size(); ++number) {
      if (const auto* partition = table->store->owned(number)) views.push_back(partition->view());
    }
  }
  return views;
}

// An owner's copy has changes since its last snapshot, so it counts as one version later.
std::vector<TableSet::PartitionCopy> TableSet::partition_copies(TableId model_table) const {
  std::vector<PartitionCopy> copies;
  uint32_t id = 0;
  for (const auto& table : parts_of(model_table)) {
    for (uint32_t number = 0; number < table->homes.size(); ++number, ++id) {
      if (table->rotated) {
        const table::RotatedPartition& partition = table->rotated->all[number];
        if (!partition.owned && !partition.retains) continue;
        const auto& buffer = partition.owned ? partition.working : partition.retained;
        copies.push_back({id, partition.version + partition.owned,
                          table::view_of_rotated(table->options, number, buffer)});
      } else if (table::Partition* const partition = table->store->partition(number)) {
        const auto guard = table->store->lock();
        partition->materialise();
        const bool owned = table->store->owned(number) != nullptr;
        copies.push_back({id, partition->state.version + owned, partition->view()});
      }
    }
  }
  return copies;
}

uint32_t TableSet::partition_count(TableId model_table) const {
  size_t count = 0;
  for (const auto& table : parts_of(model_table)) count += table->homes.size();
  return static_cast<uint32_t>(count);
}

TableSet::Memory TableSet::memory() const {
  Memory memory{.cache_bytes = step_bytes.used};
  for (const auto& table : tables_) {
    if (table->rotated) {
      const std::lock_guard guard(table->rotated->mutex);
      for (const table::RotatedPartition& partition : table->rotated->all) {
        const uint64_t bytes = uint64_t{table->format.length()} * sizeof(float);
        if (partition.owned) memory.owned_bytes += bytes;
        if (partition.retains) memory.backup_bytes += bytes;
      }
      continue;
    }
    for (const auto& cache : table->caches) {
      const auto guard = cache->lock_shared();
      memory.cache_bytes += cache->bytes();
    }
    const auto guard = table->store->lock_shared();
    memory.owned_bytes += table->store->owned_bytes() + table->store->bytes_of_push_counts();
    memory.backup_bytes += table->store->backup_bytes();
  }
  return memory;
}

uint64_t TableSet::relocations(TableId table) const { return (*this)[table].relocations; }

TableSet::Holding TableSet::holding(TableId id, Key key) const {
  const table::NodeTable& table = (*this)[id];
  if (table.rotated) {
    const table::RotatedPartition& partition = table.rotated->all[key.value];
    return partition.owned ? Holding::exclusive : partition.working ? Holding::copy : Holding::none;
  }
  if (table.store->owned(table.store->partitioning().partition_of(key))) {
    table::OwnedRow row;
    table.store->find({&key, 1}, {&row, 1});
    return row.flags && row.has(table::OwnedRow::kLeased) ? Holding::leased_out
                                                          : Holding::exclusive;
  }
  for (const auto& cache : table.caches) {
    const uint32_t slot = cache->find(key);
    if (slot == table::RowCache::kNoSlot) continue;
    return cache->entry(slot).state == table::CacheEntry::State::leased ? Holding::exclusive
                                                                        : Holding::copy;
  }
  return Holding::none;
}

}  // namespace hemiola
