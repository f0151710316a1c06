// The sizes of a KGE model's embeddings, and how questions are matched with answers. Both follow
// from the scorer.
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

// The two questions of a triple: `tail` is (head, relation, ?), and `head` is (?, relation, tail).
enum class KgeSide : uint8_t { tail, head };
inline constexpr KgeSide kKgeSides[] = {KgeSide::tail, KgeSide::head};

struct KgeShape {
  KgeScorer scorer = KgeScorer::complex;
  KgeMatch match = KgeMatch::dot;
  bool complex = false;        // embeddings consist of complex numbers
  bool reciprocal = false;     // questions about heads have relation rows of their own
  size_t dim = 0;              // numbers, real or complex, in an entity's embedding
  size_t values = 0;           // floats in an entity's embedding
  size_t relation_values = 0;  // floats in a relation's embedding
  // Floats in a relation's expanded form (questions.h).
  size_t expanded_relation_values = 0;
  uint32_t entities = 0;
  uint32_t relations = 0;  // the number in the data; with `reciprocal`, each has two rows

  KgeShape(const KgeOptions& options, uint32_t entities, uint32_t relations);

  uint32_t relation_rows() const { return reciprocal ? 2 * relations : relations; }
  uint32_t relation_row(KgeSide side, uint32_t relation) const {
    return reciprocal && side == KgeSide::head ? relations + relation : relation;
  }
  // The kernels write whole panels of up to 32 columns. The row stride ld() adds 16 floats, so that
  // it is not a power of two and rows do not compete for the same cache sets.
  static size_t ld(size_t n) { return (n + 31) / 32 * 32 + 16; }
  static size_t panels(size_t n) { return (n + 31) / 32 * 32; }
};

}  // namespace hemiola
