// All models. NAME stands for the folder models/NAME, whose NAME_model() makes the model with
// default settings; model.kind = "NAME" chooses it.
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

// A model of another program: model.kind = `name` chooses it.
struct ModelKind {
  std::string name;
  std::unique_ptr<Model> (*make)();
};
template <class M>
ModelKind model(std::string name) {
  return {std::move(name), []() -> std::unique_ptr<Model> { return std::make_unique<M>(); }};
}
// REQUIRES: no job was made yet, and no other thread runs. Throws Error if the name is taken.
void add_model(const ModelKind& kind);

std::vector<std::string> model_names();
// nullptr: there is no such model.
std::unique_ptr<Model> make_model(const std::string& name);

}  // namespace hemiola
