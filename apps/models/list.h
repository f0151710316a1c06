// The registry of the built-in models. For each NAME in HEMIOLA_MODELS, the folder models/NAME
// defines NAME_model(), which makes the model with its default settings. A training job chooses it
// with the setting model.kind = "NAME".
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "models/model.h"

#define HEMIOLA_MODELS(model)                                                                 \
  model(mf) model(linear) model(kge) model(word2vec) model(dense) model(count) model(ranking) \
      model(lasso) model(lda)

namespace hemiola {

#define HEMIOLA_MAKER(name) std::unique_ptr<Model> name##_model();
HEMIOLA_MODELS(HEMIOLA_MAKER)
#undef HEMIOLA_MAKER

std::vector<std::string> model_names();
// Returns nullptr if there is no such model.
std::unique_ptr<Model> make_model(const std::string& name);

}  // namespace hemiola
