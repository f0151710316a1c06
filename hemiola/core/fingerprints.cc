#include "hemiola/core/fingerprints.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <deque>
#include <map>
#include <string_view>

namespace hemiola {
namespace {

bool match(const Fingerprint& a, const Fingerprint& b) {
  if (std::isinf(a.tolerance) || std::isinf(b.tolerance)) return true;
  if (a.hash != b.hash || a.values.size() != b.values.size()) return false;
  double squares = 0;
  for (size_t i = 0; i < a.values.size(); ++i) squares += std::pow(a.values[i] - b.values[i], 2);
  return std::sqrt(squares) <= std::max(a.tolerance, b.tolerance);
}

const char* likely_cause(Fingerprint::Kind kind) {
  switch (kind) {
    case Fingerprint::Kind::precision:
      return "its default depends on the device, so pass precision=\"float32\" or \"fixed64\" to "
             "join() on all nodes, or in an adapter's join_options";
    case Fingerprint::Kind::code:
      return "restore the file as it was when the job started";
    case Fingerprint::Kind::weights:
      return "load the weights from the same file, or seed their initial values";
    case Fingerprint::Kind::example:
      break;
  }
  return "look for a split or shuffle without a seed, such as random_split(), an old copy of the "
         "data, the order of files or of a set, or a split by rank";
}

}  // namespace

Fingerprint fingerprint_of_sums(bool are_float32) {
  return {Fingerprint::Kind::precision, "the precision of its sums", are_float32};
}

std::vector<size_t> differences(const Fingerprints& own, const Fingerprints& reference) {
  std::map<std::string_view, std::deque<const Fingerprint*>> by_name;
  for (const Fingerprint& theirs : reference) by_name[theirs.name].push_back(&theirs);
  std::vector<size_t> found;
  for (size_t i = 0; i < own.size(); ++i) {
    auto& theirs = by_name[own[i].name];
    if (theirs.empty()) continue;
    if (!match(own[i], *theirs.front())) found.push_back(i);
    theirs.pop_front();
  }
  return found;
}

const Fingerprint* first_difference(const Fingerprints& own, const Fingerprints& reference) {
  const auto found = differences(own, reference);
  return found.empty() ? nullptr : &own[found[0]];
}

std::string difference_text(const Fingerprint& own, const std::string& who,
                            const std::string& other) {
  return fmt::format("{} differs from {} in {}; {}", who, other, own.name, likely_cause(own.kind));
}

std::string how_to_tolerate(const Fingerprint& own) {
  // Nodes with other numbers of examples would disagree about their steps.
  const bool may_be_harmless =
      own.kind == Fingerprint::Kind::weights ||
      (own.kind == Fingerprint::Kind::example && own.name != "the number of examples");
  return may_be_harmless ? " (if it is harmless, start the job with cluster.on_mismatch=warn)" : "";
}

}  // namespace hemiola
