// The user's training program may keep its model outside the parameter tables that Hemiola manages,
// as a PyTorch program does. Its checkpoints then need that state too. The program hands it over as
// a list of byte ranges, which become one file of the checkpoint. Hemiola does not interpret the
// file, but lists it in the manifest (the checkpoint's table of contents), so it is verified, sent
// between nodes and removed like every other file.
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
  std::string file;                               // the file's name in the checkpoint's folder
  std::vector<std::span<const std::byte>> parts;  // the file's content, in order
  // Metadata, such as the step that training has reached. The manifest stores it uninterpreted.
  std::string note;
};

// A ProgramState as it is read back from a checkpoint: the content of its file, and its note.
struct StoredProgramState {
  Bytes bytes;
  std::string note;
};

// Throws Error if a program may not give its file this name. The message says which names are
// allowed.
void require_valid_state_file(const std::string& name);

// Maps the program's file into memory, if the checkpoint in `folder` has one. The checksum is not
// verified. Throws Error if the file is missing, is not a regular file, or has another size than
// the manifest says.
std::optional<StoredProgramState> map_program_state(const std::string& folder,
                                                    const Manifest& manifest);

// Writes a program's state to `path` in the background. `store` is the interface to the file
// system.
class ProgramStateFile {
 public:
  ProgramStateFile(std::string path, const FileStore& store)
      : path_(std::move(path)), store_(store) {}

  // Hands `parts` to `background`, the thread that writes checkpoints, and returns when all of them
  // have been copied. They pass through a bounded pool of buffers, so a large state is never held
  // twice in memory. The background thread shares the ownership of `file`.
  static void send(const std::shared_ptr<ProgramStateFile>& file,
                   std::span<const std::span<const std::byte>> parts, Background& background);

  // Run this on the background thread after send(). It flushes the file to disk, renames it from
  // its temporary name to `path`, and returns its entry for the manifest. If a write has failed,
  // it throws the Error of that write.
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
