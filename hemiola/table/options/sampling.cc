#include "hemiola/table/options/sampling.h"

#include <algorithm>
#include <charconv>

#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

constexpr uint32_t kDefaultReuse = 16;  // NuPS's untuned setting
constexpr uint32_t kReuseMax = 10'000;
constexpr uint32_t kGroupMax = 10'000'000;

// Parses a number at the front of `text`, and removes it together with the spaces around it.
std::optional<uint32_t> take_number(std::string_view& text) {
  while (text.starts_with(' ')) text.remove_prefix(1);
  uint32_t number = 0;
  const auto [at, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc()) return std::nullopt;
  text.remove_prefix(static_cast<size_t>(at - text.data()));
  while (text.starts_with(' ')) text.remove_prefix(1);
  return number;
}

bool take(std::string_view& text, char c) {
  if (!text.starts_with(c)) return false;
  text.remove_prefix(1);
  return true;
}

SamplingRule parse_pool(std::string_view text) {
  std::string_view rest = text.substr(4);
  std::optional<uint32_t> reuse, group;
  bool is_well_formed = take(rest, '(') && (reuse = take_number(rest)) && take(rest, ',');
  is_well_formed = is_well_formed && (group = take_number(rest)) && rest == ")";
  if (!is_well_formed) {
    throw Error("invalid sampling `" + std::string(text) +
                "`: write pool(U, G) for groups of G draws that are each used U times, as in "
                "`pool(16, 250)`");
  }
  if (*reuse < 1 || *reuse > kReuseMax) {
    throw Error("`" + std::string(text) + "` would use a draw " + std::to_string(*reuse) +
                " times; the allowed range is 1 to " + std::to_string(kReuseMax) + " times");
  }
  if (*group < 1 || *group > kGroupMax) {
    throw Error("`" + std::string(text) + "` has groups of " + std::to_string(*group) +
                " draws; the allowed range is 1 to " + std::to_string(kGroupMax));
  }
  return {SamplingRule::Kind::pool, *reuse, *group};
}

}  // namespace

std::string SamplingRule::name() const {
  switch (kind) {
    case Kind::independent:
      return "independent";
    case Kind::pool:
      return "pool(" + std::to_string(reuse) + ", " + std::to_string(group) + ")";
    case Kind::local:
      return "local";
  }
  return {};
}

SamplingRule parse_sampling(std::string_view text) {
  using SamplingKind = SamplingRule::Kind;
  if (text == "independent") return {};
  if (text == "pool") return {SamplingKind::pool, kDefaultReuse};
  if (text == "local") return {SamplingKind::local};
  if (text.starts_with("pool(")) return parse_pool(text);
  throw Error("unknown sampling `" + std::string(text) +
              "`: use independent, pool, pool(U, G) or local");
}

Sampling::Sampling(const std::vector<SamplerSpec>& samplers, std::optional<SamplingRule> r,
                   uint64_t s)
    : rule(r), seed(s) {
  for (const SamplerSpec& spec : samplers) {
    sources.push_back({spec.name, spec.table, std::make_shared<const Distribution>(spec),
                       spec.draws_per_example});
  }
}

// Each example still gets a new draw on average. With fewer, most rows of a large table would never
// be drawn, and little would be saved, because the example's own rows must be fetched anyway.
SamplingRule Sampling::rule_for(const Source& source, bool is_local) const {
  if (rule) return *rule;
  if (is_local || source.draws_per_example <= 1) return {};
  return {SamplingRule::Kind::pool, std::min(source.draws_per_example, kDefaultReuse)};
}

}  // namespace hemiola
