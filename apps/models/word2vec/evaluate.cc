#include "models/word2vec/evaluate.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <limits>
#include <numeric>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/kernels/vec.h"

namespace hemiola {
namespace {

constexpr uint32_t kWordsInPart = 2048;
constexpr size_t kAnalogiesAtOnce = 512;

// Copies of some rows, scaled to length 1, with `dim` floats each.
std::vector<float> unit_rows(TableId table, std::span<const Key> keys, size_t dim,
                             Parameters& params) {
  std::vector<float*> at(keys.size());
  if (const auto direct = params.direct(table)) {
    for (size_t i = 0; i < keys.size(); ++i) {
      at[i] = direct->base + size_t{keys[i].value} * direct->stride;
    }
  } else {
    params.rows(table, keys, Access::read, at);
  }
  std::vector<float> rows(keys.size() * dim);
  for (size_t i = 0; i < keys.size(); ++i) {
    float* row = rows.data() + i * dim;
    vec().copy(row, at[i], dim);
    const float length = std::sqrt(vec().dot(row, row, dim));
    for (size_t c = 0; c < dim && length > 0; ++c) row[c] /= length;
  }
  return rows;
}

// Ranks from 1; equal values share their mean rank.
std::vector<double> ranks(std::span<const double> values) {
  std::vector<size_t> order(values.size());
  std::iota(order.begin(), order.end(), size_t{0});
  std::sort(order.begin(), order.end(), [&](size_t a, size_t b) { return values[a] < values[b]; });
  std::vector<double> rank(values.size());
  for (size_t i = 0, end = 0; i < order.size(); i = end) {
    for (end = i; end < order.size() && values[order[end]] == values[order[i]];) ++end;
    const double mean = static_cast<double>(i + 1 + end) / 2;
    for (size_t k = i; k < end; ++k) rank[order[k]] = mean;
  }
  return rank;
}

}  // namespace

double spearman(std::span<const double> a, std::span<const double> b) {
  HEMIOLA_CHECK(a.size() == b.size());
  const auto x = ranks(a), y = ranks(b);
  const double middle = (static_cast<double>(a.size()) + 1) / 2;
  double xy = 0, xx = 0, yy = 0;
  for (size_t i = 0; i < x.size(); ++i) {
    xy += (x[i] - middle) * (y[i] - middle);
    xx += (x[i] - middle) * (x[i] - middle);
    yy += (y[i] - middle) * (y[i] - middle);
  }
  return xx > 0 && yy > 0 ? xy / std::sqrt(xx * yy) : 0;
}

// For each analogy: the vector b - a + c, and its product with d. A word with a larger product
// ranks above d.
struct WordEvaluation::Targets {
  std::vector<float> target;
  std::vector<float> answer_score;
};

WordEvaluation::WordEvaluation(const WordQuestions& questions, TableId table, uint32_t dim,
                               uint32_t words, uint32_t analogy_words,
                               const Word2VecKernels& kernels)
    : table_(table),
      dim_(dim),
      candidate_count_(std::min(words, analogy_words)),
      sets_(questions.similarity),
      kernels_(kernels) {
  const auto check = [&](uint32_t word) {
    if (word < words) return;
    throw Error(fmt::format(
        "word2vec: an evaluation question refers to word {}, but there are only {} words", word,
        words));
  };
  const auto add_analogies = [&](std::span<const Analogy> kind) {
    for (const Analogy& analogy : kind) {
      for (const uint32_t word : analogy) check(word);
      const bool common =
          std::ranges::all_of(analogy, [&](uint32_t w) { return w < candidate_count_; });
      if (common) analogies_.push_back(analogy);
    }
  };
  add_analogies(questions.semantic);
  semantic_ = analogies_.size();
  add_analogies(questions.syntactic);
  find_places();
  for (const SimilaritySet& set : sets_) {
    HEMIOLA_CHECK(set.pairs.size() == set.scores.size());
    for (const auto& pair : set.pairs) {
      for (const uint32_t word : pair) check(word);
      pairs_.push_back(pair);
    }
  }
}

void WordEvaluation::find_places() {
  std::vector<uint32_t> place(candidate_count_, UINT32_MAX);
  for (const Analogy& analogy : analogies_) {
    Analogy& places = places_.emplace_back();
    for (size_t i = 0; i < 4; ++i) {
      uint32_t& at = place[analogy[i]];
      if (at == UINT32_MAX) {
        at = static_cast<uint32_t>(question_words_.size());
        question_words_.push_back(Key{analogy[i]});
      }
      places[i] = at;
    }
  }
}

uint32_t WordEvaluation::parts() const {
  return 1 + (analogies_.empty() ? 0 : (candidate_count_ + kWordsInPart - 1) / kWordsInPart);
}

void WordEvaluation::evaluate(uint32_t part, Parameters& params, std::span<double> sums) const {
  HEMIOLA_CHECK(part < parts() && sums.size() == this->sums());
  if (part == 0) return compare(params, sums.subspan(analogies_.size()));
  const uint32_t first = (part - 1) * kWordsInPart;
  rank(first, std::min(candidate_count_, first + kWordsInPart), params,
       sums.first(analogies_.size()));
}

void WordEvaluation::compute_targets(Parameters& params, Targets& targets) const {
  const auto rows = unit_rows(table_, question_words_, dim_, params);
  targets.target.resize(analogies_.size() * dim_);
  targets.answer_score.resize(analogies_.size());
  for (size_t q = 0; q < analogies_.size(); ++q) {
    const auto row = [&](size_t i) { return rows.data() + size_t{places_[q][i]} * dim_; };
    float* target = targets.target.data() + q * dim_;
    for (size_t c = 0; c < dim_; ++c) target[c] = row(1)[c] - row(0)[c] + row(2)[c];
    kernels_.dots(row(3), target, dim_, 1, dim_, &targets.answer_score[q]);
    // a, b and c cannot be answers, so an analogy in which d is one of them counts as wrong.
    const Analogy& analogy = analogies_[q];
    if (std::find(analogy.begin(), analogy.begin() + 3, analogy[3]) != analogy.begin() + 3) {
      targets.answer_score[q] = -std::numeric_limits<float>::infinity();
    }
  }
}

// Adds to each analogy's sum how many of the words [first, last) are better than its answer.
void WordEvaluation::rank(uint32_t first, uint32_t last, Parameters& params,
                          std::span<double> sums) const {
  Targets targets;
  compute_targets(params, targets);
  std::vector<Key> keys;
  for (uint32_t w = first; w < last; ++w) keys.push_back(Key{w});
  const auto rows = unit_rows(table_, keys, dim_, params);
  std::vector<float> products(kAnalogiesAtOnce);
  for (size_t q = 0; q < analogies_.size(); q += kAnalogiesAtOnce) {
    const size_t n = std::min(kAnalogiesAtOnce, analogies_.size() - q);
    for (uint32_t w = first; w < last; ++w) {
      kernels_.dots(rows.data() + size_t{w - first} * dim_, targets.target.data() + q * dim_, dim_,
                    n, dim_, products.data());
      for (size_t i = 0; i < n; ++i) {
        if (products[i] <= targets.answer_score[q + i]) continue;
        const Analogy& analogy = analogies_[q + i];
        if (!std::ranges::contains(analogy, w)) ++sums[q + i];
      }
    }
  }
}

void WordEvaluation::compare(Parameters& params, std::span<double> sums) const {
  std::vector<Key> keys;
  for (const auto& [a, b] : pairs_) keys.insert(keys.end(), {Key{a}, Key{b}});
  const auto rows = unit_rows(table_, keys, dim_, params);
  for (size_t i = 0; i < pairs_.size(); ++i) {
    const float* a = rows.data() + 2 * i * dim_;
    sums[i] += vec().dot(a, a + dim_, dim_);
  }
}

std::vector<Metric> WordEvaluation::metrics(std::span<const double> sums) const {
  std::vector<Metric> metrics;
  const auto add_accuracy = [&](const char* name, size_t from, size_t to) {
    if (from == to) return;
    const auto part = sums.subspan(from, to - from);
    const auto correct = static_cast<double>(std::count(part.begin(), part.end(), 0.0));
    metrics.push_back({name, correct / static_cast<double>(to - from)});
  };
  add_accuracy("analogy", 0, analogies_.size());
  add_accuracy("semantic", 0, semantic_);
  add_accuracy("syntactic", semantic_, analogies_.size());
  size_t at = analogies_.size();
  for (const SimilaritySet& set : sets_) {
    const std::vector<double> scores(set.scores.begin(), set.scores.end());
    if (!scores.empty()) {
      metrics.push_back({set.name, spearman(sums.subspan(at, scores.size()), scores)});
    }
    at += scores.size();
  }
  return metrics;
}

}  // namespace hemiola
