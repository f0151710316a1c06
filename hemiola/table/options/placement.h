// The rows of a parameter table (a matrix, such as one of embeddings) are spread over the nodes.
// The table's *placement* decides which other nodes hold a row, and for how long.
//
// A remote access costs far more than a local one, and the best remedy depends on how a model uses
// its rows. All placements but "rotate" share one mechanism. A row has exactly one *owner*, the
// node with its authoritative value. A node announces which rows it will use in which training
// steps, and that announcement is called an *intent* (cache/intents.h). The node then either gets
// cached copies that the owner keeps up to date during those steps, or the rows *move* to it. A
// move is a lease and does not change the owner. The node updates the row locally, and sends its
// changes back when the owner recalls the row for another node, if not before. The placements are
// as follows, where the *hottest* rows are those that are used most:
//
//   static      rows stay with their owners; other nodes cache them while they use them
//   relocate    a row moves to the node that announced it last (Lapse)
//   replicate   rows stay; each node keeps copies of all rows it has used, or of its N hottest
//   nups        each node keeps copies of its hottest rows; the other rows move (NuPS)
//   intent      a row moves if only one node wants it, and is copied if several do (AdaPM)
//   rotate      whole partitions (groups of rows) move and change owner (TableOptions::rotated)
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
  // For `replicate` and `nups`: how many of its most used rows each node keeps copies of. With kAll
  // it keeps every row from its first use on. With kByThreshold it counts intents and cache misses,
  // and keeps the rows that are used at least once per 50 training steps on average
  // (cache/hot_rows.h).
  uint32_t hot = kByThreshold;

  // Rows may move to the nodes that use them.
  bool moves() const { return adapts() && kind != Kind::replicate; }
  bool rotates() const { return kind == Kind::rotate; }
  // Each node keeps copies of all rows that it has used, or of its hottest ones.
  bool replicates() const { return kind == Kind::replicate || kind == Kind::nups; }
  // True for every placement but "static" (Kind::fixed).
  bool adapts() const { return kind != Kind::fixed; }

  std::string name() const;  // "static", "replicate", "replicate(100)", "nups", "nups(100)", ...
  friend bool operator==(const Placement&, const Placement&) = default;
};

// Reads "static", "relocate", "replicate", "replicate(N)", "nups", "nups(N)", "intent", "rotate";
// for any other text, throws an Error that lists these.
Placement parse_placement(std::string_view text);

}  // namespace hemiola
