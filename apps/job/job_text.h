// A job's settings as the user wrote them in a job file and as key=value overrides, before they are
// checked. If a setting occurs more than once, the last one wins.
#pragma once

#include <initializer_list>
#include <string>
#include <string_view>
#include <vector>

#include "hemiola/unstable/written_settings.h"

namespace hemiola {

class JobText {
 public:
  using Entry = WrittenSetting;

  JobText() = default;
  JobText(std::initializer_list<std::string> assignments);
  explicit JobText(const std::vector<std::string>& assignments);

  // Adds "key=value". Throws Error for a text without `=`.
  void set(std::string_view assignment);
  // Adds a key and its value. Throws Error if only earlier versions had them.
  void add(Entry entry);

  // Returns "" if the key is not set.
  std::string last(std::string_view key) const;

  const std::vector<Entry>& entries() const { return entries_; }

 private:
  std::vector<Entry> entries_;
};

// Relative paths are resolved against the folder of `path`, and its stem is the default job.name.
// Throws Error.
JobText parse_job(std::string_view text, const std::string& path);
JobText read_job_file(const std::string& path);

}  // namespace hemiola
