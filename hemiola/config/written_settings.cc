#include "hemiola/written_settings.h"

#include <fmt/core.h>

#include <algorithm>
#include <filesystem>
#include <sstream>

#include "hemiola/core/text/nearest.h"
#include "hemiola/core/text/renamed_settings.h"
#include "hemiola/error.h"

namespace hemiola {
namespace {

// Relative paths in a job file begin at the folder of that file.
Written resolve_paths(const std::string& folder, Setting::Path paths, const Written& value) {
  if (paths == Setting::Path::none || folder.empty()) return value;
  std::istringstream parts(std::get<std::string>(value));
  // A comma separates paths, unless a file with the whole text as its name exists.
  const bool several =
      paths == Setting::Path::several &&
      !std::filesystem::exists(std::filesystem::path(folder) / std::get<std::string>(value));
  std::string all;
  for (std::string part; std::getline(parts, part, several ? ',' : '\0');) {
    if (several) part.erase(0, part.find_first_not_of(' '));
    all += (all.empty() ? "" : ",") +
           (std::filesystem::path(folder) / part).lexically_normal().string();
  }
  return all;
}

}  // namespace

void WrittenSetting::use_current_names() {
  constexpr std::string_view kDeprecationNote = "the old name stops working in the next version";
  if (const std::string renamed = current_key(key); renamed != key) {
    notice =
        fmt::format("`{}` in {} is now called `{}`; {}", key, where, renamed, kDeprecationNote);
    key = renamed;
  }
  auto* text = std::get_if<std::string>(&value);
  if (!text) return;
  if (const std::string renamed = current_value(key, *text); renamed != *text) {
    const auto implied = implied_setting(key, *text);
    const std::string implied_text =
        implied ? fmt::format(" with {} = \"{}\"", implied->first, implied->second) : "";
    notice = fmt::format("{} = \"{}\" in {} is now called \"{}\"{}; {}", key, *text, where, renamed,
                         implied_text, kDeprecationNote);
    *text = renamed;
  }
}

WrittenSettings::WrittenSettings(std::vector<WrittenSetting> written) {
  for (WrittenSetting& entry : written) {
    if (const std::string advice = advice_for_removed(entry.key); !advice.empty()) {
      throw Error(fmt::format("`{}` in {} no longer exists; {}", entry.key, entry.where, advice));
    }
    entry.use_current_names();
    std::erase_if(entries_,
                  [&](const WrittenSetting& earlier) { return earlier.key == entry.key; });
    entries_.push_back(std::move(entry));
  }
}

const WrittenSetting* WrittenSettings::find(std::string_view key) const {
  const auto found = std::ranges::find(entries_, key, &WrittenSetting::key);
  return found == entries_.end() ? nullptr : &*found;
}

std::vector<NamedSetting> WrittenSettings::apply(Settings& settings) const {
  std::vector<NamedSetting> named;
  for (const WrittenSetting& entry : entries_) {
    const Settings::Found found = settings.find(entry.key);
    if (!found.setting) continue;
    Setting& setting = *found.setting;
    const auto* text = std::get_if<std::string>(&entry.value);
    const Written value = entry.typed || !text ? entry.value : setting.typed(*text);
    const bool whole_table = setting.kind() == Setting::Kind::table && found.entry.empty();
    if (whole_table || !setting.allows(value)) {
      throw Error(fmt::format("`{}` in {} is {}, but must be {}", entry.key, entry.where,
                              shown_as_written(value), setting.wanted()));
    }
    const Written resolved = resolve_paths(entry.folder, setting.names(), value);
    setting.set(resolved, found.entry);
    named.push_back({entry.key, text_of(resolved), entry.where});
  }
  return named;
}

void refuse_unknown_key(const WrittenSetting& entry, std::span<const std::string_view> known) {
  const auto suggestion = nearest_name(entry.key, known);
  throw Error(fmt::format("unknown key `{}` in {}{}", entry.key, entry.where,
                          suggestion ? ": did you mean `" + *suggestion + "`?"
                                     : "; `hemiola options --all` lists all keys"));
}

void refuse_without_effect(const WrittenSetting& entry, const std::string& condition) {
  throw Error(
      fmt::format("`{}` in {} applies only to {}; remove it", entry.key, entry.where, condition));
}

}  // namespace hemiola
