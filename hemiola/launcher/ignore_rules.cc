#include "hemiola/launcher/ignore_rules.h"

#include <fnmatch.h>

#include <span>
#include <sstream>

namespace hemiola::fleet {
namespace {

bool matches(std::span<const std::string> parts, std::span<const std::string> names) {
  if (parts.empty() || names.empty()) return parts.empty() && names.empty();
  if (parts[0] == "**")
    return parts.size() == 1 || matches(parts.subspan(1), names) ||
           matches(parts, names.subspan(1));
  return ::fnmatch(parts[0].c_str(), names[0].c_str(), 0) == 0 &&
         matches(parts.subspan(1), names.subspan(1));
}

}  // namespace

void IgnoreRules::add(const std::filesystem::path& folder, const std::string& text) {
  constexpr std::string_view kByteOrderMark = "\xEF\xBB\xBF";
  std::istringstream lines(
      text.substr(text.starts_with(kByteOrderMark) ? kByteOrderMark.size() : 0));
  for (std::string line; std::getline(lines, line);) {
    while (line.ends_with('\r') || (line.ends_with(' ') && !line.ends_with("\\ "))) line.pop_back();
    if (line.empty() || line.starts_with('#')) continue;
    Rule rule{folder, {}, line.starts_with('!'), line.ends_with('/')};
    if (rule.needs_folder) line.pop_back();
    if (line.find('/') == line.npos) rule.parts.emplace_back("**");
    std::istringstream parts(line.erase(0, rule.is_negated ? 1 : 0));
    for (std::string part; std::getline(parts, part, '/');) {
      if (!part.empty()) rule.parts.push_back(part);
    }
    if (!line.empty()) rules_.push_back(std::move(rule));
  }
}

bool IgnoreRules::ignores(const std::filesystem::path& path, bool is_folder) const {
  std::vector<std::string> names;
  for (auto rule = rules_.rbegin(); rule != rules_.rend(); ++rule) {
    if (rule == rules_.rbegin() || rule->folder != rule[-1].folder) {
      const std::filesystem::path inside = path.lexically_relative(rule->folder);
      names.assign(inside.begin(), inside.end());
    }
    if ((is_folder || !rule->needs_folder) && matches(rule->parts, names)) return !rule->is_negated;
  }
  return false;
}

}  // namespace hemiola::fleet
