// What a saved model can answer: similar rows, analogies, and questions of single models.
#pragma once

#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "hemiola/storage/model_labels.h"
#include "hemiola/storage/model_store.h"
#include "models/scores.h"

namespace hemiola {

struct PredictOptions {
  std::string folder;  // of a run, or of its model
  std::string table;   // for `near` and `analogy`; empty: the first table

  // The question. "-" means: read the value from the input, which asks one question per line. If
  // several options are "-", a line has their values in this order, separated by tabs.
  std::optional<std::string> near;     // a name
  std::optional<std::string> analogy;  // "man king woman": man is to king as woman to ?
  std::optional<std::string> head, relation, tail;  // two of them; the answer is the third
  std::optional<std::string> user, item;            // both: a rating; only the user: the best items
  std::optional<std::string> topic;                 // a number: its words; "all": those of each

  // Instead of a question: a file whose examples are scored; "-": standard input.
  std::string input;

  // Leaves out known facts: those in the file `facts`, or if that is empty in the training data.
  bool only_new = false;
  std::string facts;

  uint32_t top = 10;
  bool json = false;
};

struct Answer {
  std::string name;
  double score = 0;
  std::optional<double> rank_score = {};  // what the answers are sorted by, if that is not `score`
};

// Answers one kind of question about one saved model.
class Predictor {
 public:
  virtual ~Predictor() = default;

  // What a score is: "cosine", "score", "rating".
  virtual const char* measure() const = 0;

  // The best answers first. `parts`: the values of the question, in the order of PredictOptions.
  // Throws Error.
  virtual std::vector<Answer> answer(std::span<const std::string> parts, uint32_t top) = 0;
};

// Throws Error if the options are no question.
void check(const PredictOptions& options);

// Throws Error for a question that this model cannot answer.
std::unique_ptr<Predictor> predictor_for(const PredictOptions& options, const ModelReader& model);

// Scores the file `wanted.path`. Throws Error if the model cannot, or the file cannot be read.
ScoredFile score_file(const ModelReader& model, const ScoreRequest& wanted);

// The score of a row that is no answer.
inline constexpr float kLeftOut = -std::numeric_limits<float>::infinity();

// The rows with the largest scores; equal ones in order. scores[i] is that of row first + i.
// `shown`: the answers' scores, if `scores` only decide the order and become their rank scores.
std::vector<Answer> best_rows(std::span<const float> scores, uint32_t first, uint32_t top,
                              const RowLabels& labels, std::span<const float> shown = {});

// A number that Task::facts gave in training. Throws Error if it is missing.
double fact(const ModelReader& model, const std::string& name);
double fact_or(const ModelReader& model, const std::string& name, double otherwise);

[[noreturn]] void manifest_contradicts(const ModelReader& model, const std::string& what);

}  // namespace hemiola
