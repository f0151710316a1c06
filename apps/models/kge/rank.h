// Filtered ranking: the true answer to a question is ranked among all entities except the other
// known answers.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "hemiola/core/metric.h"
#include "hemiola/core/parameters.h"
#include "hemiola/unstable/core/memory/arena.h"
#include "models/kge/questions.h"
#include "models/kge/rows.h"

namespace hemiola {

// All known answers to the questions of some triples.
class KgeFilter {
 public:
  KgeFilter() = default;
  // Finds the answers to `asked` in the training, validation and test sets of `data`.
  KgeFilter(const KgeData& data, std::span<const TripleSpans> asked);

  // In ascending order, each once.
  std::span<const uint32_t> answers(KgeSide side, const KgeTriple& triple) const;

 private:
  // Encodes a question as one number. `from` is the entity that the question names.
  uint64_t key(KgeSide side, uint32_t relation, uint32_t from) const;

  uint64_t entities_ = 0, relations_ = 0;
  std::vector<uint64_t> questions_;  // sorted
  std::vector<size_t> first_;        // where a question's answers begin in answers_
  std::vector<uint32_t> answers_;
};

// Computes mrr, hits1, hits3 and hits10 from kSums running sums that start at zero.
struct KgeQuality {
  static constexpr size_t kSums = 5;

  static void add(std::span<double> sums, double rank);
  // Returns no metrics if no rank was added.
  static std::vector<Metric> metrics(std::span<const double> sums, const std::string& prefix = "");
};

// A rank is 1 + the number of entities with a higher score + half of those with the same score.
class KgeRanking {
 public:
  KgeRanking(const KgeShape& shape, const KgeKernels& kernels, const KgeFilter& filter)
      : shape_(shape), kernels_(kernels), questions_(shape, kernels), filter_(filter) {}

  // Returns the ranks of all tails, and then those of all heads.
  std::vector<double> ranks(std::span<const KgeTriple> triples, Parameters& params);
  // The score of the true tail of a triple, given by its index in the last call of ranks().
  float score(size_t triple) const { return counts_[triple].score; }

 private:
  // What is known of a question's rank so far.
  struct Count {
    float score = 0;  // of the true answer
    uint32_t answer = 0;
    std::span<const uint32_t> known;  // known answers among the entities that are not scored yet
    int64_t above = 0, equal = 0;     // entities with a higher score, and with the same score
  };

  void compute_vectors(std::span<const KgeTriple> triples, Parameters& params);
  void score_answers();  // sets Count::score of each question
  // Scores questions first .. first + n - 1 against the `columns` entities of the last pack(), into
  // scores_.
  void score(size_t first, size_t n, size_t columns);
  void pack(float* const* rows, size_t n);
  // Adds to `count` those of the entities begin .. begin + n - 1 that score at least as high as the
  // true answer and are not known answers.
  void compare(Count& count, const float* scores, uint32_t begin, size_t n) const;

  const KgeShape& shape_;
  const KgeKernels& kernels_;
  KgeQuestions questions_;
  const KgeFilter& filter_;
  size_t ld_ = 0, ld_scores_ = 0;  // the row strides of q_ and of scores_, in floats
  std::vector<Count> counts_;      // by question
  std::vector<float*> answers_;    // by question: the row of the true answer
  std::vector<float> squares_;     // squared norms of the packed entities, for the L2 distance
  Arena<float> q_, columns_, scores_;
};

}  // namespace hemiola
