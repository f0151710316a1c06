// The sizes of rows and the way that questions and answers are compared, which both follow from the
// scorer (the formula for a triple's score, kge.h).
#pragma once

#include <cstdint>

#include "hemiola/core/types.h"
#include "models/kge/kernels.h"
#include "models/kge/kge.h"

namespace hemiola {

inline constexpr TableId kKgeEntities{0};
inline constexpr TableId kKgeRelations{1};

struct KgeTriple {
  uint32_t head = 0;
  uint32_t relation = 0;
  uint32_t tail = 0;
};

// The two questions of a triple: (h, r, ?) and (?, r, t).
enum class KgeSide : uint8_t { tail, head };
inline constexpr KgeSide kKgeSides[] = {KgeSide::tail, KgeSide::head};

struct KgeShape {
  KgeScorer scorer = KgeScorer::complex;
  KgeMatch match = KgeMatch::dot;
  bool complex = false;  // rows have complex numbers
  bool reciprocal = false;
  size_t dim = 0;
  size_t values = 0;           // of an entity's row
  size_t relation_values = 0;  // of a relation's row
  // Floats of a relation in spread form, in which the phases of rotate are expanded to complex
  // numbers.
  size_t spread = 0;
  uint32_t entities = 0;
  uint32_t relations = 0;  // in the data; with reciprocal the table has twice as many

  KgeShape(const KgeOptions& options, uint32_t entities, uint32_t relations);

  uint32_t relation_rows() const { return reciprocal ? 2 * relations : relations; }
  uint32_t relation_row(KgeSide side, uint32_t relation) const {
    return reciprocal && side == KgeSide::head ? relations + relation : relation;
  }
  // Floats between two rows of a scratch matrix with n columns: whole panels, and not a power of
  // two, so that rows do not compete for the same cache lines.
  static size_t ld(size_t n) { return (n + 31) / 32 * 32 + 16; }
  static size_t panels(size_t n) { return (n + 31) / 32 * 32; }
};

}  // namespace hemiola
