#include "models/model.h"

#include "hemiola/core/random.h"

namespace hemiola {
namespace {

constexpr const char* kClassesFact = "classes_hash";

}  // namespace

std::map<std::string, double> LoadedTask::all_facts() const {
  std::map<std::string, double> all = task->facts();
  all.insert(facts.begin(), facts.end());
  return all;
}

void record_and_check_classes(std::span<const std::string> classes, const InheritedState& inherited,
                              LoadedTask& loaded) {
  uint64_t hash = classes.size();
  for (const std::string& name : classes) hash = mix(hash, hash_of(name));
  loaded.facts[kClassesFact] = static_cast<double>(hash >> 24);  // a double holds 40 bits exactly
  require_same_classes(inherited.facts, loaded);
}

void require_same_classes(const std::map<std::string, double>& saved_facts,
                          const LoadedTask& loaded) {
  const auto saved = saved_facts.find(kClassesFact), current = loaded.facts.find(kClassesFact);
  if (saved == saved_facts.end() || current == loaded.facts.end()) return;
  if (saved->second != current->second) refuse_other_classes();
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
