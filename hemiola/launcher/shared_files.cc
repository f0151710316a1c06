#include "hemiola/launcher/shared_files.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <optional>
#include <sstream>

#include "hemiola/agent/folder_copy.h"
#include "hemiola/control/private_folder.h"
#include "hemiola/control/user_command.h"
#include "hemiola/unstable/core/text/human.h"
#include "hemiola/unstable/io/untrusted.h"
#include "hemiola/unstable/storage/run_files.h"
#include "hemiola/unstable/storage/run_folder.h"

namespace hemiola::fleet {
namespace {

namespace fs = std::filesystem;

// Nothing if the command fails.
std::optional<std::string> output_of_shell(const std::string& command) {
  FILE* pipe = ::popen(command.c_str(), "re");
  if (!pipe) return std::nullopt;
  std::string output;
  char bytes[4096];
  while (const size_t size = std::fread(bytes, 1, sizeof bytes, pipe)) output.append(bytes, size);
  return ::pclose(pipe) == 0 ? std::optional(output) : std::nullopt;
}

bool is_in_repository(const fs::path& folder) {
  return is_there(folder / ".git") ||
         (folder.has_relative_path() && is_in_repository(folder.parent_path()));
}

// What git does not ignore below `folder`, with the folders above it. A repository within it is
// listed without its content. Outside any repository, git gets an empty one.
std::set<fs::path> kept_by_git(const fs::path& folder) {
  std::string git = shell_words({"git", "-C", folder, "-c", "safe.directory=*"});
  std::optional<PrivateFolder> scratch;
  if (!is_in_repository(folder)) {
    const std::string empty = shell_words({scratch.emplace().path() + "/git"});
    git = fmt::format("git init --quiet --bare {0} && {1} --git-dir={0} --work-tree=.", empty, git);
  }
  const auto listed = output_of_shell(git + " ls-files -z --cached --others --exclude-standard");
  if (!listed) {
    throw Error(
        fmt::format("--share cannot find out what git ignores in {}; install git, or mend "
                    "what it has reported above",
                    folder.string()));
  }
  std::set<fs::path> kept;
  std::istringstream names(*listed);
  for (std::string name; std::getline(names, name, '\0');) {
    for (fs::path up = name; !up.empty() && kept.insert(folder / up).second;) up = up.parent_path();
  }
  return kept;
}

// Returns its path within the working folder.
std::string checked_inclusion(const std::string& typed) {
  const fs::path path = (fs::current_path() / typed / "").lexically_normal().parent_path();
  const std::string inside = path.lexically_relative(fs::current_path());
  const char* problem =
      inside.starts_with("..")                 ? "is outside the working folder; link to it there"
      : inside != "." && !is_shareable(inside) ? "is hidden or in runs/; copy it to another name"
      : !fs::is_directory(path) && !fs::is_regular_file(path) ? "is no file or folder"
                                                              : nullptr;
  if (problem) throw Error(fmt::format("`{}` after --include {}", typed, problem));
  return inside;
}

class FolderWalk {
 public:
  FolderWalk(const std::vector<std::string>& included, IsNew is_new, bool takes_rest)
      : is_new_(std::move(is_new)) {
    for (const std::string& typed : included) included_.insert(checked_inclusion(typed));
    if (takes_rest && !included_.contains(".")) visit(root_, Rules::none_so_far);
    for (const std::string& path : included_) {
      if (fs::is_directory(path)) {
        visit((root_ / path).lexically_normal(), Rules::overridden);
      } else {
        files.named.insert(path);
        add(path);
      }
    }
  }

  SharedFiles files;

 private:
  // A machine needs git only if there is something that git would read.
  enum class Rules : uint8_t { none_so_far, git, overridden };

  void visit(const fs::path& folder, Rules rules) {
    const bool begins_rules = rules == Rules::git ? is_there(folder / ".git")
                                                  : is_in_repository(folder) ||
                                                        is_there(folder / ".gitignore") || has_git_;
    if (rules != Rules::overridden && begins_rules) {
      kept_.merge(kept_by_git(folder));
      rules = Rules::git;
    }
    std::vector<std::string> names = names_in(folder);
    std::ranges::sort(names);
    for (const std::string& name : names) {
      const fs::path path = folder / name;
      const std::string inside = path.lexically_relative(root_);
      std::error_code error;
      const fs::file_status status = fs::symlink_status(path, error);
      const bool is_folder = fs::is_directory(status);
      if (!is_shareable(inside) || name == "__pycache__" || included_.contains(inside) ||
          (is_folder && (is_there(path / "pyvenv.cfg") || was_run_in(path))))
        continue;
      const bool is_ignored = rules == Rules::git && !kept_.contains(path);
      if (is_ignored || !(is_folder || fs::is_regular_file(status))) {
        files.left_out.push_back(inside + (is_folder                ? "/"
                                           : fs::is_symlink(status) ? " (a link)"
                                                                    : ""));
      } else if (is_folder) {
        visit(path, rules);
      } else if (rules != Rules::overridden && is_new_(inside)) {
        files.left_out.push_back(inside + " (new)");
      } else {
        add(inside);
      }
    }
  }

  void add(const std::string& path) {
    bytes_ += files.sizes[path] = size_of(path);
    if (bytes_ <= Listing::kMaxBytes && files.sizes.size() <= Listing::kMaxFiles) return;
    throw Error(fmt::format(
        "--share sends at most {} in {} files, but this folder has more, such as {}; name large "
        "data in .gitignore, and let each machine fetch it or read it at an absolute path",
        human_bytes(Listing::kMaxBytes), Listing::kMaxFiles, files.summary()));
  }

  const IsNew is_new_;
  const fs::path root_ = fs::current_path();
  const bool has_git_ = output_of_shell("command -v git").has_value();
  std::set<std::string> included_;
  std::set<fs::path> kept_;
  uint64_t bytes_ = 0;
};

// Source code and manuals also have the header, but no line of Base64 after it.
bool has_armoured_key(std::string_view text) {
  constexpr std::string_view kHeader = "PRIVATE KEY";
  constexpr size_t kLongestHeaders = 300, kShortestLine = 60;
  for (size_t at = 0; (at = text.find(kHeader, at)) != text.npos;) {
    const std::string_view rest = text.substr(at += kHeader.size(), kLongestHeaders);
    if (!rest.starts_with("----") && !rest.starts_with(" ----") && !rest.starts_with(" BLOCK----"))
      continue;
    size_t length = 0;
    for (const unsigned char c : rest) {
      length = std::isalnum(c) || c == '+' || c == '/' ? length + 1 : 0;
      if (length == kShortestLine) return true;
    }
  }
  return false;
}

}  // namespace

std::string SharedFiles::summary() const {
  std::map<std::string, uint64_t> sums;
  for (const auto& [path, bytes] : sizes) {
    const size_t slash = path.find('/');
    sums[path.substr(0, slash == path.npos ? slash : slash + 1)] += bytes;
  }
  std::vector<std::string> names;
  for (const auto& [name, sum] : sums) names.push_back(name);
  std::ranges::stable_sort(names, std::greater(), [&](const auto& name) { return sums[name]; });
  for (std::string& name : names) name += " (" + human_bytes(sums[name]) + ")";
  return first_few(names);
}

SharedFiles choose_shared_files(const std::vector<std::string>& included, const IsNew& is_new) {
  const std::optional<Listing> listing = listing_of_copy(fs::current_path());
  if (!listing) return FolderWalk(included, is_new, true).files;
  std::vector<std::string> paths = included;
  for (const Listing::File& file : listing->files) {
    if (is_regular_file(file.path)) paths.push_back(file.path);
  }
  return FolderWalk(paths, is_new, false).files;
}

bool has_private_key(const std::string& path, std::string_view content) {
  const fs::path name = fs::path(path).filename();
  const std::set<fs::path> names = {"id_rsa", "id_dsa", "id_ecdsa", "id_ed25519"},
                           endings = {".key", ".p12", ".pfx", ".jks", ".ppk"};
  return names.contains(name) || endings.contains(name.extension()) || has_armoured_key(content);
}

std::string first_few(std::vector<std::string> names) {
  if (names.size() > kShownNames) {
    names[kShownNames - 1] = fmt::format("{} more", names.size() - kShownNames + 1);
    names.resize(kShownNames);
  }
  return fmt::format("{}", fmt::join(names, ", "));
}

}  // namespace hemiola::fleet
