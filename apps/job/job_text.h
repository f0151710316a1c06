// A job as the user wrote it: a list of settings from a job file and from key=value overrides. If a
// setting occurs more than once, the last one wins.
#pragma once

#include <initializer_list>
#include <string>
#include <string_view>
#include <vector>

#include "hemiola/written_settings.h"

namespace hemiola {

class JobText {
 public:
  using Entry = WrittenSetting;

  JobText() = default;
  JobText(std::initializer_list<std::string> assignments);
  explicit JobText(const std::vector<std::string>& assignments);

  // "key=value", as on the command line. Throws Error for a text without `=`.
  void set(std::string_view assignment);
  // Adds a key and its value. A setting that has been renamed is stored under its current name.
  void add(Entry entry);

  // The text of the last setting with this key, or an empty text if there is none.
  std::string last(std::string_view key) const;

  const std::vector<Entry>& entries() const { return entries_; }

 private:
  std::vector<Entry> entries_;
};

// Parses the text of a job file. `path` is named in errors ("job.toml:12: ..."), and relative paths
// to data begin at its folder. Throws Error.
JobText parse_job(std::string_view text, const std::string& path);
JobText read_job_file(const std::string& path);

}  // namespace hemiola
