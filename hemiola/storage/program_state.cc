#include "hemiola/storage/program_state.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <string_view>
#include <utility>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/human.h"
#include "hemiola/unstable/io/publish.h"
#include "hemiola/unstable/io/safetensors.h"
#include "hemiola/unstable/io/untrusted.h"
#include "hemiola/unstable/storage/checkpoint_folder.h"

namespace hemiola {
namespace {

constexpr const char* kGridFile = "state.grid";

Bytes map_whole_file(const std::string& path, uint64_t expected_bytes) {
  const int fd = open_regular_file(path, O_RDONLY);
  if (fd < 0) throw Error("cannot read " + path + ": " + error_text(errno));
  struct stat info {};
  const bool fits = ::fstat(fd, &info) == 0 && std::cmp_equal(info.st_size, expected_bytes);
  const size_t size = fits ? expected_bytes : 0;
  void* memory = size > 0 ? ::mmap(nullptr, size, PROT_READ, MAP_PRIVATE, fd, 0) : nullptr;
  const int error = errno;
  ::close(fd);
  if (!fits) throw Error(path + " is damaged: its size differs from the manifest");
  if (memory == MAP_FAILED) throw Error("cannot read " + path + ": " + error_text(error));
  if (size == 0) return {};
  const auto unmap = [memory, size](const std::byte*) { ::munmap(memory, size); };
  return Bytes({static_cast<const std::byte*>(memory), unmap}, 0, size);
}

}  // namespace

// Removing a checkpoint deletes only files that it recognises by name, because the folder may also
// hold the user's own files. A shard's name has two dots, so these names cannot collide with one.
void require_valid_state_file(const std::string& name) {
  const bool is_plain = std::count(name.begin(), name.end(), '.') == 1 && !name.starts_with('.') &&
                        name.find_first_of(std::string_view("/\0", 2)) == name.npos;
  if (is_plain && name != kGridFile &&
      (name.starts_with("state.") || name.ends_with(".safetensors")))
    return;
  throw Error(
      "the program's state cannot be stored as " + shown(name) +
      "; the file's name must have the form state.EXTENSION or NAME.safetensors, and not be " +
      kGridFile);
}

std::optional<StoredProgramState> map_program_state(const std::string& folder,
                                                    const Manifest& manifest) {
  if (manifest.program_file.name.empty()) return std::nullopt;
  const auto map = [&](const StoredFile& file) {
    return file.name.empty() ? Bytes() : map_whole_file(folder + "/" + file.name, file.bytes);
  };
  return StoredProgramState{map(manifest.program_file), manifest.program_note,
                            map(manifest.grid_file)};
}

class ProgramStateFiles::File {
 public:
  File(std::string path, const FileStore& store) : path_(std::move(path)), store_(store) {}

  void write(std::span<const std::byte> bytes) {
    if (failure_) return;
    try {
      if (!publisher_) {
        make_folders(folder_of(path_), store_);
        publisher_ = std::make_unique<Publisher>(path_, store_);
      }
      if (bytes.empty()) return;
      publisher_->write(bytes.data(), bytes.size());
      bytes_ += bytes.size();
      crc32_ = crc32(bytes, crc32_);
    } catch (const Error& error) {
      failure_ = error;
      publisher_.reset();
    }
  }

  StoredFile finish() {
    if (failure_) throw *failure_;
    std::exchange(publisher_, nullptr)->commit();
    return {std::filesystem::path(path_).filename(), bytes_, crc32_};
  }

 private:
  const std::string path_;
  const FileStore& store_;
  // Writes the file under its temporary name. Set from the first write until a failure or finish().
  std::unique_ptr<Publisher> publisher_;
  uint64_t bytes_ = 0;
  uint32_t crc32_ = 0;
  std::optional<Error> failure_;
};

ProgramStateFiles::ProgramStateFiles(const std::string& folder, const ProgramState& state,
                                     const FileStore& store, Background& background)
    : note_(state.note) {
  const auto send = [&](const std::string& name,
                        const std::vector<std::span<const std::byte>>& parts) {
    auto file = std::make_shared<File>(folder + "/" + name, store);
    background.stream(
        [&](const auto& sink) {
          for (const auto part : parts) sink(part);
        },
        [file](const Background::Buffer& full) { file->write(full); });
    return file;
  };
  state_ = send(state.file, state.parts);
  if (!state.grid.empty()) grid_ = send(kGridFile, {state.grid.span()});
}

void ProgramStateFiles::finish(Manifest& manifest) {
  manifest.program_file = state_->finish();
  if (grid_) manifest.grid_file = grid_->finish();
  manifest.program_note = note_;
}

}  // namespace hemiola
