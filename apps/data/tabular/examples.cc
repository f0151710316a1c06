#include "data/tabular/examples.h"

#include <fmt/format.h>

#include <bit>
#include <cmath>
#include <limits>
#include <numeric>
#include <sstream>

#include "hemiola/error.h"

namespace hemiola {
namespace {

// A bit set that also gives the rank of each member in ascending order.
class NumberRanks {
 public:
  NumberRanks(const BigArray<uint32_t>& numbers, uint32_t end) : words_(end / 64 + 1) {
    for (const uint32_t n : numbers) words_[n / 64] |= bit(n);
    for (const uint64_t word : words_) {
      before_.push_back(count_);
      count_ += static_cast<uint32_t>(std::popcount(word));
    }
  }

  uint32_t count() const { return count_; }
  bool has(uint32_t n) const { return n / 64 < words_.size() && (words_[n / 64] & bit(n)); }
  // REQUIRES: has(n).
  uint32_t rank(uint32_t n) const {
    return before_[n / 64] + static_cast<uint32_t>(std::popcount(words_[n / 64] & (bit(n) - 1)));
  }
  // Calls visit(n) for each number, in ascending order.
  template <class Visit>
  void for_each(Visit visit) const {
    for (uint32_t i = 0; i < words_.size(); ++i) {
      for (uint64_t rest = words_[i]; rest != 0; rest &= rest - 1) {
        visit(64 * i + static_cast<uint32_t>(std::countr_zero(rest)));
      }
    }
  }

 private:
  static uint64_t bit(uint32_t n) { return uint64_t{1} << (n % 64); }

  std::vector<uint64_t> words_;
  std::vector<uint32_t> before_;  // by word: how many members the preceding words have
  uint32_t count_ = 0;
};

void renumber(SparseExamples& set, const NumberRanks& ranks) {
  size_t kept = 0, begin = 0;
  for (size_t row = 0; row < set.rows(); ++row) {
    const size_t end = set.offset[row + 1];
    for (size_t i = begin; i < end; ++i) {
      if (!ranks.has(set.index[i])) continue;
      set.index[kept] = ranks.rank(set.index[i]);
      if (!set.value.empty()) set.value[kept] = set.value[i];
      ++kept;
    }
    set.offset[row + 1] = kept;
    begin = end;
  }
  set.index.resize(kept);
  if (!set.value.empty()) set.value.resize(kept);
  set.features = ranks.count();
}

}  // namespace

// The text has a line for the label, one for each class, and one for each column.
std::string ExamplesForm::text() const {
  std::string text = label + "\n" + negative + "\n" + positive + "\n";
  for (const std::string& column : columns) text += column + "\n";
  return text;
}

ExamplesForm::ExamplesForm(const std::string& text) {
  std::istringstream lines(text);
  std::getline(lines, label), std::getline(lines, negative), std::getline(lines, positive);
  for (std::string column; std::getline(lines, column);) columns.push_back(column);
}

float ExamplesForm::class_of(std::string_view name) const {
  if (name == positive) return 1;
  return name == negative ? -1 : std::numeric_limits<float>::quiet_NaN();
}

void require_exact_class(float label) {
  if (std::abs(label) < kLabelLimit) return;
  throw Error(
      fmt::format("a label of about {:.0f} is too large for a class, which must be below {:.0f}; "
                  "number the classes from 0",
                  label, kLabelLimit));
}

void centre_labels(NamedExamples& examples, std::optional<double> earlier_mean) {
  const BigArray<float>& labels = examples.train.label;
  const auto count = static_cast<double>(labels.size());
  examples.mean = earlier_mean.value_or(std::accumulate(labels.begin(), labels.end(), 0.0) / count);
  for (SparseExamples* set : {&examples.train, &examples.test}) {
    for (float& label : set->label) label = static_cast<float>(label - examples.mean);
  }
  double squares = 0;
  for (const double label : labels) squares += label * label;
  examples.deviation = squares > 0 ? std::sqrt(squares / count) : 1;
}

void keep_features(const std::vector<bool>& kept, NamedExamples& examples) {
  BigArray<uint32_t> numbers;
  Dictionary names;
  for (uint32_t f = 0; f < kept.size(); ++f) {
    if (!kept[f]) continue;
    numbers.push_back(f);
    names.add(examples.names.name(f));
  }
  const NumberRanks ranks(numbers, static_cast<uint32_t>(kept.size()));
  for (SparseExamples* set : {&examples.train, &examples.test}) renumber(*set, ranks);
  examples.names = std::move(names);
}

void name_sparse_features(NamedExamples& examples, uint32_t first_index) {
  constexpr uint32_t kMaxUnnamedFeatures = 1 << 20;  // their rows in the model take 8 MB
  const uint32_t features = examples.train.features;
  if (features <= kMaxUnnamedFeatures) return;
  const NumberRanks ranks(examples.train.index, features);
  if (ranks.count() > features / 2) return;
  ranks.for_each([&](uint64_t f) { examples.names.add(std::to_string(f + first_index)); });
  for (SparseExamples* set : {&examples.train, &examples.test}) renumber(*set, ranks);
}

}  // namespace hemiola
