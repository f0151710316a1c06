// The patterns of .gitignore files, as gitignore(5) defines them. A job's folder need not be a
// repository, and its machine need not have git.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

namespace hemiola::fleet {

class IgnoreRules {
 public:
  // Adds the content of `folder`/.gitignore. Later rules take precedence.
  void add(const std::filesystem::path& folder, const std::string& text);
  // REQUIRES: the path is below the folders of all rules, and no folder above it is ignored.
  bool ignores(const std::filesystem::path& path, bool is_folder) const;

 private:
  struct Rule {
    std::filesystem::path folder;
    std::vector<std::string> parts;  // of the pattern, between its slashes
    bool is_negated = false, needs_folder = false;
  };
  std::vector<Rule> rules_;
};

}  // namespace hemiola::fleet
