// A table's *placement* decides which nodes besides the owner hold a row, and for how long. Except
// under "rotate", a move is a lease and does not change the owner.
//
//   static      rows stay with their owners; other nodes cache them while they use them
//   relocate    a row moves to the node that announced it last (Lapse)
//   replicate   rows stay; each node keeps copies of all rows it has used, or of its N hottest
//   nups        each node keeps copies of its hottest rows; the other rows move (NuPS)
//   intent      a row moves if only one node wants it, and is copied if several do (AdaPM)
//   rotate      whole partitions move and change owner (TableOptions::rotated)
//
// Lapse, NuPS and AdaPM are the systems of these papers, in this order: Renz-Wieland et al.,
// "Dynamic Parameter Allocation in Parameter Servers", VLDB 2020; "NuPS", SIGMOD 2022; "Good
// Intentions: Adaptive Parameter Management via Intent Signaling", CIKM 2023.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace hemiola {

struct Placement {
  // `fixed` is the placement "static", whose name is a keyword in C++.
  enum class Kind : uint8_t { fixed, relocate, replicate, nups, intent, rotate };
  // Special values of `hot`.
  static constexpr uint32_t kAll = UINT32_MAX;
  static constexpr uint32_t kByThreshold = 0;

  Kind kind = Kind::fixed;
  // For `replicate` and `nups`: how many of its most used rows each node keeps (cache/hot_rows.h).
  // With kAll it keeps every row from its first use on.
  uint32_t hot = kByThreshold;

  bool moves() const { return adapts() && kind != Kind::replicate; }
  bool rotates() const { return kind == Kind::rotate; }
  bool replicates() const { return kind == Kind::replicate || kind == Kind::nups; }
  bool adapts() const { return kind != Kind::fixed; }

  std::string name() const;  // "static", "replicate", "replicate(100)", "nups", "nups(100)", ...
  friend bool operator==(const Placement&, const Placement&) = default;
};

// The inverse of Placement::name(). Throws Error for any other text.
Placement parse_placement(std::string_view text);

}  // namespace hemiola
