// Batch prediction: scoring every example of a file with a saved model, as `hemiola predict
// --input` does.
//
// Each model implements Model::score() with the helpers here, which format the output and compute
// it on several threads while keeping the order of the input. If the file has labels, the model's
// quality on it is measured at the same time.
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
  // Executes the parts of the work, possibly in parallel. The default executes them one after the
  // other in the calling thread.
  Runner run = run_sequentially;
  // Receives the output in whole lines, one for each example, in order.
  std::function<void(std::string_view)> write;
  // For knowledge graphs: files of further true triples, which do not count as competitors when an
  // example's true head or tail is ranked among all entities ("filtered" ranks).
  std::vector<std::string> known_facts = {};
};

// A summary of the file that was scored.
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

// Returns a copy of `wanted` that also writes an empty line for each line of the file that holds no
// example, such as a comment, so that output and input stay aligned. JSON output gets no empty
// lines. `gaps` lists those lines and must outlive the result. The caller may add a line to `gaps`
// later, as long as the output has not reached that line.
ScoreRequest with_gaps(const ScoreRequest& wanted, const Gaps& gaps);

// Formats lines of output, as tab-separated numbers or as JSON objects.
class ScoreLines {
 public:
  ScoreLines(std::vector<std::string> columns, bool json)
      : columns_(std::move(columns)), json_(json) {}

  // The line with the names of the columns, which is written if the input file has such a header.
  // It is empty for JSON.
  std::string header() const;

  // Appends one line to `to`. NaN stands for a missing score, and is written as `nan`, or in JSON
  // as null.
  void add(std::string& to, std::initializer_list<float> scores) const;
  // The same for a line whose first column is the text `word`.
  void add(std::string& to, std::string_view word, std::initializer_list<float> scores) const;

 private:
  // Appends the rest of a line, beginning with the column that has the index `column`.
  void add_from(size_t column, std::string& to, std::initializer_list<float> scores) const;
  // Appends what precedes the value of a column: a separator, and in JSON the column's name.
  void begin(size_t column, std::string& to) const;

  std::vector<std::string> columns_;
  bool json_;
};

// Appends the lines for examples begin .. end - 1. The quality is computed from sums over all
// examples, such as that of the squared errors. This function adds the contributions of its
// examples to `part_sums`, which has one entry for each sum. Must not throw.
using ScorePart =
    std::function<void(size_t begin, size_t end, std::string& lines, std::span<double> part_sums)>;

// Writes the lines of `count` examples, in parts that are scored in parallel.
// `sums` is the number of sums that `score` adds to in `part_sums`. Returns their totals over all
// parts.
std::vector<double> write_scores(size_t count, size_t examples_per_part, size_t sums,
                                 const ScoreRequest& wanted, const ScorePart& score);

}  // namespace hemiola
