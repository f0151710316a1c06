// Chooses the settings of a knowledge graph embedding (KGE) model that the user has left on "auto".
//
// No single set of values suits all graphs. A sparse graph, which has few triples for each entity,
// overfits unless it is regularised strongly, while a dense one has many plausible answers to each
// query, such as (head, relation, ?), and needs more negative samples to tell them apart. So these
// settings depend on the number of entities and the density, which is the number of triples per
// entity. docs/models/kge.md has the formulas and the measurements behind them.
//
// A value that the user has set always wins. Otherwise, a run that resumes an earlier one keeps
// that run's value, so that a graph may grow without changing the dimension of its embeddings.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "hemiola/core/text/number_text.h"
#include "hemiola/core/text/settings.h"
#include "models/kge/kge.h"

namespace hemiola {

struct GraphSize {
  uint64_t triples = 0;  // in the training file, including those held out for evaluation
  uint64_t entities = 0;
};

class KgeDefaults {
 public:
  // Maps a setting's name to its value, both as a user would write them in `key=value`.
  using Values = std::map<std::string, std::string>;

  // A number that the user has given. It is for settings where 0 cannot stand for "auto", because 0
  // is a valid value. name() returns the number as text.
  template <class Number>
  struct Explicit {
    Number value;
    std::string name() const { return number_text(value); }
  };

  // Five settings can be "auto". This registers three of them with the parser `settings`:
  // model.negatives (the number of negative samples), model.n3 (the weight of the N3 penalty on the
  // cubed magnitudes of the embeddings' components) and model.dropout. The other two, model.dim and
  // train.learning_rate, are "auto" while they are 0 in KgeOptions, the model's hyperparameters.
  void declare(Settings& settings);

  // Whether `key` is one of these five settings.
  static bool covers(std::string_view key);

  // Stores the five settings in `options`, and returns the values of those that were "auto".
  // `resumed` has the settings of the run that is resumed, if any. Throws Error if a value taken
  // from it is invalid.
  Values choose(const GraphSize& graph, const Values& resumed, KgeOptions& options) const;

 private:
  // Empty means "auto".
  std::optional<Explicit<uint32_t>> negatives_;
  std::optional<Explicit<float>> n3_, dropout_;
};

}  // namespace hemiola
