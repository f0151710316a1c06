#include "hemiola/launcher/shared_folder.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <map>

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

std::string first_few(std::vector<std::string> names) {
  constexpr size_t kShown = 6;
  if (names.size() > kShown) {
    names[kShown - 1] = fmt::format("{} more", names.size() - kShown + 1);
    names.resize(kShown);
  }
  return fmt::format("{}", fmt::join(names, ", "));
}

// The rules of the folders between the repository's root and `folder`, if it is in a repository.
IgnoreRules rules_above(fs::path folder) {
  std::vector<fs::path> above;
  while (!is_there(folder / ".git")) {
    if (folder == folder.root_path()) return {};
    above.insert(above.begin(), folder = folder.parent_path());
  }
  IgnoreRules rules;
  for (const fs::path& one : above) rules.add(one, read_regular_file(one / ".gitignore"));
  return rules;
}

class FolderWalk {
 public:
  FolderWalk() { visit(root_, rules_above(root_)); }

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

  const fs::path root_ = fs::current_path();
  uint64_t bytes_ = 0;
};

}  // namespace

std::string pack_working_folder(const std::string& pack, const std::string& token) {
  FolderWalk walk;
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
  }
  const Bytes encoded = encode_message(listing);
  end.bytes = encoded.size();
  out.write(encoded.data(), encoded.size());
  out.write(&end, sizeof end);
  out.commit();
  walk.files = std::move(listing.files);
  return fmt::format("sharing {} file{} of {}: {}{}", walk.files.size(),
                     walk.files.size() == 1 ? "" : "s", fs::current_path().string(), walk.summary(),
                     walk.left_out.empty() ? "" : "\n  left out: " + first_few(walk.left_out));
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
  const Listing shared = decode_as<Listing>(*listing).value_or(Listing());
  for (std::string& word : job_.command) {
    if (word.starts_with(here) &&
        std::ranges::count(shared.files, word.substr(here.size()), &Listing::File::path) > 0)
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

std::optional<Chunk> SharedFolder::read(std::deque<PackRange>& ranges) const {
  PackRange& rest = ranges.front();
  const PackRange next{rest.offset, std::min(rest.bytes, kPackChunkBytes)};
  rest = {rest.offset + next.bytes, rest.bytes - next.bytes};
  if (rest.bytes == 0) ranges.pop_front();
  auto bytes = read(next);
  return bytes ? std::optional(Chunk{std::move(*bytes)}) : std::nullopt;
}

}  // namespace hemiola::fleet
