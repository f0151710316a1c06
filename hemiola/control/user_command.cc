#include "hemiola/control/user_command.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "hemiola/unstable/core/hash.h"

namespace hemiola {
namespace {

std::string file_name_of(const std::string& word) { return std::filesystem::path(word).filename(); }

bool is_script(const std::string& word) { return word.ends_with(".py"); }

// "python", "python3" and "/usr/bin/python3.12".
bool is_python(const std::string& word) {
  const std::string name = file_name_of(word);
  return name.starts_with("python") && name.find_first_not_of("0123456789.", 6) == name.npos;
}

bool is_wrapper(const std::string& word) {
  return std::ranges::contains(std::array{"uv", "uvx", "poetry", "pixi", "conda"},
                               file_name_of(word));
}

bool is_shell(const std::string& word) {
  return std::ranges::contains(std::array{"sh", "bash", "zsh"}, file_name_of(word));
}

// Whether the file that a shell would run begins with "#!".
bool has_interpreter(const std::string& program) {
  std::istringstream folders(program.contains('/') ? "." : environment()["PATH"]);
  for (std::string folder; std::getline(folders, folder, ':');) {
    if (std::ifstream file(std::filesystem::path(folder) / program); file)
      return file.get() == '#' && file.get() == '!';
  }
  return false;
}

// Returns the script, the module after -m, or an empty string.
std::string python_target(const std::vector<std::string>& command) {
  const std::string first = file_name_of(command[0]);
  if (is_script(first)) return first;
  if (!is_python(first) && !is_wrapper(first) && first != "env" && first != "nice") return "";
  bool in_python = false;
  for (auto word = command.begin(); word != command.end(); ++word) {
    if (is_script(*word)) return file_name_of(*word);
    if (in_python && *word == "-c") break;
    if (in_python && *word == "-m" && word + 1 != command.end()) return word[1];
    in_python = in_python || is_python(*word);
  }
  return in_python ? "python" : "";
}

}  // namespace

std::string job_name_of(const std::vector<std::string>& command) {
  const std::string target = python_target(command);
  if (is_script(target)) return std::filesystem::path(target).stem();
  return target.empty() ? file_name_of(command[0]) : target;
}

std::string shell_words(const std::vector<std::string>& words) {
  const auto is_plain = [](unsigned char c) {
    return std::isalnum(c) || std::strchr("-_./:=,", c);
  };
  std::string line;
  for (const std::string& word : words) {
    const char* quote = !word.empty() && std::ranges::all_of(word, is_plain) ? "" : "'";
    line.append(line.empty() ? "" : " ").append(quote);
    for (const char c : word) line += c == '\'' ? std::string("'\\''") : std::string(1, c);
    line += quote;
  }
  return line;
}

uint64_t hash_of_arguments(const std::vector<std::string>& command) {
  const auto script = std::ranges::find_if(command, is_script);
  std::string text;
  for (auto word = script == command.end() ? command.begin() : script; word != command.end();
       ++word) {
    if (!is_python(*word)) text += file_name_of(*word) + '\n';
  }
  return hash_bytes(text);
}

bool runs_python(const std::vector<std::string>& command) {
  return !python_target(command).empty() || is_wrapper(command[0]) || is_shell(command[0]) ||
         has_interpreter(command[0]);
}

}  // namespace hemiola
