#include "models/list.h"

namespace hemiola {
namespace {

struct ModelKind {
  const char* name;
  std::unique_ptr<Model> (*make)();
};

#define HEMIOLA_KIND(name) {#name, name##_model},
constexpr ModelKind kModelKinds[] = {HEMIOLA_MODELS(HEMIOLA_KIND)};
#undef HEMIOLA_KIND

}  // namespace

std::vector<std::string> model_names() {
  std::vector<std::string> names;
  for (const ModelKind& kind : kModelKinds) names.push_back(kind.name);
  return names;
}

std::unique_ptr<Model> make_model(const std::string& name) {
  for (const ModelKind& kind : kModelKinds) {
    if (kind.name == name) return kind.make();
  }
  return nullptr;
}

}  // namespace hemiola
