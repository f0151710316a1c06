// State that a program keeps outside of tables, such as a PyTorch model. It becomes one opaque file
// of the checkpoint, which is verified, transferred and removed like the others.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "hemiola/core/memory/bytes.h"
#include "hemiola/storage/background.h"
#include "hemiola/unstable/io/file_store.h"
#include "hemiola/unstable/io/publish.h"
#include "hemiola/unstable/storage/manifest.h"

namespace hemiola {

struct ProgramState {
  std::string file;                               // the file's name in the checkpoint's folder
  std::vector<std::span<const std::byte>> parts;  // the file's content, in order
  // Metadata, such as the step that training has reached. The manifest stores it uninterpreted.
  std::string note;
};

struct StoredProgramState {
  Bytes bytes;
  std::string note;
};

// Throws Error, which says which names are allowed.
void require_valid_state_file(const std::string& name);

// Does not verify the checksum. Throws Error if the manifest lists a file that is missing, is not a
// regular file, or has another size.
std::optional<StoredProgramState> map_program_state(const std::string& folder,
                                                    const Manifest& manifest);

// Writes a program's state in the background.
class ProgramStateFile {
 public:
  ProgramStateFile(std::string path, const FileStore& store)
      : path_(std::move(path)), store_(store) {}

  // Returns when `parts` have passed into the bounded buffers of `background`, so a large state is
  // never held twice.
  static void send(const std::shared_ptr<ProgramStateFile>& file,
                   std::span<const std::span<const std::byte>> parts, Background& background);

  // Run it on the background thread after send(). It syncs the file and renames it to `path`, or
  // throws the Error of a failed write.
  StoredFile finish();

 private:
  void write(std::span<const std::byte> bytes);

  const std::string path_;
  const FileStore& store_;
  // Writes the file under its temporary name. Set from the first write until a failure or finish().
  std::unique_ptr<Publisher> publisher_;
  uint64_t bytes_ = 0;
  uint32_t crc32_ = 0;
  std::optional<Error> failure_;
};

}  // namespace hemiola
