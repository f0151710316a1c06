// Evaluates word vectors by analogies, and by comparing the cosines of pairs of words with the
// similarities that people have given them. A word is identified by its index in the vocabulary.
//
// The analogy "a is to b as c is to d" is answered correctly if, of all words except a, b and c, d
// has the largest cosine with b - a + c. All vectors are first scaled to length 1 (3CosAdd:
// Mikolov, Yih, Zweig: "Linguistic Regularities in Continuous Space Word Representations", NAACL
// 2013). The vocabulary is divided into parts that workers evaluate separately. Each part counts
// how many of its words have a larger cosine than d, and the counts are added up.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "models/task.h"
#include "models/word2vec/kernels.h"

namespace hemiola {

// Pairs of words, with the scores that people gave for their similarity.
struct SimilaritySet {
  std::string name;  // the name under which the result is reported, such as "ws353"
  std::span<const std::array<uint32_t, 2>> pairs;
  std::span<const float> scores;  // by pair
};

// The test data, which must outlive the WordEvaluation. Semantic analogies are about meaning
// (Paris, France, Rome, Italy), and syntactic ones about grammar (big, bigger, cold, colder).
struct WordQuestions {
  std::span<const std::array<uint32_t, 4>> semantic;  // a, b, c, d
  std::span<const std::array<uint32_t, 4>> syntactic;
  std::vector<SimilaritySet> similarity;
};

class WordEvaluation {
 public:
  // `table` is the matrix of parameters with the vectors: `words` rows of `dim` floats. Only words
  // with an index below `analogy_words` can be answers, and an analogy is left out unless all four
  // of its words have such an index. Throws Error if `questions` has an index that is not below
  // `words`. `kernels` has the vectorised loops that compute dot products.
  WordEvaluation(const WordQuestions& questions, TableId table, uint32_t dim, uint32_t words,
                 uint32_t analogy_words, const Word2VecKernels& kernels);

  // evaluate() reads the vectors from `params`, and adds the results of one part to `sums`, which
  // has an entry for each analogy and each pair. Part 0 is an extra part that adds the cosines of
  // the pairs. Every other part is a range of the vocabulary, and adds its counts for the
  // analogies. metrics() computes the accuracies and correlations from the total over all parts.
  uint32_t parts() const;
  size_t sums() const { return analogies_.size() + pairs_.size(); }
  void evaluate(uint32_t part, Parameters& params, std::span<double> sums) const;
  std::vector<Metric> metrics(std::span<const double> sums) const;

  size_t analogies() const { return analogies_.size(); }

 private:
  using Analogy = std::array<uint32_t, 4>;
  struct Targets;  // the results of compute_targets()

  // Collects the words of the analogies in question_words_, and their indices there in places_.
  void find_places();
  // Computes b - a + c for each analogy, and its dot product with d.
  void compute_targets(Parameters& params, Targets& targets) const;
  // Counts for each analogy the words in [first, last) that have a larger cosine than d.
  void rank(uint32_t first, uint32_t last, Parameters& params, std::span<double> sums) const;
  // Adds the cosine of each of pairs_ to `sums`.
  void compare(Parameters& params, std::span<double> sums) const;

  TableId table_;
  uint32_t dim_;
  uint32_t candidate_count_;                    // only words below this index can be answers
  std::vector<Analogy> analogies_;              // first the semantic ones
  size_t semantic_ = 0;                         // the number of semantic analogies
  std::vector<Key> question_words_;             // the words of all analogies, each once
  std::vector<Analogy> places_;                 // by analogy: indices into question_words_
  std::vector<std::array<uint32_t, 2>> pairs_;  // the pairs of all of sets_
  std::vector<SimilaritySet> sets_;
  const Word2VecKernels& kernels_;
};

// Spearman's rank correlation. Equal values share their mean rank; 0 if a list is constant.
double spearman(std::span<const double> a, std::span<const double> b);

}  // namespace hemiola
