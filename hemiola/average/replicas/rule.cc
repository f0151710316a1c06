#include "hemiola/average/replicas/rule.h"

#include <fmt/format.h>

#include <array>
#include <vector>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/number_text.h"

namespace hemiola {
namespace {

using Scheme = AverageRule::Kind;

constexpr uint32_t kDefaultDilocoSteps = 30;

struct SchemeName {
  Scheme kind;
  std::string_view word;
  std::string_view usage;  // the valid forms, for error messages
};

constexpr std::array kSchemeNames = {
    SchemeName{Scheme::allreduce, "allreduce", "allreduce"},
    SchemeName{Scheme::local, "merge", "merge"},
    SchemeName{Scheme::local, "local", "local(H), or merge"},
    SchemeName{Scheme::outer, "outer", "outer(H)"},
    SchemeName{Scheme::diloco, "diloco", "diloco or diloco(H)"},
    SchemeName{Scheme::groups, "groups", "groups(M) or groups(M, S) with 1 < S <= M, or groups"},
    SchemeName{Scheme::gossip, "gossip", "gossip or gossip(H)"},
    SchemeName{Scheme::consensus, "consensus", "consensus"},
    SchemeName{Scheme::backup, "backup_workers", "backup_workers"},
};

std::string_view trimmed(std::string_view text) {
  while (!text.empty() && text.front() == ' ') text.remove_prefix(1);
  while (!text.empty() && text.back() == ' ') text.remove_suffix(1);
  return text;
}

// A text of the form "word(a, b)", split into its word and its arguments.
struct SchemeText {
  std::string_view word;
  std::vector<std::string_view> arguments;
  bool is_well_formed = true;  // false if the closing parenthesis is missing
};

SchemeText split_scheme(std::string_view text) {
  SchemeText parts;
  text = trimmed(text);
  const size_t open = text.find('(');
  parts.word = trimmed(text.substr(0, open));
  if (open == std::string_view::npos) return parts;
  if (text.back() != ')') {
    parts.is_well_formed = false;
    return parts;
  }
  std::string_view inner = text.substr(open + 1, text.size() - open - 2);
  for (;;) {
    const size_t comma = inner.find(',');
    parts.arguments.push_back(trimmed(inner.substr(0, comma)));
    if (comma == std::string_view::npos) break;
    inner.remove_prefix(comma + 1);
  }
  return parts;
}

const SchemeName* find_scheme(std::string_view word) {
  for (const SchemeName& n : kSchemeNames) {
    if (n.word == word) return &n;
  }
  return nullptr;
}

bool read_count(std::string_view text, uint32_t& value) {
  constexpr uint32_t kMax = 1'000'000;
  return parse_all(text, value) && value > 0 && value <= kMax;
}

bool read_arguments(const std::vector<std::string_view>& arguments, AverageRule& rule) {
  const size_t n = arguments.size();
  switch (rule.kind) {
    case Scheme::allreduce:
    case Scheme::consensus:
      return n == 0;
    case Scheme::local:
      if (rule.merges()) return n == 0;
      return n == 1 && read_count(arguments[0], rule.every);
    case Scheme::outer:
      return n == 1 && read_count(arguments[0], rule.every);
    case Scheme::diloco:
      rule.every = kDefaultDilocoSteps;
      [[fallthrough]];
    case Scheme::gossip:
      return n == 0 || (n == 1 && read_count(arguments[0], rule.every));
    case Scheme::backup:
      return n == 0;
    case Scheme::groups:
      if (n == 0) {
        rule.quorum = rule.members - 1;  // so that a group does not wait for one slow member
        return true;
      }
      if (n > 2 || !read_count(arguments[0], rule.members)) return false;
      rule.quorum = rule.members;
      if (n == 2 && !read_count(arguments[1], rule.quorum)) return false;
      return rule.quorum <= rule.members && (rule.quorum > 1 || rule.members == 1);
  }
  return false;
}

}  // namespace

std::string AverageRule::name() const {
  std::string text;
  for (const SchemeName& n : kSchemeNames) {
    if (n.kind == kind) text = n.word;
  }
  const auto with_argument = [&](uint32_t n) { return fmt::format("{}({})", text, n); };
  switch (kind) {
    case Scheme::local:
      return merges() ? "merge" : with_argument(every);
    case Scheme::outer:
    case Scheme::diloco:
      return with_argument(every);
    case Scheme::gossip:
      return every == 1 ? text : with_argument(every);
    case Scheme::groups:
      return fmt::format("{}({}, {})", text, members, quorum);
    default:
      return text;
  }
}

bool is_averaging_scheme(std::string_view scheme) {
  const std::string_view word = split_scheme(scheme).word;
  // Removed schemes count too, so that parse_average() can name their replacements.
  return find_scheme(word) != nullptr || word == "backup" || word == "pushsum";
}

AverageRule parse_average(std::string_view text) {
  const SchemeText parts = split_scheme(text);
  const SchemeName* scheme_name = find_scheme(parts.word);
  if (parts.word.starts_with("backup") && parts.arguments.size() == 1 &&
      parts.arguments[0] == "search") {
    throw Error("\"" + std::string(text) + "\" was removed; write backup_workers");
  }
  if (parts.word == "pushsum") {
    throw Error("\"" + std::string(text) + "\" was removed; write gossip");
  }
  if (!scheme_name) {
    throw Error("\"" + std::string(text) +
                "\" is not an averaging scheme; use merge, allreduce, local(H), outer(H), "
                "diloco, groups(M, S), gossip, consensus or backup_workers");
  }
  AverageRule rule;
  rule.kind = scheme_name->kind;
  if (scheme_name->word == "merge") rule.every = 0;
  if (!parts.is_well_formed || !read_arguments(parts.arguments, rule)) {
    throw Error("\"" + std::string(text) + "\" has invalid arguments; write " +
                std::string(scheme_name->usage));
  }
  return rule;
}

}  // namespace hemiola
