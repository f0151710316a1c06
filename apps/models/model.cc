#include "models/model.h"

#include "hemiola/core/random.h"

namespace hemiola {

void record_and_check_classes(std::span<const std::string> classes, const InheritedState& inherited,
                              LoadedTask& loaded) {
  constexpr const char* kFact = "classes_hash";
  uint64_t hash = classes.size();
  for (const std::string& name : classes) hash = mix(hash, hash_of(name));
  loaded.facts[kFact] = static_cast<double>(hash >> 24);  // a double holds 40 bits exactly
  const auto saved = inherited.facts.find(kFact);
  if (saved != inherited.facts.end() && saved->second != loaded.facts[kFact])
    refuse_other_classes();
}

void refuse_other_classes() {
  throw Error(
      "these data have other classes than the run that is resumed; resume with the same classes, "
      "or start without --resume",
      ErrorCode::incompatible);
}

RowNames names_of(const Dictionary& names) {
  return
      [&names](uint32_t row) { return row < names.size() ? names.name(row) : std::string_view(); };
}

}  // namespace hemiola
