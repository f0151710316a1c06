#include "hemiola/launcher/shared_folder.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <strings.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <map>
#include <sstream>

#include "hemiola/control/scheduler.h"
#include "hemiola/launcher/ignore_rules.h"
#include "hemiola/unstable/core/hash.h"
#include "hemiola/unstable/core/text/human.h"
#include "hemiola/unstable/io/publish.h"
#include "hemiola/unstable/io/untrusted.h"
#include "hemiola/unstable/storage/run_files.h"
#include "hemiola/unstable/storage/run_folder.h"

// The pack ends with the PackRange of its Listing.

namespace hemiola::fleet {
namespace {

namespace fs = std::filesystem;

constexpr uint64_t kPackChunkBytes = 64 << 10;
constexpr size_t kShownNames = 6;

std::string first_few(std::vector<std::string> names) {
  if (names.size() > kShownNames) {
    names[kShownNames - 1] = fmt::format("{} more", names.size() - kShownNames + 1);
    names.resize(kShownNames);
  }
  return fmt::format("{}", fmt::join(names, ", "));
}

std::string text_behind_links(const fs::path& file) {
  std::error_code is_absent;
  return read_regular_file(fs::canonical(file, is_absent));
}

// git's setting core.excludesFile, if the user's own configuration has it, or else its default.
fs::path users_ignore_file() {
  Environment variables = environment();
  const fs::path home = variables["HOME"], given = variables["XDG_CONFIG_HOME"];
  const fs::path folder = (given.empty() ? home / ".config" : given) / "git";
  std::string path = folder / "ignore";
  for (const fs::path& file : {folder / "config", home / ".gitconfig"}) {
    std::istringstream lines(text_behind_links(file));
    for (std::string line; std::getline(lines >> std::ws, line);) {
      constexpr std::string_view kKey = "excludesfile";
      if (::strncasecmp(line.c_str(), kKey.data(), kKey.size()) != 0) continue;
      path = line.erase(0, line.find_first_not_of(" \t=\"", kKey.size()));
      path.erase(path.find_last_not_of(" \t\r\"") + 1);
    }
  }
  return path.starts_with("~/") ? home / path.substr(2) : fs::path(path);
}

// The user's rules, and if `folder` is in a repository, those from its root to the folder's parent.
IgnoreRules rules_above(const fs::path& folder) {
  std::vector<fs::path> above;
  fs::path root = folder;
  while (!is_there(root / ".git") && root != root.root_path())
    above.insert(above.begin(), root = root.parent_path());
  if (!is_there(root / ".git")) {
    root = folder;
    above.clear();
  }
  IgnoreRules rules;
  rules.add(root, text_behind_links(users_ignore_file()));
  rules.add(root, text_behind_links(root / ".git/info/exclude"));
  for (const fs::path& one : above) rules.add(one, read_regular_file(one / ".gitignore"));
  return rules;
}

using Hashes = std::map<std::string, uint64_t>;  // by path

class FolderWalk {
 public:
  // If `earlier` is set, only its paths count.
  explicit FolderWalk(const std::optional<Hashes>& earlier) : earlier_(earlier) {
    visit(root_, rules_above(root_));
  }

  // The entries of the working folder, the largest first.
  std::string summary() const {
    std::map<std::string, uint64_t> sums;
    for (const Listing::File& file : files) {
      const size_t slash = file.path.find('/');
      sums[file.path.substr(0, slash == file.path.npos ? slash : slash + 1)] += file.bytes;
    }
    std::vector<std::string> names;
    for (const auto& [name, sum] : sums) names.push_back(name);
    std::ranges::stable_sort(names, std::greater(), [&](const auto& name) { return sums[name]; });
    for (std::string& name : names) name += " (" + human_bytes(sums[name]) + ")";
    return first_few(names);
  }

  std::vector<Listing::File> files;   // without hashes
  std::vector<std::string> left_out;  // what the program may miss

 private:
  void visit(const fs::path& folder, IgnoreRules rules) {
    rules.add(folder, read_regular_file(folder / ".gitignore"));
    std::vector<std::string> names = names_in(folder);
    std::ranges::sort(names);
    for (const std::string& name : names) {
      const fs::path path = folder / name;
      const std::string inside = path.lexically_relative(root_);
      std::error_code error;
      const fs::file_status status = fs::symlink_status(path, error);
      const bool is_folder = fs::is_directory(status);
      if (name.starts_with('.') || inside == "runs" || name == "__pycache__" ||
          (is_folder && (is_there(path / "pyvenv.cfg") || was_run_in(path))))
        continue;
      if (rules.ignores(path, is_folder) || !(is_folder || fs::is_regular_file(status))) {
        left_out.push_back(inside + (is_folder ? "/" : fs::is_symlink(status) ? " (a link)" : ""));
      } else if (is_folder) {
        visit(path, rules);
      } else if (earlier_ && !earlier_->contains(inside)) {
        left_out.push_back(inside + " (new)");
      } else {
        add({inside, fs::file_size(path, error), 0,
             (status.permissions() & fs::perms::owner_exec) != fs::perms::none});
      }
    }
  }

  void add(Listing::File file) {
    bytes_ += file.bytes;
    files.push_back(std::move(file));
    if (bytes_ <= Listing::kMaxBytes && files.size() <= Listing::kMaxFiles) return;
    throw Error(fmt::format(
        "--share sends at most {} in {} files, but this folder has more, such as {}; name large "
        "data in .gitignore, and let each machine fetch it or read it at an absolute path",
        human_bytes(Listing::kMaxBytes), Listing::kMaxFiles, summary()));
  }

  const std::optional<Hashes>& earlier_;
  const fs::path root_ = fs::current_path();
  uint64_t bytes_ = 0;
};

}  // namespace

std::string pack_working_folder(const std::string& pack, const std::string& token,
                                bool takes_over) {
  std::optional<Hashes> earlier;
  if (takes_over && is_there(pack)) {
    const SharedFolder previous(pack, {});
    earlier.emplace();
    for (const Listing::File& file : previous.listing().files) (*earlier)[file.path] = file.hash;
  }
  FolderWalk walk(earlier);
  std::vector<std::string> changed;
  std::string names;
  Listing listing;
  Publisher out(pack);
  PackRange end;
  for (Listing::File& file : walk.files) {
    if (::access(file.path.c_str(), R_OK) != 0) {
      throw Error(
          fmt::format("cannot share {}: {}; name it in .gitignore", file.path, error_text(errno)));
    }
    const std::string content = read_regular_file(file.path);
    if (fs::path(file.path).filename() == "token" || file.path.ends_with(".token") ||
        content.find(token) != content.npos) {
      walk.left_out.push_back(file.path + " (a token)");
      continue;
    }
    out.write(content.data(), content.size());
    end.offset += file.bytes = content.size();
    file.hash = hash_bytes(content);
    listing.files.push_back(file);
    names += file.path + "\n";
    if (earlier && earlier->at(file.path) != file.hash) changed.push_back(file.path);
  }
  const Bytes encoded = encode_message(listing);
  end.bytes = encoded.size();
  out.write(encoded.data(), encoded.size());
  out.write(&end, sizeof end);
  out.commit();
  walk.files = std::move(listing.files);
  publish_file(pack + ".txt", names);
  std::string text =
      fmt::format("sharing {} file{} of {}: {}", walk.files.size(),
                  walk.files.size() == 1 ? "" : "s", fs::current_path().string(), walk.summary());
  if (walk.files.size() > kShownNames) text += "\n  the list is in " + pack + ".txt";
  if (!walk.left_out.empty())
    text += "\n  left out, so other machines will not find it: " + first_few(walk.left_out);
  if (!changed.empty())
    text += "\n  changed, except for the nodes that are still running: " + first_few(changed);
  return text;
}

SharedFolder::SharedFolder(const std::string& pack, const std::vector<std::string>& command)
    : pack_(open_regular_file(pack, O_RDONLY | O_CLOEXEC)), job_{command} {
  const auto end = read({size_of(pack) - sizeof(PackRange), sizeof(PackRange)});
  if (end) end->copy(reinterpret_cast<char*>(&job_.listing), sizeof(PackRange));
  const auto listing = end ? read(job_.listing) : std::nullopt;
  if (!listing) throw Error("cannot read " + pack + "; delete it");
  job_.hash = hash_bytes(*listing);
  // The copies are in another place.
  const std::string here = fs::current_path() / "";
  listing_ = decode_as<Listing>(*listing).value_or(Listing());
  for (std::string& word : job_.command) {
    if (word.starts_with(here) &&
        std::ranges::count(listing_.files, word.substr(here.size()), &Listing::File::path) > 0)
      word.replace(0, here.size(), "./");
  }
}

std::optional<std::string> SharedFolder::read(PackRange range) const {
  if (range.bytes > Listing::kMaxBytes) return std::nullopt;
  std::string bytes(range.bytes, '\0');
  const ssize_t got =
      ::pread(pack_.get(), bytes.data(), bytes.size(), static_cast<off_t>(range.offset));
  return got == std::ssize(bytes) ? std::optional(std::move(bytes)) : std::nullopt;
}

std::optional<Chunk> SharedFolder::next_chunk(std::deque<PackRange>& ranges) const {
  PackRange& rest = ranges.front();
  const PackRange next{rest.offset, std::min(rest.bytes, kPackChunkBytes)};
  rest = {rest.offset + next.bytes, rest.bytes - next.bytes};
  if (rest.bytes == 0) ranges.pop_front();
  auto bytes = read(next);
  return bytes ? std::optional(Chunk{std::move(*bytes)}) : std::nullopt;
}

}  // namespace hemiola::fleet
