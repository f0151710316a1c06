// Settings that an earlier version spelled differently, or that no longer exist.
//
// Old names occur in job files (files of settings), on command lines, and in the manifests
// (descriptions) of saved models and checkpoints. They are translated where they enter the program,
// all by the same list of renamings, so the rest of the program knows only the current names.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace hemiola {

// Returns the current name of an old key, such as "train.learning_rate" for "train.rate". Any other
// key is returned unchanged.
std::string current_key(std::string_view key);

// Returns the current spelling of an old value, and any other value unchanged. For example, the key
// "sync.scheme" selects how workers synchronise the model, and its value "lend" (groups of
// parameters move from node to node) is now spelled "rotate".
std::string current_value(std::string_view key, std::string_view value);

// Some old values stand for two current settings: model.kind = "softmax" is model.kind = "linear"
// with model.loss = "softmax". Returns the key and the value of the second setting, if there is
// one.
std::optional<std::pair<std::string, std::string>> implied_setting(std::string_view key,
                                                                   std::string_view old_value);

// For a setting that was removed: what to do instead. Empty for any other key.
std::string advice_for_removed(std::string_view key);

// Translates the settings that were stored with a model or checkpoint, and drops removed ones.
std::map<std::string, std::string> current_settings(const std::map<std::string, std::string>& old);

// Translates the old spellings in the text by which a checkpoint describes how its workers
// synchronised. The text is a value of "sync.scheme", which may be followed by placements, the
// policies for which nodes hold which parameters (a default, and others for individual parameter
// tables). For example, "ssp(3) placement=lend" becomes "ssp(3) placement=rotate".
std::string current_scheme(std::string_view description);

}  // namespace hemiola
