// The configuration of a training job as the user wrote it, before it is checked: a list of
// settings from a job file (in TOML) and from key=value overrides. If a setting occurs more than
// once, the last one wins.
#pragma once

#include <initializer_list>
#include <string>
#include <string_view>
#include <vector>

#include "hemiola/written_settings.h"

namespace hemiola {

class JobText {
 public:
  using Entry = WrittenSetting;  // a key, its value, and where the user wrote it

  JobText() = default;
  // These two call set() for each "key=value" in `assignments`.
  JobText(std::initializer_list<std::string> assignments);
  explicit JobText(const std::vector<std::string>& assignments);

  // Adds a setting that is given as "key=value", as on the command line. Throws Error for a text
  // without `=`.
  void set(std::string_view assignment);
  // Adds a key and its value. Throws Error if only earlier versions had them.
  void add(Entry entry);

  // Finds the last setting with this key, and returns its value as text, or "" if there is none.
  std::string last(std::string_view key) const;

  const std::vector<Entry>& entries() const { return entries_; }

 private:
  std::vector<Entry> entries_;
};

// Parses the text of a job file. `path` is named in errors ("job.toml:12: ..."), and relative paths
// in the settings are resolved against its folder. The file's name without its extension becomes
// job.name, unless the text sets that. Throws Error.
JobText parse_job(std::string_view text, const std::string& path);
JobText read_job_file(const std::string& path);

}  // namespace hemiola
