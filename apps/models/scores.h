// Helpers for Model::score(), which serves `hemiola predict --input`. They format the output and
// compute it on several threads, in the order of the input.
#pragma once

#include <cstdint>
#include <functional>
#include <initializer_list>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "data/files/lines.h"
#include "hemiola/core/metric.h"

namespace hemiola {

struct ScoreRequest {
  std::string path;   // of the file with the examples
  bool json = false;  // write JSON objects instead of tab-separated values
  Runner run = run_sequentially;
  // Receives the output in whole lines, one for each example, in order.
  std::function<void(std::string_view)> write;
  // For knowledge graphs: files of further true triples by which ranks are filtered.
  std::vector<std::string> known_facts = {};
};

struct ScoredFile {
  std::string examples;         // what the examples are called, such as "ratings"
  std::vector<Metric> quality;  // empty: the file has no labels
  uint64_t evaluated = 0;       // the number of examples that `quality` covers
  // Examples with an id, such as a user's, that the model does not know. They get NaN or, from a
  // recommender, a baseline such as the mean rating plus the item's bias.
  uint64_t unscored = 0;
  std::string first_unscored_reason;  // such as "no user 17 in the training data"
  uint64_t unlabelled = 0;            // examples whose label is none of the model's classes
  std::string label;                  // the first unknown label; not every model sets it
  std::string note;                   // any further remark for the user
};

// Makes `wanted` write an empty line for each input line without an example, except in JSON. `gaps`
// must outlive the result, and may gain lines that the output has not yet reached.
ScoreRequest with_gaps(const ScoreRequest& wanted, const Gaps& gaps);

// Formats lines of output, as tab-separated numbers or as JSON objects.
class ScoreLines {
 public:
  ScoreLines(std::vector<std::string> columns, bool json)
      : columns_(std::move(columns)), json_(json) {}

  // Empty for JSON.
  std::string header() const;

  // Appends one line. NaN is written as `nan`, or in JSON as null.
  void add(std::string& to, std::initializer_list<float> scores) const;
  // The same for a line whose first column is the text `word`.
  void add(std::string& to, std::string_view word, std::initializer_list<float> scores) const;

 private:
  void add_from(size_t column, std::string& to, std::initializer_list<float> scores) const;
  void begin(size_t column, std::string& to) const;

  std::vector<std::string> columns_;
  bool json_;
};

// Appends the lines for examples begin .. end - 1, and adds to the metrics' sums. Must not throw.
using ScorePart =
    std::function<void(size_t begin, size_t end, std::string& lines, std::span<double> part_sums)>;

// Scores `count` examples in parallel parts, and returns the totals of their `sums` sums.
std::vector<double> write_scores(size_t count, size_t examples_per_part, size_t sums,
                                 const ScoreRequest& wanted, const ScorePart& score);

}  // namespace hemiola
