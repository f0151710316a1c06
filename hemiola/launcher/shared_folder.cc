#include "hemiola/launcher/shared_folder.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <map>
#include <ranges>
#include <set>

#include "hemiola/agent/folder_copy.h"
#include "hemiola/launcher/shared_files.h"
#include "hemiola/unstable/core/hash.h"
#include "hemiola/unstable/io/publish.h"
#include "hemiola/unstable/io/untrusted.h"
#include "hemiola/unstable/storage/run_folder.h"

namespace hemiola::fleet {
namespace {

namespace fs = std::filesystem;

constexpr uint64_t kPackChunkBytes = 64 << 10;

using Hashes = std::map<std::string, uint64_t>;  // by path

Hashes hashes_in(const std::string& pack) {
  const SharedFolder folder(pack, {});
  Hashes hashes;
  for (const Listing::File& file : folder.listing().files) hashes[file.path] = file.hash;
  return hashes;
}

std::set<std::string> lines_in(const std::string& path) {
  return text_in(path) | std::views::split('\n') | std::ranges::to<std::set<std::string>>();
}

bool has_token(const std::string& path, std::string_view content, const std::string& token) {
  return fs::path(path).filename() == "token" || path.ends_with(".token") ||
         content.find(token) != content.npos;
}

// Moves the files with secrets to `left_out`.
Listing write_pack(const std::string& pack, SharedFiles& files, const std::string& token) {
  Listing listing;
  Publisher out(pack);
  uint64_t bytes = 0;
  for (const auto& [path, size] : std::exchange(files.sizes, {})) {
    if (::access(path.c_str(), R_OK) != 0)
      throw Error(
          fmt::format("cannot share {}: {}; name it in .gitignore", path, error_text(errno)));
    const std::string content = text_in(path);
    if (has_token(path, content, token)) {
      files.left_out.push_back(path + " (a token)");
    } else if (!files.named.contains(path) && has_private_key(path, content)) {
      files.left_out.push_back(path + " (a private key)");
    } else {
      out.write(content.data(), content.size());
      bytes += files.sizes[path] = content.size();
      listing.files.push_back({path, content.size(), hash_bytes(content), mode_of(path)});
    }
  }
  finish_pack(out, bytes, listing);
  return listing;
}

}  // namespace

PackNotices pack_working_folder(const std::string& pack, const std::vector<std::string>& included,
                                const std::string& token, bool continues) {
  // The list outlasts its launcher, whereas the pack remains only if that was killed.
  const std::string list = pack + ".txt";
  const auto listed = continues && is_there(list) ? std::optional(lines_in(list)) : std::nullopt;
  const Hashes earlier = continues && is_there(pack) ? hashes_in(pack) : Hashes();
  const auto is_new = [&](const std::string& path) { return listed && !listed->contains(path); };
  SharedFiles files = choose_shared_files(included, is_new);
  std::vector<std::string> changed;
  std::string names;
  for (const Listing::File& file : write_pack(pack, files, token).files) {
    names += file.path.text() + "\n";
    if (earlier.contains(file.path) && earlier.at(file.path) != file.hash)
      changed.push_back(file.path);
  }
  publish_file(list, names);
  const size_t count = files.sizes.size();
  PackNotices notices{fmt::format("sharing {} file{} of {}: {}", count, count == 1 ? "" : "s",
                                  fs::current_path().string(), files.summary())};
  if (count > kShownNames) notices.summary += "\n  the list is in " + list;
  if (!files.left_out.empty()) {
    notices.reminder = "\n  --share leaves out " + first_few(files.left_out) +
                       "; if the program needs one of these, add --include PATH";
    notices.summary += notices.reminder;
  }
  if (!changed.empty())
    notices.summary +=
        "\n  changed, except on machines whose nodes are still running: " + first_few(changed);
  return notices;
}

std::optional<PackNotices> adopt_pack_of_copy(const std::string& pack) {
  const std::string kept = pack_of_copy(fs::current_path());
  if (!is_regular_file(kept)) return std::nullopt;
  fs::copy_file(kept, pack, fs::copy_options::overwrite_existing);
  return PackNotices{"sharing the files as this machine has got them from the previous launcher"};
}

SharedFolder::SharedFolder(const std::string& pack, const std::vector<std::string>& command)
    : pack_(open_regular_file(pack, O_RDONLY | O_CLOEXEC)), job_{command} {
  const auto end = read({size_of(pack) - sizeof(PackRange), sizeof(PackRange)});
  if (end) end->copy(reinterpret_cast<char*>(&job_.listing), sizeof(PackRange));
  const auto listing = end ? read(job_.listing) : std::nullopt;
  if (!listing) throw Error("cannot read " + pack + "; delete it");
  job_.hash = hash_bytes(*listing);
  listing_ = decode_as<Listing>(*listing).value_or(Listing());
  // A machine looks for a program such as .venv/bin/python on its PATH if the whole path is absent.
  if (!command.empty() && command[0].contains('/'))
    job_.command[0] = fs::absolute(command[0]).lexically_normal();
  // The copies are in another place.
  const std::string here = fs::current_path() / "";
  for (std::string& word : job_.command) {
    if (word.starts_with(here) &&
        std::ranges::count(listing_.files, word.substr(here.size()),
                           [](const Listing::File& file) { return file.path.text(); }) > 0)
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
