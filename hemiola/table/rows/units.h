// Which updates each row contains: this makes every update count exactly once when an owner fails.
//
// A unit is the update of one row by one batch. The node that made it, its origin, keeps the batch
// until it need not be sent again (table/survival/journal.h). As long as that may be, the row's
// owner remembers the unit. When a row comes back from a backup, origins send again what they kept,
// and the new owner adds only the units that the row lacks.
#pragma once

#include <cstdint>
#include <deque>
#include <vector>

#include "hemiola/core/memory/arena.h"
#include "hemiola/core/types.h"

namespace hemiola {

// Compares numbers that wrap around after 32 bits.
constexpr bool is_later(uint32_t a, uint32_t b) { return static_cast<int32_t>(a - b) > 0; }

struct Unit {
  NodeId origin;
  uint32_t batch = 0;  // the origin's number; for a migration the row's number of moves

  friend constexpr bool operator==(Unit, Unit) = default;
};

// The units in the rows of one table that a node owns, in order of arrival. Costs 4 bytes per key
// that ever had one, and 24 per unit until its origin has dropped it.
class UnitLog {
 public:
  struct Entry {
    Key key;
    uint32_t before = 0;  // place + 1 of the key's previous entry
    Unit unit;
    bool migration = false;  // not an update: `origin` gave the row away and remembers it
    bool told = false;       // the origin knows that it is safe, or another node will tell it
  };

  explicit UnitLog(uint32_t keys) : last_(keys) {}

  void add(Key key, Unit unit, bool migration = false, bool told = false);

  // Calls f(entry) for the units in the row, the latest first.
  template <class F>
  void each(Key key, F&& f) {
    uint32_t next = last_[key.value];
    for (size_t at = place(next); at < entries_.size(); at = place(next)) {
      Entry& entry = entries_[at];
      if (entry.key != key) return;
      f(entry);
      next = entry.before;
    }
  }

  [[gnu::always_inline]] void prefetch(Key key) const {
    if (key.value < last_.size()) __builtin_prefetch(&last_[key.value]);
  }

  // The row moves away; its new owner reports its units from now on.
  void move_away(Key key);

  // Entries have the places [first(), end()).
  uint64_t first() const { return first_; }
  uint64_t end() const { return first_ + entries_.size(); }
  size_t size() const { return entries_.size(); }
  Entry& at(uint64_t place) { return entries_[place - first_]; }

  // Forgets the oldest entries that no origin keeps any more. low: by origin, the number below
  // which it has dropped all batches.
  void prune(const std::vector<uint32_t>& low);

 private:
  size_t place(uint32_t next) const {
    return next == 0 ? SIZE_MAX : static_cast<uint32_t>(next - 1 - static_cast<uint32_t>(first_));
  }

  std::deque<Entry> entries_;
  uint64_t first_ = 0;    // place of entries_.front()
  Arena<uint32_t> last_;  // by key: place + 1 of its last entry, in 32 bits
};

}  // namespace hemiola
