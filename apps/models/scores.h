// Scores for a whole file: what `hemiola predict --input` prints.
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
  std::string path;  // of the file with the examples
  bool json = false;
  Runner run = in_order;
  // Takes whole lines: one for each example, in order.
  std::function<void(std::string_view)> write;
  // For knowledge graphs: files of further true triples, which filtered ranks leave out.
  std::vector<std::string> known_facts = {};
};

struct ScoredFile {
  std::string examples;         // "ratings"
  std::vector<Metric> quality;  // empty: the file has no labels
  uint64_t measured = 0;        // the examples that `quality` is about
  uint64_t unscored = 0;        // examples with an unknown id: they get the baseline, or nan
  std::string why;              // of the first one: "no user 17 in the training data"
  uint64_t unlabelled = 0;      // examples whose label the model does not have
  std::string label;            // that of the first one, if it is known that it has any
  std::string note;             // what else people should know
};

// The same, with an empty line between the scores for each gap in the file. Objects need none.
// `gaps` must outlive it, and may still grow behind what was written.
ScoreRequest with_gaps(const ScoreRequest& wanted, const Gaps& gaps);

// Makes the lines: numbers with tabs between, or JSON objects.
class ScoreLines {
 public:
  ScoreLines(std::vector<std::string> columns, bool json)
      : columns_(std::move(columns)), json_(json) {}

  // Where the file names its columns, so does its first line of scores.
  std::string heading() const;

  // NaN stands for a score that there is not: `nan`, in JSON null.
  void add(std::string& to, std::initializer_list<float> scores) const;
  // The first column is a word.
  void add(std::string& to, std::string_view word, std::initializer_list<float> scores) const;

 private:
  void add_from(size_t column, std::string& to, std::initializer_list<float> scores) const;
  void begin(size_t column, std::string& to) const;

  std::vector<std::string> columns_;
  bool json_;
};

// Adds the lines of examples begin .. end - 1, and what is measured of them. Must not throw.
using ScorePart =
    std::function<void(size_t begin, size_t end, std::string& lines, std::span<double> measured)>;

// Writes the lines of `count` examples, `in_part` at a time on each thread. Returns the `sums`
// numbers that were measured, added up.
std::vector<double> write_scores(size_t count, size_t in_part, size_t sums,
                                 const ScoreRequest& wanted, const ScorePart& score);

}  // namespace hemiola
