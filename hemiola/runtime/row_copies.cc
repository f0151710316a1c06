#include "hemiola/guest/memory.h"

#include <algorithm>
#include <bit>
#include <cstring>

#include "hemiola/core/check.h"
#include "hemiola/core/finite.h"
#include "hemiola/core/random.h"
#include "hemiola/kernels/vec.h"

namespace hemiola::guest {
namespace {

constexpr size_t kReplicaRow = 256;
constexpr uint64_t kMostRows = UINT32_MAX - 1, kLongestRow = 1 << 24;
constexpr uint32_t kStamps = 1 << 22;  // floats add and subtract such numbers exactly
constexpr size_t kRecentCopies = 16;
constexpr size_t kLine = 16;  // floats in a cache line
constexpr size_t kAhead = 4;

std::string init_text(const Init& init) {
  const std::string a = text_of(Written(double{init.rule.a}));
  const std::string b = text_of(Written(double{init.rule.b}));
  if (init.values) return "values with hash " + std::to_string(fingerprint_of(*init.values) >> 32);
  if (init.rule.kind == Initialiser::Kind::normal) return "normal(" + b + ")";
  return init.rule.kind == Initialiser::Kind::uniform ? "uniform(" + a + ", " + b + ")" : a;
}

void check(const TableSpec& spec, const Keys& keys) {
  const int64_t last = spec.rows - 1;
  uint64_t signs = 0;
  for (const int64_t key : keys.all) signs |= key | (last - static_cast<uint64_t>(key));
  if (signs >> 63 == 0) return;
  const auto [low, high] = std::ranges::minmax(keys.all);
  throw Error("table `" + spec.name + "` has no row " + std::to_string(low < 0 ? low : high) +
              ": its keys are 0 to " + std::to_string(last));
}

void prefetch(std::span<float* const> rows, size_t i, size_t length) {
  if (i + kAhead >= rows.size()) return;
  for (size_t c = 0; c < length; c += kLine) __builtin_prefetch(rows[i + kAhead] + c);
}

}  // namespace

TableId Memory::declare(const std::string& name, const TableShape& shape) {
  const auto refuse_if = [&](bool wrong, const std::string& what) {
    if (wrong) throw Error("`" + name + "` " + what);
  };
  const std::string size = std::to_string(shape.rows) + " rows of " + std::to_string(shape.length);
  refuse_if(seat_.was_used(), "is declared too late: declare all tables and replicas at the top");
  for (const Declared& t : tables_) refuse_if(t.spec.name == name, "is declared twice");
  refuse_if(shape.rows - 1 >= kMostRows || shape.length - 1 >= kLongestRow,
            "has " + size + " floats, but may have 1 to " + std::to_string(kMostRows) +
                " rows of 1 to " + std::to_string(kLongestRow));
  const auto& given = shape.init.values;
  refuse_if(given && given->size() != shape.rows * shape.length,
            "has " + size + " floats, but " + std::to_string(given ? given->size() : 0) +
                " initial values");
  const SyncOptions& sync = job_.sync;
  refuse_if(shape.exact && (sync.averages() || sync.coding.lossy() ||
                            sync.updates != SyncOptions::Updates::exact),
            "is exact, so it needs a scheme that adds (shared, bsp, ssp, essp, async), and neither "
            "sync.compress nor sync.updates=lockfree");
  refuse_if(shape.exact && sync.placement_of(name).adapts(),
            "is exact, so its rows must not move: set sync.placements." + name + "=static");

  const TableId id{static_cast<uint32_t>(tables_.size())};
  const auto length = static_cast<uint32_t>(shape.length);
  const uint32_t stamps =
      shape.exact && job_.survives() ? job_.most_nodes() * job_.cluster.workers : 0;
  TableSpec spec{name, static_cast<uint32_t>(shape.rows), length + 2 * stamps, length,
                 shape.init.rule};
  spec.init.seed = mix(job_.seed, id.value);
  if (given) spec.init.given = given->data();
  tables_.push_back({std::move(spec), shape.init, shape.exact});
  declared_ += "table " + std::to_string(id.value + 1) + " = " + name + ", " + size + " from " +
               init_text(shape.init) + (shape.exact ? ", exact\n" : "\n");
  return id;
}

void Memory::declare(const std::string& name, std::span<float> values) {
  if (values.empty()) throw Error("replica `" + name + "` has no values; give it its size first");
  if (is_alone()) {
    declare(name, TableShape{.rows = 1});
    return unshared_.push_back(values);
  }
  const size_t length = std::min(values.size(), kReplicaRow);
  const size_t count = (values.size() + length - 1) / length;
  std::vector<float> padded(count * length);
  std::ranges::copy(values, padded.begin());
  Replica replica{declare(name, {count, length, hemiola::values(std::move(padded))}), values};
  for (uint32_t k = 0; k < count; ++k) replica.keys.push_back(Key{k});
  replica.base.assign(values.begin(), values.end());
  replicas_.push_back(std::move(replica));
}

std::vector<TableSpec> Memory::specs() const {
  std::vector<TableSpec> all;
  for (const Declared& table : tables_) all.push_back(table.spec);
  if (all.empty()) all.push_back({"none", 1, 1});  // clocks and barriers are those of tables
  return all;
}

std::vector<std::pair<const float*, std::string>> Memory::buffers() const {
  std::vector<std::pair<const float*, std::string>> all;
  for (const Replica& r : replicas_) {
    all.emplace_back(r.values.data(), tables_[r.table.value].spec.name);
  }
  return all;
}

bool Memory::has_stamps() const {
  return std::ranges::any_of(tables_, [](auto& t) { return t.spec.values() < t.spec.row_length; });
}

Parameters& Memory::reading(Shift& shift) const {
  return changed ? shift.state.training() : shift.state.evaluation();
}

std::span<float* const> Memory::rows(Parameters& from, TableId table, std::span<const Key> keys,
                                     Access access) {
  rows_.resize(keys.size());
  if (!keys.empty()) from.rows(table, keys, access, rows_);
  return rows_;
}

std::span<const Key> Memory::keys_in(TableId table, const Keys& keys) {
  check(tables_[table.value].spec, keys);
  keys_.clear();
  for (const int64_t key : keys.all) keys_.push_back(Key{static_cast<uint32_t>(key)});
  return keys_;
}

void Memory::find_equal(TableId table, const Keys& keys, Copies& into) {
  check(tables_[table.value].spec, keys);
  const size_t n = keys.all.size(), count = tables_[table.value].spec.rows;
  const bool hashes = count > 16 * n;
  found_.assign(hashes ? std::bit_ceil(4 * n) : count, 0);
  const size_t mask = found_.size() - 1;
  into.keys.resize(n + 1);
  into.places.resize(n);
  uint32_t different = 0, place = 0, *found = found_.data(), *places = into.places.data();
  Key* const each = into.keys.data();
  const int64_t* const all = keys.all.data();
  for (size_t i = 0; i < n; places[i++] = place) {
    if (i > 0 && all[i] == all[i - 1]) continue;
    const Key key{static_cast<uint32_t>(all[i])};
    size_t at = hashes ? mix(key.value) & mask : key.value;
    while (hashes && found[at] != 0 && each[found[at] - 1] != key) at = (at + 1) & mask;
    // Without a branch, which could not be predicted.
    const uint32_t before = found[at], first = before == 0;
    each[different] = key;
    different += first;
    place = (found[at] = before + first * different) - 1;
  }
  into.keys.resize(different);
}

// The last row of a replica may be longer than what is left of `into`.
void Memory::read(Parameters& from, TableId table, std::span<const Key> keys,
                  std::span<float> into) {
  const size_t length = tables_[table.value].spec.values();
  const auto all = rows(from, table, keys, Access::read);
  const auto copy = vec().copy;
  for (size_t i = 0, at = 0; i < all.size(); ++i, at += length) {
    prefetch(all, i, length);
    copy(&into[at], all[i], std::min(length, into.size() - at));
  }
}

void Memory::push_edit(Shift& shift, TableId table, const std::shared_ptr<Copies>& copies) {
  if (copies->base) add(shift, table, copies->keys, copies->values, copies->base);
  if (copies.use_count() == 1) copies->base = nullptr;
}

void Memory::push_edits(Shift& shift) {
  for (TableId table{0}; table.value < tables_.size(); ++table.value) {
    auto& all = tables_[table.value].copies;
    for (const auto& copies : all) push_edit(shift, table, copies);
    if (all.size() > kRecentCopies) std::erase_if(all, [](auto& c) { return c.use_count() == 1; });
  }
}

// Pushes the edits that the guest has just let go, so that its next read has them.
std::shared_ptr<Memory::Copies> Memory::free_copies(Shift& shift, TableId table) {
  auto& all = tables_[table.value].copies;
  std::shared_ptr<Copies> found;
  for (const auto& copies : std::span(all).last(std::min(all.size(), kRecentCopies))) {
    if (copies.use_count() > 1) continue;
    push_edit(shift, table, copies);
    if (!found) found = copies;
  }
  return found ? found : all.emplace_back(std::make_shared<Copies>());
}

template <class Float>
RowsOf<Float> Memory::take(TableId table, const Keys& keys) {
  constexpr bool kEdits = !std::is_const_v<Float>;
  const bool races = job_.most_nodes() == 1 && job_.sync.updates == SyncOptions::Updates::lockfree;
  const bool in_place = kEdits && !job_.sync.averages() && (is_alone() || races);
  const TableSpec& spec = tables_[table.value].spec;
  RowsOf<Float> taken;
  taken.length_ = taken.stride_ = spec.values();
  taken.size_ = keys.all.size();
  seat_.with([&](Shift& shift) {
    if (replays) throw ReadTooLate();
    const auto copies = free_copies(shift, table);
    if (const auto own = in_place ? shift.state.training().direct(table) : std::nullopt) {
      check(spec, keys);
      copies->places.assign(keys.all.begin(), keys.all.end());
      taken.values_ = own->base;
      taken.stride_ = own->stride;
    } else {
      find_equal(table, keys, *copies);
      const size_t floats = copies->keys.size() * spec.values();
      auto& memory = copies->memory;
      memory.resize(std::max(memory.size(), (kEdits ? 2 : 1) * floats + kLine));
      const size_t ahead = -reinterpret_cast<uintptr_t>(memory.data()) / sizeof(float) % kLine;
      copies->values = {&memory[ahead], floats};
      read(reading(shift), table, copies->keys, copies->values);
      if (kEdits) std::ranges::copy(copies->values, copies->base = &memory[ahead + floats]);
      taken.values_ = copies->values.data();
    }
    taken.places_ = copies->places.data();
    taken.memory_ = copies;
  });
  return taken;
}

Pulled Memory::pull(TableId table, const Keys& keys) { return take<const float>(table, keys); }

Edited Memory::edit(TableId table, const Keys& keys) {
  if (!tables_[table.value].exact) return take<float>(table, keys);
  throw Error("`" + tables_[table.value].spec.name + "` is exact: use push(), not edit()");
}

std::vector<float> Memory::values(TableId table) {
  const TableSpec& spec = tables_[table.value].spec;
  seat_.with([&](Shift& shift) {
    if (replays) throw ReadTooLate();
    push_edits(shift);
  });
  std::vector<float> all(size_t{spec.rows} * spec.values());
  const size_t at_once = (size_t{1} << 20) / spec.row_length + 1;
  for (uint32_t k = 0; k < spec.rows;) {
    const auto into = std::span(all).subspan(size_t{k} * spec.values());
    for (keys_.clear(); k < spec.rows && keys_.size() < at_once; ++k) keys_.push_back(Key{k});
    seat_.with([&](Shift& shift) { read(reading(shift), table, keys_, into); });
  }
  return all;
}

// False: the row has this push already.
bool Memory::stamp(std::span<float> stamps) {
  const auto number = static_cast<float>(*block + 1);
  const auto nth = static_cast<float>(++pushed);
  for (size_t i = 0; i < stamps.size(); i += 2) {
    if (stamps[i] == number && stamps[i + 1] >= nth) return false;
  }
  stamps[2 * worker_] = number;
  stamps[2 * worker_ + 1] = nth;
  return true;
}

void Memory::add(Shift& shift, TableId table, std::span<const Key> keys,
                 std::span<const float> values, float* base, float times) {
  if (replays) return;
  const TableSpec& spec = tables_[table.value].spec;
  const size_t length = spec.values(), stamps = spec.row_length - length;
  if (stamps > 0 && (pushed + keys.size() > kStamps || *block >= kStamps)) {
    throw Error("`" + spec.name + "` is exact, so the job may have " + std::to_string(kStamps) +
                " blocks, each of which pushes so many rows; choose another size of blocks");
  }
  Parameters& to = shift.state.training();
  const auto all = rows(to, table, keys, Access::write);
  Latches& latches = to.latches(table);
  delta_.resize(length);
  const VecKernels& kernels = vec();
  for (size_t i = 0, at = 0; i < all.size(); ++i, at += length) {
    const size_t n = std::min(length, values.size() - at);
    prefetch(all, i, length);
    if (base && !kernels.take_delta(&values[at], base + at, delta_.data(), n)) continue;
    const LatchGuard guard(latches, all[i]);
    if (stamps > 0 && !stamp({all[i] + length, stamps})) continue;
    kernels.axpy(all[i], times, base ? delta_.data() : &values[at], n);
    changed = true;
  }
}

void Memory::push(TableId table, const Keys& keys, std::span<const float> deltas) {
  const TableSpec& spec = tables_[table.value].spec;
  if (deltas.size() != keys.all.size() * spec.values()) {
    throw Error("a push of " + std::to_string(deltas.size()) + " floats to " +
                std::to_string(keys.all.size()) + " rows of table `" + spec.name +
                "`: each row needs " + std::to_string(spec.values()));
  }
  if (tables_[table.value].exact && !block) {
    throw Error("`" + spec.name + "` is exact, so push to it only in blocks() or in once()");
  }
  const auto checked = keys_in(table, keys);
  seat_.with([&](Shift& shift) { add(shift, table, checked, deltas, nullptr); });
}

void Memory::intend(TableId table, const Keys& keys, uint32_t ticks) {
  const auto checked = keys_in(table, keys);
  seat_.attempt([&](Shift& s) { s.state.training().intend(table, checked, ticks, ticks + 1); });
}

void Memory::take_changes(Shift& shift) {
  push_edits(shift);
  for (Replica& r : replicas_) {
    if (r.taken) continue;
    if (r.shown) {  // rows of kReplicaRow floats have no gaps between them
      std::ranges::copy(r.values, r.shown->direct(r.table)->base);
    } else if (std::memcmp(r.values.data(), r.base.data(), r.values.size_bytes()) != 0) {
      // Rows of tables add what workers change, and a replica is their mean.
      const uint32_t among = job_.sync.averages() ? 1 : shift.tables.place().workers();
      add(shift, r.table, r.keys, r.values, r.base.data(), 1 / static_cast<float>(among));
    }
    r.taken = true;
  }
}

void Memory::require_finite_unshared() const {
  for (const std::span<const float> values : unshared_) require_finite(values);
}

void Memory::show_replicas(Shift& shift) {
  for (Replica& r : replicas_) {
    if (!r.taken) continue;
    read(reading(shift), r.table, r.keys, r.values);
    r.shown = job_.sync.averages() && changed ? &shift.state.training() : nullptr;
    if (!r.shown) std::ranges::copy(r.values, r.base.begin());
    r.taken = false;
  }
}

void Memory::end_shift() {
  for (Replica& r : replicas_) {
    if (r.shown) read(*std::exchange(r.shown, nullptr), r.table, r.keys, r.base);
  }
}

void Memory::touch(Shift& shift) {
  for (TableId table{0}; table.value < tables_.size(); ++table.value) {
    const Rows& held = shift.tables.rows(table);
    for (Key key{0}; !held.adapts() && key.value < held.partition().rows(); ++key.value) {
      if (held.owns(key))
        return void(rows(shift.state.training(), table, {&key, 1}, Access::write));
    }
  }
}

}  // namespace hemiola::guest
