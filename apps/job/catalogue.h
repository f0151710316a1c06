// The settings of every built-in model and data format. `hemiola options` prints them, and error
// messages use them to tell a misspelled key from one that belongs to another model.
#pragma once

#include <array>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "hemiola/unstable/core/text/settings.h"

namespace hemiola {

// In the order in which they are printed.
inline constexpr std::array<std::string_view, 7> kSections = {
    "job", "data", "model", "train", "sync", "cluster", "checkpoint"};

size_t section_index(const Setting& setting);

// A key has several entries if models give it different defaults or descriptions.
struct KnownSetting {
  // Its value must not be read or written, because the variable that held it no longer exists.
  Setting setting;
  std::string default_text;
  std::vector<std::string> models;
};

std::span<const KnownSetting> known_settings();

// The setting that `key` belongs to. A key may name an entry of a setting that is a map, so
// "sync.tables.items" gives the setting sync.tables. Returns nullptr for an unknown key.
const KnownSetting* find_known(std::string_view key);

// Returns a line for each section, without the settings that are empty, have no effect or are not
// `shown`.
std::string effective_settings_text(Settings& settings,
                                    const std::function<bool(const Setting&)>& shown);

// The text of `hemiola options` for `model`, or for every model if that is empty. It has only the
// common settings unless `all` is set. Throws Error for an unknown model.
std::string settings_help(const std::string& model, bool all);

}  // namespace hemiola
