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
#include "hemiola/unstable/storage/manifest.h"

namespace hemiola {

struct ProgramState {
  std::string file;                               // the file's name in the checkpoint's folder
  std::vector<std::span<const std::byte>> parts;  // the file's content, in order
  // Metadata, such as the step that training has reached. The manifest stores it uninterpreted.
  std::string note;
  Bytes grid = {};  // of compressed steps; unless it is empty, it gets a file of its own
};

struct StoredProgramState {
  Bytes bytes;
  std::string note;
  Bytes grid;
};

// Throws Error, which says which names are allowed.
void require_valid_state_file(const std::string& name);

// Does not verify the checksum. Throws Error if the manifest lists a file that is missing, is not a
// regular file, or has another size.
std::optional<StoredProgramState> map_program_state(const std::string& folder,
                                                    const Manifest& manifest);

// Writes a program's state in the background.
class ProgramStateFiles {
 public:
  // Returns when the state has passed into the bounded buffers of `background`, so a large state is
  // never held twice.
  ProgramStateFiles(const std::string& folder, const ProgramState& state, const FileStore& store,
                    Background& background);

  // Run it after the background's work so far. It syncs the files, gives them their names and lists
  // them in the manifest, or throws the Error of a failed write.
  void finish(Manifest& manifest);

 private:
  class File;

  std::shared_ptr<File> state_, grid_;
  std::string note_;
};

}  // namespace hemiola
