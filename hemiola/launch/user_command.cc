#include "hemiola/launch/user_command.h"

#include <algorithm>
#include <filesystem>

namespace hemiola {
namespace {

std::string file_name_of(const std::string& word) { return std::filesystem::path(word).filename(); }

// "python", "python3" and "/usr/bin/python3.12".
bool is_python(const std::string& word) {
  const std::string name = file_name_of(word);
  return name.starts_with("python") && name.find_first_not_of("0123456789.", 6) == name.npos;
}

// Returns the script, the module after -m, or an empty string.
std::string python_target(const std::vector<std::string>& command) {
  const std::string first = file_name_of(command[0]);
  if (first.ends_with(".py")) return first;
  const bool is_wrapper_command = first == "uv" || first == "env" || first == "poetry" ||
                                  first == "pixi" || first == "conda" || first == "nice";
  if (!is_python(first) && !is_wrapper_command) return "";
  bool in_python = false;
  for (auto word = command.begin(); word != command.end(); ++word) {
    if (word->ends_with(".py")) return file_name_of(*word);
    if (in_python && *word == "-c") break;
    if (in_python && *word == "-m" && word + 1 != command.end()) return word[1];
    in_python = in_python || is_python(*word);
  }
  return in_python ? "python" : "";
}

}  // namespace

std::string job_name_of(const std::vector<std::string>& command) {
  const std::string target = python_target(command);
  if (target.ends_with(".py")) return std::filesystem::path(target).stem();
  return target.empty() ? file_name_of(command[0]) : target;
}

bool runs_python(const std::vector<std::string>& command) {
  return !python_target(command).empty();
}

}  // namespace hemiola
