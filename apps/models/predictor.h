// Queries to a saved model, as `hemiola predict` and the Python package ask them. Any model with
// embeddings supports nearest neighbours and analogies; other queries belong to particular models.
#pragma once

#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "hemiola/unstable/storage/model_reader.h"
#include "models/row_labels.h"
#include "models/scores.h"

namespace hemiola {

struct PredictOptions {
  std::string folder;  // a training run's output folder, or the model's folder inside it
  std::string table;   // for `near` and `analogy`; empty: the model's first parameter table

  // The query. The value "-" stands for a value that is read from the standard input, which has one
  // query per line. If several options are "-", a line has their values in this order, separated by
  // tabs.
  std::optional<std::string> near;     // the name of a row, whose nearest neighbours are wanted
  std::optional<std::string> analogy;  // "man king woman": man is to king as woman to ?
  std::optional<std::string> head, relation, tail;  // `relation` and one other; asks for the third
  std::optional<std::string> user, item;  // both: their score; only `user`: the best items
  std::optional<std::string> topic;       // asks for its words; "all" means every topic

  // Instead of a query: a file of examples to score, or "-" for the standard input.
  std::string input;

  // For knowledge graphs: leaves out the answers that form an already known triple. Known triples
  // are read from the file `facts`, or from the training data if `facts` is empty. With `input`,
  // the triples in `facts` are left out of the rankings (ScoreRequest::known_facts).
  bool only_new = false;
  std::string facts;

  uint32_t top = 10;  // the largest number of answers to a query
  bool json = false;
};

struct Answer {
  std::string name;
  double score = 0;
  std::optional<double> rank_score = {};  // what the answers are sorted by, if that is not `score`
};

// Answers one kind of query about one saved model.
class Predictor {
 public:
  virtual ~Predictor() = default;

  // The name of its scores in the output, such as "cosine" or "rating".
  virtual const char* score_name() const = 0;

  // Returns at most `top` answers, the best first. `parts` has one string for each query field that
  // is set in PredictOptions, such as `user` and `item`, in the order of the fields. Throws Error,
  // for example for an unknown name.
  virtual std::vector<Answer> answer(std::span<const std::string> parts, uint32_t top) = 0;
};

// Throws Error unless the options describe exactly one query.
void check(const PredictOptions& options);

// Throws Error for a query that this model does not support.
std::unique_ptr<Predictor> predictor_for(const PredictOptions& options, const ModelReader& model);

// Throws Error if this kind of model cannot score examples, or if the file cannot be read.
ScoredFile score_file(const ModelReader& model, const ScoreRequest& wanted);

// The score that excludes a row from the answers.
inline constexpr float kLeftOut = -std::numeric_limits<float>::infinity();

// Returns the `top` rows with the largest scores; ties keep their order. scores[i] belongs to row
// first + i. If `shown` is not empty, it is reported, and `scores` become Answer::rank_score.
std::vector<Answer> best_rows(std::span<const float> scores, uint32_t first, uint32_t top,
                              const RowLabels& labels, std::span<const float> shown = {});

// These read a saved fact (Task::facts()). fact() throws Error if it is missing.
double fact(const ModelReader& model, const std::string& name);
double fact_or(const ModelReader& model, const std::string& name, double otherwise);

// Throws Error for an inconsistent manifest.
[[noreturn]] void manifest_contradicts(const ModelReader& model, const std::string& what);

}  // namespace hemiola
