// Placement: who owns a row and who holds copies of it, and when that changes.
//
// One mechanism, six settings. A row has one owner. A node that announces that it will use a row
// (intend) becomes its owner, or gets a copy that stays fresh while the intent lasts:
//
//   static      rows stay where their key says; copies stay fresh while they are used
//   relocate    a row moves to the node that announced it last (Lapse)
//   replicate   rows stay; every node holds copies of all, or of the N hottest
//   nups        every node holds copies of the hottest rows; the others move (NuPS)
//   intent      a row moves to the only node that wants it; several nodes get copies (AdaPM)
//   lend        as relocate, but a row is a whole piece of the model (TableOptions::lent)
//
// Sources: Renz-Wieland et al., "Dynamic Parameter Allocation in Parameter Servers", VLDB 2020;
// "NuPS", SIGMOD 2022; "Good Intentions: Adaptive Parameter Management via Intent Signaling",
// CIKM 2023.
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
  // replicate, nups: how many rows every node holds; kCounted: those used far more than others.
  uint32_t hot = kCounted;

  // Rows may change their owner.
  bool moves() const { return adapts() && kind != Kind::replicate; }
  bool rotates() const { return kind == Kind::rotate; }
  // Every node holds some of the rows.
  bool replicates() const { return kind == Kind::replicate || kind == Kind::nups; }
  // Anything but static.
  bool adapts() const { return kind != Kind::fixed; }

  std::string name() const;  // "static", "replicate", "replicate(100)", "nups", "nups(100)", ...
  friend bool operator==(const Placement&, const Placement&) = default;
};

// Reads "static", "relocate", "replicate", "replicate(N)", "nups", "nups(N)", "intent", "rotate";
// throws Error that lists them.
Placement parse_placement(std::string_view text);

}  // namespace hemiola
