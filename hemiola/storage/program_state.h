// The user's training program may keep its model outside the engine's parameter tables, as one that
// uses PyTorch does. Its checkpoints then need that state too. The program hands it over as a list
// of byte ranges, which become one file of the checkpoint. The engine does not interpret the file,
// but lists it in the manifest (the checkpoint's table of contents), so it is verified, transferred
// and removed like every other file.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "hemiola/core/memory/bytes.h"
#include "hemiola/io/file_store.h"
#include "hemiola/io/publish.h"
#include "hemiola/storage/background.h"
#include "hemiola/storage/manifest.h"

namespace hemiola {

struct ProgramState {
  std::string file;                               // its name in the checkpoint's folder
  std::vector<std::span<const std::byte>> parts;  // the file's content, in order
  std::string note;                               // a few opaque bytes, kept in the manifest
};

struct StoredProgramState {
  Bytes bytes;
  std::string note;
};

// Throws Error, which says what would be right, if a program may not give its file this name.
void require_valid_state_file(const std::string& name);

// Maps the program's file of the checkpoint in `folder`, if it has one. The checksum is not
// verified. Throws Error if the file is missing, is not a regular file, or differs in size from the
// manifest.
std::optional<StoredProgramState> map_program_state(const std::string& folder,
                                                    const Manifest& manifest);

// Writes a program's state to `path` in the background.
class ProgramStateFile {
 public:
  ProgramStateFile(std::string path, const FileStore& store)
      : path_(std::move(path)), store_(store) {}

  // Returns once all parts have passed through the bounded pool of buffers of `background`, the
  // thread that writes checkpoints, so a large state is never held twice. The background thread
  // shares the ownership of `file`.
  static void send(const std::shared_ptr<ProgramStateFile>& file,
                   std::span<const std::span<const std::byte>> parts, Background& background);

  // Run this on the background thread after send(). It syncs the file, renames it to `path`, and
  // returns its entry for the manifest. Throws Error with the first failure.
  StoredFile finish();

 private:
  void write(std::span<const std::byte> bytes);

  const std::string path_;
  const FileStore& store_;
  std::unique_ptr<Publisher> publisher_;  // from the first write until a failure or finish()
  uint64_t bytes_ = 0;
  uint32_t crc32_ = 0;
  std::optional<Error> failure_;
};

}  // namespace hemiola
