#include "job/job_text.h"

#include <fmt/format.h>

#define TOML_EXCEPTIONS 0
#define TOML_ENABLE_FORMATTERS 0
#include <toml++/toml.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/nearest.h"
#include "job/catalogue.h"

namespace hemiola {
namespace {

std::string line_of(const std::string& path, const toml::node& node) {
  return fmt::format("{}:{}", path, node.source().begin.line);
}

Written toml_value(const std::string& key, const toml::node& node, const std::string& where) {
  if (const auto* b = node.as_boolean()) return b->get();
  if (const auto* i = node.as_integer()) return i->get();
  if (const auto* d = node.as_floating_point()) return d->get();
  if (const auto* s = node.as_string()) return s->get();
  const char* what = node.is_array() ? "a list" : node.is_table() ? "a table" : "a date or time";
  throw Error("`" + key + "` in " + where + " is " + what +
              ", but must be a single value; see `hemiola options --all`");
}

// A TOML table that is nested in a section is a map setting, whose entries are added separately.
void read_into(JobText& job, const std::string& prefix, const toml::table& table,
               const std::string& path, const std::string& folder) {
  for (const auto& [name, node] : table) {
    const std::string key = prefix + "." + std::string(name.str());
    const std::string where = line_of(path, node);
    const toml::table* nested = node.as_table();
    const KnownSetting* known = find_known(key);
    if (nested && known && known->setting.kind() == Setting::Kind::table) {
      read_into(job, key, *nested, path, folder);
    } else {
      const bool unknown = nested && !known;  // make_job() reports it
      job.add({key, unknown ? Written(false) : toml_value(key, node, where), true, where, folder});
    }
  }
}

[[noreturn]] void refuse_section(std::string_view name, const std::string& where) {
  std::string text = "unknown section [" + std::string(name) + "] in " + where;
  if (const auto suggestion = nearest_name(name, kSections)) {
    text += ": did you mean [" + *suggestion + "]?";
  } else {
    text +=
        "; the sections are [job], [data], [model], [train], [sync], [cluster] and [checkpoint]";
  }
  throw Error(text);
}

}  // namespace

JobText::JobText(std::initializer_list<std::string> assignments)
    : JobText(std::vector<std::string>(assignments)) {}

JobText::JobText(const std::vector<std::string>& assignments) {
  for (const std::string& a : assignments) set(a);
}

void JobText::set(std::string_view assignment) {
  const size_t at = assignment.find('=');
  if (at == std::string_view::npos || at == 0) {
    throw Error("`" + std::string(assignment) +
                "` is not a setting; write key=value, such as sync.scheme=async");
  }
  add({std::string(assignment.substr(0, at)), std::string(assignment.substr(at + 1)), false,
       "the command line", ""});
}

void JobText::add(Entry entry) {
  entry.refuse_if_removed();
  entries_.push_back(std::move(entry));
}

std::string JobText::last(std::string_view key) const {
  for (size_t i = entries_.size(); i-- > 0;) {
    if (entries_[i].key == key) return text_of(entries_[i].value);
  }
  return "";
}

JobText parse_job(std::string_view text, const std::string& path) {
  const toml::parse_result parsed = toml::parse(text, path);
  if (!parsed) {
    const auto& error = parsed.error();
    throw Error(
        fmt::format("{}:{} is not TOML: {}", path, error.source().begin.line, error.description()));
  }
  JobText job;
  const std::filesystem::path file(path);
  if (!file.stem().empty()) job.add({"job.name", file.stem().string(), true, path, ""});
  for (const auto& [name, node] : parsed.table()) {
    const std::string where = line_of(path, node);
    const bool known = std::ranges::contains(kSections, name.str());
    const toml::table* section = node.as_table();
    if (section && !known) refuse_section(name.str(), where);
    if (!section && known) {
      throw Error("`" + std::string(name.str()) + "` in " + where + " must be a section: write [" +
                  std::string(name.str()) + "]");
    }
    if (!section) {
      job.add({std::string(name.str()), false, true, where, ""});  // make_job() reports it
      continue;
    }
    read_into(job, std::string(name.str()), *section, path, file.parent_path().string());
  }
  return job;
}

JobText read_job_file(const std::string& path) {
  if (std::filesystem::is_directory(path)) {
    throw Error("the job file " + path + " is a directory");
  }
  std::ifstream file(path, std::ios::binary);
  if (!file) throw Error("the job file " + path + " cannot be read: " + std::strerror(errno));
  std::ostringstream text;
  text << file.rdbuf();
  return parse_job(text.str(), path);
}

}  // namespace hemiola
