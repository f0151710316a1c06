// Chooses the KGE settings that the user has left on "auto", from the number of entities and the
// density (triples per entity). A sparse graph needs strong regularisation, and a dense one more
// negatives.
//
// A resumed run keeps the earlier values, so that a graph may grow without changing the dimension.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "hemiola/unstable/core/text/number_text.h"
#include "hemiola/unstable/core/text/settings.h"
#include "models/kge/kge.h"

namespace hemiola {

struct GraphSize {
  uint64_t triples = 0;  // in the training file, including those held out for evaluation
  uint64_t entities = 0;
};

class KgeDefaults {
 public:
  // Keys and values as a user would write them.
  using Values = std::map<std::string, std::string>;

  // For settings where 0 is a valid value, and so cannot stand for "auto".
  template <class Number>
  struct Explicit {
    Number value;
    std::string name() const { return number_text(value); }
  };

  // Declares model.negatives, model.n3 and model.dropout. The other two automatic settings,
  // model.dim and train.learning_rate, are "auto" while they are 0 in KgeOptions.
  void declare(Settings& settings);

  // Whether `key` is one of these five settings.
  static bool covers(std::string_view key);

  // Stores the five settings in `options`, and returns those that were "auto". Throws Error if a
  // value taken from `resumed` is invalid.
  Values choose(const GraphSize& graph, const Values& resumed, KgeOptions& options) const;

 private:
  // Empty means "auto".
  std::optional<Explicit<uint32_t>> negatives_;
  std::optional<Explicit<float>> n3_, dropout_;
};

}  // namespace hemiola
