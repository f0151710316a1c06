#include "hemiola/launcher/shared_files.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/stat.h>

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

// Anybody may create /tmp/.git, so only a repository of the folder's owner must be obeyed.
bool is_in_repository_of_its_owner(const fs::path& folder) {
  struct stat own{}, git{};
  ::stat(folder.c_str(), &own);
  for (fs::path up = folder;; up = up.parent_path()) {
    if (::lstat((up / ".git").c_str(), &git) == 0 && (up == folder || git.st_uid == own.st_uid))
      return true;
    if (!up.has_relative_path()) return false;
  }
}

// Asks git which files it does not ignore. Outside any repository, git gets an empty one.
class KeptByGit {
 public:
  // Adds those below `folder`. A repository within it must be added for itself.
  void add(const fs::path& folder) {
    const std::string git = repository_of(folder);
    const std::string list = git + " ls-files -z --exclude-standard --others";
    std::set<std::string> names = names_from(folder, list + " --cached");
    for (const auto& [outer_folder, outer_git] : repositories_) {
      if (!folder.string().starts_with((outer_folder / "").string())) continue;
      // It exits with 1 if nothing is ignored.
      for (const std::string& name :
           names_from(folder, list + " | " + outer_git +
                                  " check-ignore -z --no-index --stdin || [ $? = 1 ]"))
        names.erase(name);
    }
    repositories_[folder] = git;
    for (const std::string& name : names) {
      for (fs::path up = name; !up.empty() && kept_.insert(folder / up).second;)
        up = up.parent_path();
    }
  }
  bool has(const fs::path& path) const { return kept_.contains(path); }

 private:
  [[noreturn]] static void fail(const fs::path& folder) {
    throw Error(
        fmt::format("--share cannot find out what git ignores in {}; install git, or mend what it "
                    "has reported above",
                    folder.string()));
  }

  static std::set<std::string> names_from(const fs::path& folder, const std::string& command) {
    const auto output = output_of_shell("cd " + shell_words({folder}) + " || exit 2; " + command);
    if (!output) fail(folder);
    std::set<std::string> names;
    std::istringstream in(*output);
    for (std::string name; std::getline(in, name, '\0');) names.insert(name);
    return names;
  }

  // Returns the start of git's commands for it.
  std::string repository_of(const fs::path& folder) {
    const bool is_required = is_in_repository_of_its_owner(folder);
    const auto found = output_of_shell(
        shell_words({"git", "-C", folder, "rev-parse", "--absolute-git-dir", "--show-toplevel"}) +
        (is_required ? "" : " 2>/dev/null"));
    std::string database = scratch_.path() + "/git", top = folder;
    if (found) {
      std::istringstream lines(*found);
      std::getline(std::getline(lines, database), top);
    } else if (is_required ||
               !output_of_shell(shell_words({"git", "init", "--quiet", "--bare", database}))) {
      fail(folder);
    }
    return shell_words({"git", "--git-dir=" + database, "--work-tree=" + top});
  }

  const PrivateFolder scratch_;
  std::map<fs::path, std::string> repositories_;
  std::set<fs::path> kept_;  // with the folders above them
};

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
  FolderWalk(const std::vector<std::string>& included, IsNew is_new) : is_new_(std::move(is_new)) {
    for (const std::string& typed : included) included_.insert(checked_inclusion(typed));
    if (!included_.contains(".")) visit(root_, Rules::none_so_far);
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
                                                  : is_in_repository_of_its_owner(folder) ||
                                                        is_there(folder / ".gitignore") || has_git_;
    if (rules != Rules::overridden && begins_rules) {
      kept_.add(folder);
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
      const bool is_ignored = rules == Rules::git && !kept_.has(path);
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
        "--share sends at most {} in {} files, but this folder has more, such as {}; name "
        "earlier output and large data in .gitignore, and let each machine fetch those data or "
        "read them at an absolute path",
        human_bytes(Listing::kMaxBytes), Listing::kMaxFiles, files.summary()));
  }

  const IsNew is_new_;
  const fs::path root_ = fs::current_path();
  const bool has_git_ = output_of_shell("command -v git").has_value();
  std::set<std::string> included_;
  KeptByGit kept_;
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
  return FolderWalk(included, is_new).files;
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
