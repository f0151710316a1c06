#include "hemiola/table/options/placement.h"

#include <optional>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/number_text.h"

namespace hemiola {
namespace {

// The N of "name(N)"; nullopt when `text` is not of that form.
std::optional<uint32_t> count_in(std::string_view text, std::string_view name) {
  if (!text.starts_with(name) || !text.ends_with(")")) return std::nullopt;
  text.remove_prefix(name.size());
  if (text.size() < 3 || text[0] != '(') return std::nullopt;
  uint32_t count = 0;
  if (!parse_all(text.substr(1, text.size() - 2), count) || count == 0 ||
      count == Placement::kAll) {
    throw Error("the number of rows in `" + std::string(name) + std::string(text) +
                "` must be a positive integer, as in `" + std::string(name) + "(1000)`");
  }
  return count;
}

}  // namespace

std::string Placement::name() const {
  const auto counted = [&](const char* word, uint32_t whole) {
    return hot == whole ? std::string(word) : std::string(word) + "(" + std::to_string(hot) + ")";
  };
  switch (kind) {
    case Kind::fixed:
      return "static";
    case Kind::relocate:
      return "relocate";
    case Kind::replicate:
      return counted("replicate", kAll);
    case Kind::nups:
      return counted("nups", kByThreshold);
    case Kind::intent:
      return "intent";
    case Kind::rotate:
      return "rotate";
  }
  return {};
}

Placement parse_placement(std::string_view text) {
  using PlacementKind = Placement::Kind;
  if (text == "static") return {};
  if (text == "relocate") return {PlacementKind::relocate};
  if (text == "replicate") return {PlacementKind::replicate, Placement::kAll};
  if (text == "rotate") return {PlacementKind::rotate};
  if (text == "nups") return {PlacementKind::nups};
  if (text == "intent") return {PlacementKind::intent};
  if (const auto n = count_in(text, "replicate")) return {PlacementKind::replicate, *n};
  if (const auto n = count_in(text, "nups")) return {PlacementKind::nups, *n};
  throw Error("unknown placement `" + std::string(text) +
              "`: use rotate, static, relocate, replicate, replicate(N), nups, nups(N) or intent");
}

}  // namespace hemiola
