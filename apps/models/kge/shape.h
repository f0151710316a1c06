// The shape of a knowledge graph embedding (KGE) model: the sizes of its rows, and how a question
// such as (head, relation, ?) is compared with a candidate answer. Both follow from the scorer,
// which is the formula for a triple's score (kge.h).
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
  bool complex = false;     // rows have complex numbers
  bool reciprocal = false;  // questions about heads have relation rows of their own
  size_t dim = 0;
  size_t values = 0;           // floats in an entity's embedding
  size_t relation_values = 0;  // floats in a relation's embedding
  // The floats of a relation as the kernels use it. This differs from relation_values only for
  // RotatE, whose angles are expanded to complex numbers.
  size_t spread = 0;
  uint32_t entities = 0;
  uint32_t relations = 0;  // in the data; with reciprocal the table has twice as many

  KgeShape(const KgeOptions& options, uint32_t entities, uint32_t relations);

  uint32_t relation_rows() const { return reciprocal ? 2 * relations : relations; }
  uint32_t relation_row(KgeSide side, uint32_t relation) const {
    return reciprocal && side == KgeSide::head ? relations + relation : relation;
  }
  // Floats between two rows of a scratch matrix with n columns. The kernels write whole panels
  // (groups of up to 32 columns), so panels() rounds n up. ld() adds 16, so that the distance is
  // not a power of two and rows do not compete for the same cache lines.
  static size_t ld(size_t n) { return (n + 31) / 32 * 32 + 16; }
  static size_t panels(size_t n) { return (n + 31) / 32 * 32; }
};

}  // namespace hemiola
