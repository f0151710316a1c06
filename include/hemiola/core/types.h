// Distinct types for identifiers and times, so that passing one for another does not compile. Times
// do not use std::chrono's clocks, because the simulator's time is virtual.
#pragma once

#include <compare>
#include <cstdint>
#include <functional>
#include <limits>

namespace hemiola {

// Ids with different tags cannot be converted to each other or compared.
template <class Tag, class Rep>
struct Id {
  using Value = Rep;

  Rep value{};

  constexpr Id() = default;
  constexpr explicit Id(Rep v) : value(v) {}

  friend constexpr bool operator==(Id, Id) = default;
  friend constexpr auto operator<=>(Id, Id) = default;
};

// A node keeps its NodeId for the life of its process. Protocols also use this type for a node's
// position in the membership, which can change.
using NodeId = Id<struct NodeTag, uint32_t>;
using WorkerId = Id<struct WorkerTag, uint32_t>;        // index of a worker in the whole job
using TableId = Id<struct TableTag, uint32_t>;          // index in the job's list of tables
using Key = Id<struct KeyTag, uint64_t>;                // the id of a row in a table
using Generation = Id<struct GenerationTag, uint32_t>;  // grows when the set of nodes changes

// A worker's count of steps. At a barrier it reports kClockNever, so that the staleness bound makes
// nobody wait for it.
using Clock = Id<struct ClockTag, int32_t>;
inline constexpr Clock kClockNever{std::numeric_limits<int32_t>::max()};

constexpr Clock operator+(Clock c, int32_t n) { return Clock{c.value + n}; }

// Durations and points in time, in nanoseconds. An Instant counts from the start of the node's
// event loop, or of the simulation.
struct Duration {
  int64_t ns = 0;

  friend constexpr auto operator<=>(Duration, Duration) = default;
  constexpr double seconds() const { return static_cast<double>(ns) * 1e-9; }
};

struct Instant {
  int64_t ns = 0;

  friend constexpr auto operator<=>(Instant, Instant) = default;
};

constexpr Duration nanoseconds(int64_t n) { return {n}; }
constexpr Duration microseconds(int64_t n) { return {n * 1'000}; }
constexpr Duration milliseconds(int64_t n) { return {n * 1'000'000}; }
constexpr Duration seconds(double n) { return {static_cast<int64_t>(n * 1e9)}; }

constexpr Duration operator+(Duration a, Duration b) { return {a.ns + b.ns}; }
constexpr Duration operator-(Duration a, Duration b) { return {a.ns - b.ns}; }
constexpr Duration operator-(Instant a, Instant b) { return {a.ns - b.ns}; }
constexpr Instant operator+(Instant a, Duration d) { return {a.ns + d.ns}; }

}  // namespace hemiola

template <class Tag, class Rep>
struct std::hash<hemiola::Id<Tag, Rep>> {
  size_t operator()(hemiola::Id<Tag, Rep> id) const { return std::hash<Rep>{}(id.value); }
};
