// Settings as the user wrote them, before they are checked. Only the
// last entry for each key is kept. Each entry remembers where it was written, for error messages.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "hemiola/engine_settings.h"
#include "hemiola/unstable/core/text/settings.h"

namespace hemiola {

struct WrittenSetting {
  std::string key;
  Written value;
  // Whether the value has a type, as in a job file. Otherwise it is text that is not parsed yet.
  bool typed = false;
  std::string where;     // "job.toml:12", "the command line"
  std::string folder;    // the base of a relative path; empty: the working directory
  bool guessed = false;  // the value was chosen automatically, not by the user

  // Throws an Error that says what to write if only earlier versions had this key or value.
  void refuse_if_removed() const;
};

class WrittenSettings {
 public:
  // Throws Error for a setting that only earlier versions of Hemiola had.
  explicit WrittenSettings(std::vector<WrittenSetting> written);

  // The last entry for each key, in the order in which they were written.
  const std::vector<WrittenSetting>& entries() const { return entries_; }
  // The entry for `key`, or nullptr.
  const WrittenSetting* find(std::string_view key) const;

  // Assigns each entry whose key is declared in `settings`, and returns those entries. The rest are
  // skipped. Throws Error for a value that its setting does not allow.
  std::vector<NamedSetting> apply(Settings& settings) const;

 private:
  std::vector<WrittenSetting> entries_;
};

// Throws an Error that suggests the most similar of the `known` keys.
[[noreturn]] void refuse_unknown_key(const WrittenSetting& entry,
                                     std::span<const std::string_view> known);
// Throws Error for an entry that has no effect. `condition` comes from Settings::unmet().
[[noreturn]] void refuse_without_effect(const WrittenSetting& entry, const std::string& condition);

}  // namespace hemiola
