#include "hemiola/storage/snapshot_parts.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <string_view>
#include <utility>

#include "hemiola/unstable/core/text/human.h"
#include "hemiola/unstable/io/safetensors.h"
#include "hemiola/unstable/io/untrusted.h"
#include "hemiola/unstable/storage/names_file.h"

namespace hemiola {

Bytes map_part(const std::string& folder, const StoredFile& file) {
  const std::string path = folder + "/" + file.name;
  const int fd = open_regular_file(path, O_RDONLY);
  if (fd < 0) throw Error("cannot read " + path + ": " + error_text(errno));
  struct stat info{};
  const bool fits = ::fstat(fd, &info) == 0 && std::cmp_equal(info.st_size, file.bytes);
  const size_t size = fits ? file.bytes : 0;
  void* memory = size > 0 ? ::mmap(nullptr, size, PROT_READ, MAP_PRIVATE, fd, 0) : nullptr;
  const int error = errno;
  ::close(fd);
  if (!fits) throw Error(path + " is damaged: its size differs from the manifest");
  if (memory == MAP_FAILED) throw Error("cannot read " + path + ": " + error_text(error));
  if (size == 0) return {};
  const auto unmap = [memory, size](const std::byte*) { ::munmap(memory, size); };
  return Bytes({static_cast<const std::byte*>(memory), unmap}, 0, size);
}

// Removing a checkpoint deletes only files that it recognises by name, because the folder may also
// hold the user's own files. A shard's name has two dots, so these names cannot collide with one.
void require_valid_state_file(const std::string& name) {
  const bool is_plain = std::count(name.begin(), name.end(), '.') == 1 && is_stored_name(name);
  if (is_plain && name != kGridPart &&
      (name.starts_with("state.") || name.ends_with(".safetensors")))
    return;
  throw Error(
      "the program's state cannot be stored as " + shown(name) +
      "; the file's name must have the form state.EXTENSION or NAME.safetensors, and not be " +
      kGridPart);
}

std::vector<Part> parts_with_names(const JobData& data) {
  std::vector<Part> parts;
  for (const JobTable& table : data.tables) {
    if (!table.names) continue;
    parts.push_back({.name = names_file_name(table.spec.name),
                     .feed = [&table](const Sink& sink) { feed_names(table, sink); },
                     .is_frozen = true});
  }
  return parts;
}

bool fetch_shards(WorkerPort& port, const transfer::Wanted& wanted, uint32_t rank,
                  Snapshot& listing, const std::string& folder, const FileStore& store) {
  for (const Part& part : listing.parts) {
    if (!part.name.text().ends_with(shard_name("", rank)))
      throw Error(shown(part.name.text()) + " is no shard of the node that offers it");
  }
  return transfer::fetch_files(port, wanted, listing, folder, store);
}

void list_parts(const Snapshot& files, Manifest& manifest) {
  for (const Part& part : files.parts) {
    const StoredFile file{part.name, part.size, part.crc32};
    const auto named =
        std::ranges::find(manifest.tables, part.name.text(),
                          [](const StoredTable& table) { return names_file_name(table.name); });
    if (part.name == kPositionPart) {
      manifest.position_file = file;
    } else if (part.name == kGridPart) {
      manifest.grid_file = file;
    } else if (part.name == kKnownFile) {
      if (part.size > 0) manifest.known = file;
    } else if (part.name == manifest.program_file.name) {
      manifest.program_file = file;
      manifest.program_note = files.note;
    } else if (named != manifest.tables.end()) {
      named->names = file;
    } else if (manifest.averages) {
      manifest.replicas.push_back(file);
    } else {
      const SafetensorsFile shard(part.path);
      const auto table = std::ranges::find_if(manifest.tables, [&](const StoredTable& candidate) {
        return shard.metadata() == TextPairs{{"table", candidate.name}};
      });
      if (table == manifest.tables.end()) throw Error(part.path + " belongs to no table");
      const uint64_t rows = shard.tensor("values", DType::f32, 2).shape[0];
      table->shards.push_back({file, static_cast<uint32_t>(rows)});
    }
  }
}

std::string checked_text_of(const Manifest& manifest) {
  std::string text = to_json(manifest);
  parse_manifest(text, "the list of its files");
  return text;
}

}  // namespace hemiola
