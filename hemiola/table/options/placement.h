// Placement: which nodes besides its owner hold a row, and for how long.
//
// A remote access costs far more than a local one, and the best remedy depends on how a model uses
// its rows. All placements share one mechanism. A row has exactly one owner. The *hottest* rows are
// those that are used most. A node announces which rows it will use, which is called an *intent*
// (cache/intents.h), and then either gets copies that are kept fresh while the intent lasts, or the
// rows *move* to it. A move is a lease: the node changes the row as if it were its own, until the
// owner recalls it for another node.
//
//   static      the key determines the owner; copies stay fresh while they are used
//   relocate    a row moves to the node that announced it last (Lapse)
//   replicate   rows stay; every node holds copies of all, or of the N hottest
//   nups        every node holds copies of the hottest rows; the others move (NuPS)
//   intent      a row moves to the only node that wants it; several nodes get copies (AdaPM)
//   rotate      as relocate, but whole partitions of a table move (TableOptions::rotated)
//
// Sources: Renz-Wieland et al., "Dynamic Parameter Allocation in Parameter Servers", VLDB 2020;
// "NuPS", SIGMOD 2022; "Good Intentions: Adaptive Parameter Management via Intent Signaling", CIKM
// 2023.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace hemiola {

struct Placement {
  enum class Kind : uint8_t { fixed, relocate, replicate, nups, intent, rotate };
  static constexpr uint32_t kAll = UINT32_MAX;
  static constexpr uint32_t kCounted = 0;

  Kind kind = Kind::fixed;
  // For `replicate` and `nups`: how many of the most used rows every node holds. With kCounted, it
  // holds those that are used far more often than the others.
  uint32_t hot = kCounted;

  // Rows may move to the nodes that use them.
  bool moves() const { return adapts() && kind != Kind::replicate; }
  bool rotates() const { return kind == Kind::rotate; }
  // Some or all rows are copied to every node.
  bool replicates() const { return kind == Kind::replicate || kind == Kind::nups; }
  // True for every placement but "static" (Kind::fixed).
  bool adapts() const { return kind != Kind::fixed; }

  std::string name() const;  // "static", "replicate", "replicate(100)", "nups", "nups(100)", ...
  friend bool operator==(const Placement&, const Placement&) = default;
};

// Reads "static", "relocate", "replicate", "replicate(N)", "nups", "nups(N)", "intent", "rotate";
// throws Error that lists them.
Placement parse_placement(std::string_view text);

}  // namespace hemiola
