// The shape of a knowledge graph embedding (KGE) model: the sizes of its embeddings, and how a
// question such as (head, relation, ?) is compared with a candidate answer. Both follow from the
// scorer, which is the formula for a triple's score (kge.h).
#pragma once

#include <cstdint>

#include "hemiola/core/types.h"
#include "models/kge/kernels.h"
#include "models/kge/kge.h"

namespace hemiola {

// The model's two tables (matrices of parameters), in which each row holds one embedding.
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
  KgeScorer scorer = KgeScorer::complex;  // the default is ComplEx
  // A question is turned into a vector. This says how that vector is compared with a candidate's
  // embedding: by dot product or by a distance.
  KgeMatch match = KgeMatch::dot;
  bool complex = false;        // embeddings consist of complex numbers
  bool reciprocal = false;     // questions about heads have relation rows of their own
  size_t dim = 0;              // numbers, real or complex, in an entity's embedding
  size_t values = 0;           // floats in an entity's embedding
  size_t relation_values = 0;  // floats in a relation's embedding
  // The number of floats of a relation in the form in which the compute kernels (kernels.h) use it.
  // This differs from relation_values only for RotatE, whose angles are expanded to complex
  // numbers.
  size_t expanded_relation_values = 0;
  uint32_t entities = 0;   // how many there are in the data
  uint32_t relations = 0;  // the number in the data; with `reciprocal`, each has two rows

  KgeShape(const KgeOptions& options, uint32_t entities, uint32_t relations);

  uint32_t relation_rows() const { return reciprocal ? 2 * relations : relations; }
  uint32_t relation_row(KgeSide side, uint32_t relation) const {
    return reciprocal && side == KgeSide::head ? relations + relation : relation;
  }
  // ld() is the leading dimension (the row stride, in floats) of a scratch matrix with n columns.
  // The kernels write whole panels (groups of up to 32 columns), so panels() rounds n up to a
  // multiple of 32. ld() adds 16 to that, so that the stride is not a power of two and rows do not
  // compete for the same cache sets.
  static size_t ld(size_t n) { return (n + 31) / 32 * 32 + 16; }
  static size_t panels(size_t n) { return (n + 31) / 32 * 32; }
};

}  // namespace hemiola
