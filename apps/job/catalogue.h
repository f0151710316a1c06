// The catalogue of all settings that any job can have, collected from every model and every kind of
// data. It serves `hemiola options`, and tells a misspelled key from one that belongs to another
// model.
#pragma once

#include <array>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "hemiola/core/text/settings.h"

namespace hemiola {

// The sections of a job file, in the order in which they are printed.
inline constexpr std::array<std::string_view, 7> kSections = {
    "job", "data", "model", "train", "sync", "cluster", "checkpoint"};

// The position in kSections of the section that the setting belongs to.
size_t section_index(const Setting& setting);

// A key occurs more than once if models give it different defaults or descriptions.
struct KnownSetting {
  Setting setting;                  // only the declaration; its variable no longer exists
  std::string default_text;         // its default
  std::vector<std::string> models;  // models that have the setting
};

std::span<const KnownSetting> known_settings();

// The setting that `key` belongs to: sync.tables for "sync.tables.items". The former name of a
// renamed setting is accepted. Returns nullptr for an unknown key.
const KnownSetting* find_known(std::string_view key);

// One line for each section, with those `settings` that have an effect in their job and for which
// `shown` returns true.
std::string in_force_text(Settings& settings, const std::function<bool(const Setting&)>& shown);

// The text of `hemiola options`: settings with their defaults, units and effects. It lists those of
// `model`, or of every model if that is empty, and only the common ones unless `all` is set. Throws
// Error for an unknown model.
std::string settings_help(const std::string& model, bool all);

}  // namespace hemiola
