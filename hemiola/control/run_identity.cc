#include "hemiola/control/run_identity.h"

#include <filesystem>

#include "hemiola/unstable/io/file_store.h"
#include "hemiola/unstable/storage/checkpoint_folder.h"

namespace hemiola {

std::string name_of_copy(const std::string& run_id, int number) {
  return std::filesystem::path(run_id).filename().string() + "-" + std::to_string(number);
}

std::string run_id_of_copy(const std::string& folder) {
  const std::string name = std::filesystem::weakly_canonical(folder).filename();
  return name.substr(0, name.rfind('-'));
}

bool is_machines_copy(const std::string& folder) {
  return std::filesystem::weakly_canonical(folder).parent_path().filename() ==
         std::filesystem::path(kJoinedRuns).filename();
}

bool sees_checkpoint(const ResumeFlags& resume) {
  return hash_of_manifest_in(resume.path) == resume.manifest_hash;
}

std::string checkpoint_folder(const EngineConfig& config, const Flags& flags) {
  const std::string& shared = config.checkpoint.folder;
  if (shared.empty()) return flags.run_folder + "/checkpoints";
  if (flags.run_id.empty()) return shared;
  // The job may have had another name when the run began.
  const std::string ending = "-" + flags.run_id;
  for (const std::string& name : names_in(shared)) {
    if (name.ends_with(ending)) return shared + "/" + name;
  }
  return shared + "/" + config.name + ending;
}

}  // namespace hemiola
