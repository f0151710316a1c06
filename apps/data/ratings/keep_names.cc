#include "data/ratings/keep_names.h"

#include "hemiola/core/random.h"
#include "hemiola/unstable/core/text/human.h"

namespace hemiola {

uint32_t keep_names(const Dictionary& before, std::string_view kind, Dictionary& names,
                    uint64_t& digest) {
  uint32_t kept = 0;
  for (uint32_t row = 0; row < before.size(); ++row) {
    std::string_view name = before.name(row);
    if (!name.starts_with(kind)) continue;
    name.remove_prefix(kind.size());
    if (names.find(name) != Dictionary::kNone) continue;
    // A dictionary that is mapped from a cache is read-only, so copy it first.
    if (kept++ == 0) names = Dictionary(names);
    names.add(name);
    for (const char c : name) digest = mix(digest, static_cast<uint8_t>(c));
  }
  return kept;
}

std::string kept_text(uint32_t kept, const std::string& what, const std::string& example) {
  if (kept == 0) return "";
  return "; " + human_count(kept) + " " + what + " of the earlier model " +
         (kept == 1 ? "does" : "do") + " not occur in any " + example;
}

}  // namespace hemiola
