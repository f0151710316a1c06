#include "hemiola/control/run_identity.h"

#include <filesystem>

#include "hemiola/core/wire.h"
#include "hemiola/unstable/io/file_store.h"
#include "hemiola/unstable/storage/checkpoint_folder.h"

namespace hemiola {

std::string encode_run_identity(const Flags& flags) {
  Writer out;
  out.put_text(flags.run_folder).put_text(flags.run_id);
  const ResumeFlags& r = flags.resume;
  out.put_text(r.path).put(r.epoch).put(r.planned_workers).put(r.number).put(r.last);
  out.put(r.manifest_hash);
  const Bytes bytes = std::move(out).take();
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

bool decode_run_identity(const std::string& text, Flags& flags) {
  const Bytes bytes = Bytes::copy_of(text);
  Reader in(bytes);
  flags.run_folder = in.get_text();
  flags.run_id = in.get_text();
  ResumeFlags& r = flags.resume;
  r.path = in.get_text();
  r.epoch = in.get<uint32_t>();
  r.planned_workers = in.get<uint32_t>();
  r.number = in.get<uint32_t>();
  r.last = in.get<uint32_t>();
  r.manifest_hash = in.get<uint64_t>();
  // The id becomes a part of paths.
  return in.finished() && flags.run_id.find_first_not_of("0123456789abcdef") == std::string::npos;
}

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
