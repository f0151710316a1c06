// Chooses the files of the working folder that --share sends.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace hemiola::fleet {

// Paths are relative to the working folder.
struct SharedFiles {
  std::map<std::string, uint64_t> sizes;  // by path
  std::set<std::string> named;            // these may contain a private key
  std::vector<std::string> left_out;      // what the program may miss, for the user

  // The entries of the working folder, the largest first.
  std::string summary() const;
};

// Leaves out hidden files, links, virtual environments and runs, and unless they are `included`,
// the files that git ignores or that are new. Throws Error.
using IsNew = std::function<bool(const std::string& path)>;
SharedFiles choose_shared_files(const std::vector<std::string>& included, const IsNew& is_new);

bool has_private_key(const std::string& path, std::string_view content);

inline constexpr size_t kShownNames = 6;
// "a, b, c, d, e, 7 more"
std::string first_few(std::vector<std::string> names);

}  // namespace hemiola::fleet
