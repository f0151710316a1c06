#include "models/list.h"

#include "hemiola/core/check.h"

namespace hemiola {
namespace {

#define HEMIOLA_KIND(name) {#name, name##_model},

std::vector<ModelKind>& model_kinds() {
  static std::vector<ModelKind> kinds = {HEMIOLA_MODELS(HEMIOLA_KIND)};
  return kinds;
}

}  // namespace

void add_model(const ModelKind& kind) {
  if (make_model(kind.name)) {
    throw Error("there is a model \"" + kind.name + "\" already; give yours another name");
  }
  model_kinds().push_back(kind);
}

std::vector<std::string> model_names() {
  std::vector<std::string> names;
  for (const ModelKind& kind : model_kinds()) names.push_back(kind.name);
  return names;
}

std::unique_ptr<Model> make_model(const std::string& name) {
  for (const ModelKind& kind : model_kinds()) {
    if (kind.name == name) return kind.make();
  }
  return nullptr;
}

}  // namespace hemiola
