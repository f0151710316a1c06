// The catalogue of all settings that a training job can have, collected from every built-in model
// and every data format. A setting's *key* is its name, such as "train.epochs". The command
// `hemiola options` prints the catalogue, and error messages use it to distinguish a misspelled key
// from one that belongs to another model.
#pragma once

#include <array>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "hemiola/core/text/settings.h"

namespace hemiola {

// The sections of a job file (the TOML file with a training job's settings), in the order in which
// they are printed.
inline constexpr std::array<std::string_view, 7> kSections = {
    "job", "data", "model", "train", "sync", "cluster", "checkpoint"};

// The position in kSections of the section that the setting belongs to.
size_t section_index(const Setting& setting);

// One entry of the catalogue. A key has several entries if models give it different defaults or
// descriptions.
struct KnownSetting {
  // The setting's value must not be read or written, because the variable that held it no longer
  // exists. Its key, description, unit and so on remain valid.
  Setting setting;
  std::string default_text;         // its default value, as text
  std::vector<std::string> models;  // models that have the setting
};

std::span<const KnownSetting> known_settings();

// The setting that `key` belongs to. A key may name an entry of a setting that is a map, so
// "sync.tables.items" gives the setting sync.tables. Returns nullptr for an unknown key.
const KnownSetting* find_known(std::string_view key);

// Lists the values of a job's `settings`, with one line for each section. It omits settings whose
// value is an empty string or map, those that have no effect given the values of the others, and
// those for which `shown` returns false.
std::string effective_settings_text(Settings& settings,
                                    const std::function<bool(const Setting&)>& shown);

// The text of `hemiola options`: settings with their defaults, units and descriptions. It lists
// those of `model`, or of every model if that is empty, and only the commonly used ones unless
// `all` is set. Throws Error for an unknown model.
std::string settings_help(const std::string& model, bool all);

}  // namespace hemiola
