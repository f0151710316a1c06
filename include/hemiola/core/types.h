// Distinct types for identifiers and times.
//
// Nodes, workers (training threads), tables (matrices of parameters) and their rows are all
// numbered with small integers, and passing one for another would compile silently. Each therefore
// has a type of its own, which costs nothing at run time.
//
//   Key key{7};              // construction is explicit
//   rows[key.value] = ...;   // and so is getting the number back
//
// Times do not use std::chrono's clocks, because the same code also runs in a simulator of the
// cluster, whose time is virtual.
#pragma once

#include <compare>
#include <cstdint>
#include <functional>
#include <limits>

namespace hemiola {

// Ids with different tags cannot be converted to each other or compared. `Rep` is the integer type
// that holds the number.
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
// position among the current nodes, which can change when another node fails or leaves.
using NodeId = Id<struct NodeTag, uint32_t>;
using WorkerId = Id<struct WorkerTag, uint32_t>;        // index of a worker in the whole job
using TableId = Id<struct TableTag, uint32_t>;          // index in the job's list of tables
using Key = Id<struct KeyTag, uint64_t>;                // the id of a row in a table
using Generation = Id<struct GenerationTag, uint32_t>;  // grows when the set of nodes changes

// A worker's logical clock, which counts its training steps. A staleness bound, which limits how
// far a worker may be ahead of the slowest one, is a difference of these clocks. A worker that
// waits at a barrier reports kClockNever, so that the staleness bound makes nobody wait for it.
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
