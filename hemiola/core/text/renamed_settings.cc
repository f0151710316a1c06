#include "hemiola/core/text/renamed_settings.h"

#include <algorithm>

namespace hemiola {
namespace {

struct RenamedKey {
  std::string_view old_key, key;
};

constexpr RenamedKey kRenamedKeys[] = {
    {"train.rate", "train.learning_rate"}, {"train.rate_end", "train.final_rate_share"},
    {"train.batch", "train.batch_size"},   {"model.factors", "model.dim"},
    {"data.packed", "data.cache"},
};

struct RenamedValue {
  std::string_view key;  // also stands for its entries, such as sync.placements.items
  std::string_view old_value, value;
  std::string_view implied_key = {}, implied_value = {};  // see implied_setting()
};

constexpr RenamedValue kRenamedValues[] = {
    {"sync.scheme", "lend", "rotate"},
    {"sync.scheme", "local", "merge"},
    {"sync.scheme", "backup", "backup_workers"},
    {"sync.placement", "lend", "rotate"},
    {"sync.placements", "lend", "rotate"},
    {"cluster.on_loss", "go_on", "continue"},
    {"model.kind", "softmax", "linear", "model.loss", "softmax"},
};

constexpr std::string_view kRemovedGapKeys[] = {"sync.max_gap", "sync.skip"};

}  // namespace

std::string current_key(std::string_view key) {
  for (const RenamedKey& renamed : kRenamedKeys) {
    if (renamed.old_key == key) return std::string(renamed.key);
  }
  return std::string(key);
}

std::string current_value(std::string_view key, std::string_view value) {
  for (const RenamedValue& renamed : kRenamedValues) {
    const size_t size = renamed.key.size();
    const bool same_key = key.starts_with(renamed.key) && (key.size() == size || key[size] == '.');
    if (same_key && renamed.old_value == value) return std::string(renamed.value);
  }
  return std::string(value);
}

std::optional<std::pair<std::string, std::string>> implied_setting(std::string_view key,
                                                                   std::string_view old_value) {
  for (const RenamedValue& renamed : kRenamedValues) {
    if (renamed.key != key || renamed.old_value != old_value || renamed.implied_key.empty())
      continue;
    return std::pair(std::string(renamed.implied_key), std::string(renamed.implied_value));
  }
  return std::nullopt;
}

std::string advice_for_removed(std::string_view key) {
  if (std::ranges::count(kRemovedGapKeys, key) == 0) return "";
  return "leave it out, or choose sync.scheme = \"ssp(S)\" to bound how far workers drift apart";
}

std::map<std::string, std::string> current_settings(const std::map<std::string, std::string>& old) {
  std::map<std::string, std::string> settings;
  for (const auto& [key, value] : old) {
    if (advice_for_removed(key).empty()) settings[current_key(key)] = current_value(key, value);
    if (const auto implied = implied_setting(key, value)) settings.insert(*implied);
  }
  return settings;
}

std::string current_scheme(std::string_view description) {
  std::string current;
  for (size_t begin = 0; begin <= description.size();) {
    const size_t end = std::min(description.find(' ', begin), description.size());
    const std::string_view word = description.substr(begin, end - begin);
    const size_t value = word.find('=') + 1;  // 0 if the word has no `=`
    if (begin == 0) {
      current = current_value("sync.scheme", word);
    } else {
      current += " " + std::string(word.substr(0, value));
      current += current_value("sync.placement", word.substr(value));
    }
    begin = end + 1;
  }
  return current;
}

}  // namespace hemiola
