#include "hemiola/config/scheme.h"

#include "hemiola/unstable/core/check.h"

namespace hemiola {

std::string Scheme::name() const {
  if (exact) return "exact";
  return average ? average->name() : shared ? "shared" : rotate ? "rotate" : staleness.name();
}

Scheme parse_scheme(std::string_view text) {
  // An averaging scheme uses tables only at the end, to receive the finished model.
  if (is_averaging_scheme(text)) return {false, parse_staleness("async"), parse_average(text)};
  if (text == "exact") return {.exact = true};
  if (text == "rotate") return {false, parse_staleness("async"), {}, true};
  try {
    return {text == "shared", parse_staleness(text), {}};
  } catch (const Error& e) {
    throw Error(std::string(e.what()) +
                "; rotate; exact; or, for model averaging, merge, allreduce, local(H), outer(H), "
                "diloco, groups(M, S), gossip, consensus or backup_workers");
  }
}

}  // namespace hemiola
