// Filtered ranking, the standard evaluation of link prediction: the true answer to a question, such
// as (head, relation, ?), is ranked among all entities, except for the other answers that are known
// to be true.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "hemiola/core/memory/arena.h"
#include "hemiola/core/metric.h"
#include "hemiola/core/parameters.h"
#include "models/kge/questions.h"
#include "models/kge/rows.h"

namespace hemiola {

// All known answers to the questions of some triples.
class KgeFilter {
 public:
  KgeFilter() = default;
  // The questions are those of `asked`; the answers come from all three sets of `data`.
  KgeFilter(const KgeData& data, std::span<const TripleSpans> asked);

  // In ascending order, each once.
  std::span<const uint32_t> answers(KgeSide side, const KgeTriple& triple) const;

 private:
  uint64_t key(KgeSide side, uint32_t relation, uint32_t from) const;

  uint64_t entities_ = 0, relations_ = 0;
  std::vector<uint64_t> questions_;  // sorted
  std::vector<size_t> first_;        // where a question's answers begin
  std::vector<uint32_t> answers_;
};

// Computes mrr, hits1, hits3 and hits10 from ranks, using sums that start at zero.
struct KgeQuality {
  static constexpr size_t kSums = 5;

  static void add(std::span<double> sums, double rank);
  // `before` is a prefix for the names of the metrics. Returns none if no rank was added.
  static std::vector<Metric> metrics(std::span<const double> sums, const std::string& before = "");
};

// An answer's rank is 1 + the number of better entities + half the number of equal ones, without
// other known answers. One kernel scores all entities, so equal rows have exactly equal scores.
class KgeRanking {
 public:
  KgeRanking(const KgeShape& shape, const KgeKernels& kernels, const KgeFilter& filter)
      : shape_(shape), kernels_(kernels), questions_(shape, kernels), filter_(filter) {}

  // Returns the ranks of all tails, then those of all heads.
  std::vector<double> ranks(std::span<const KgeTriple> triples, Parameters& params);
  // The scores of the last triples, as answers to the questions about their tails.
  float score(size_t triple) const { return counts_[triple].score; }

 private:
  // What is known of a question's rank so far.
  struct Count {
    float score = 0;  // of the true answer
    uint32_t answer = 0;
    std::span<const uint32_t> known;  // known answers among the entities that are not scored yet
    int64_t above = 0, equal = 0;
  };

  void ask(std::span<const KgeTriple> triples, Parameters& params);
  void score_answers();
  // Scores questions first .. first + n - 1 against the columns that were packed last.
  void score(size_t first, size_t n, size_t columns);
  void pack(float* const* rows, size_t n);
  void compare(Count& count, const float* scores, uint32_t begin, size_t n) const;

  const KgeShape& shape_;
  const KgeKernels& kernels_;
  KgeQuestions questions_;
  const KgeFilter& filter_;
  size_t ld_ = 0, ld_scores_ = 0;
  std::vector<Count> counts_;
  std::vector<float*> answers_;
  std::vector<float> squares_;
  Arena<float> q_, columns_, scores_;
};

}  // namespace hemiola
