// Evaluates word vectors by analogies and by word similarities. "a is to b as c is to d" is correct
// if, of all words except a, b and c, d has the largest cosine with b - a + c, all vectors having
// length 1 (3CosAdd: Mikolov, Yih, Zweig, NAACL 2013).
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

// The data must outlive the WordEvaluation.
struct WordQuestions {
  std::span<const std::array<uint32_t, 4>> semantic;  // a, b, c, d
  std::span<const std::array<uint32_t, 4>> syntactic;
  std::vector<SimilaritySet> similarity;
};

class WordEvaluation {
 public:
  // Only the first `analogy_words` words can be answers, and analogies with other words are left
  // out. Throws Error if `questions` has an index that is not below `words`.
  WordEvaluation(const WordQuestions& questions, TableId table, uint32_t dim, uint32_t words,
                 uint32_t analogy_words, const Word2VecKernels& kernels);

  // `sums` has an entry for each analogy and each pair. Part 0 adds the cosines of the pairs. Every
  // other part counts the words in a range of the vocabulary that beat each analogy's answer.
  uint32_t parts() const;
  size_t sums() const { return analogies_.size() + pairs_.size(); }
  void evaluate(uint32_t part, Parameters& params, std::span<double> sums) const;
  std::vector<Metric> metrics(std::span<const double> sums) const;

  size_t analogies() const { return analogies_.size(); }

 private:
  using Analogy = std::array<uint32_t, 4>;
  struct Targets;

  void find_places();
  void compute_targets(Parameters& params, Targets& targets) const;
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
