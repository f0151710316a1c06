#include "hemiola/runtime/run_offer.h"

#include <filesystem>
#include <system_error>
#include <utility>

#include "hemiola/core/check.h"
#include "hemiola/io/publish.h"
#include "hemiola/launch/run_identity.h"
#include "hemiola/runtime/run_choice.h"
#include "hemiola/storage/checkpoint_folder.h"

namespace hemiola::runtime {
namespace {

// The file in which node 0 describes the run. Other nodes fetch it through the file transfer.
constexpr const char* kOffer = ".offer";

bool is_below(const std::string& name, const std::string& folder) {
  return name.starts_with(folder + "/");
}

// Returns the path of `name`. Throws Error if it escapes from the folder, for example through "..".
// REQUIRES: is_below(name, folder).
std::string place_below(const std::string& name, const std::string& folder) {
  return files_in(folder)(name.substr(folder.size() + 1));
}

}  // namespace

RunOffer::RunOffer(const Flags& flags) : out_(flags.run_folder), resumed_(flags.resume.path) {
  std::error_code ignored;
  std::filesystem::create_directories(out_, ignored);
  const std::string text = encode_run_identity(flags);
  Publisher file(out_ + "/" + kOffer);
  file.write(text.data(), text.size());
  file.commit();
}

RunOffer::~RunOffer() {
  std::error_code ignored;
  std::filesystem::remove(out_ + "/" + kOffer, ignored);
}

FilePlaces RunOffer::with_run_files(FilePlaces others) const {
  return [out = out_, resumed = resumed_, others = std::move(others)](const std::string& name) {
    if (name == kOffer) return out + "/" + kOffer;
    return !resumed.empty() && is_below(name, resumed) ? place_below(name, resumed) : others(name);
  };
}

RemoteRun ask_for_run(const EngineConfig& config, const Flags& flags, const CallRunner& run_call) {
  const FileTransfer transfer(run_call, NodeId{0});
  RemoteRun run{flags};
  std::string text;
  try {
    text = transfer.read(kOffer);
  } catch (const Error&) {
    return run;
  }
  join_run(config, text, run.flags);
  Flags told;
  decode_run_identity(text, told);
  // If the same offer can be read locally, this node shares the run folder with node 0.
  if (text_in(told.run_folder + "/" + kOffer) == text) return run;
  run.sees_folder = false;
  if (!told.resume) return run;
  // Without a shared folder, the checkpoint to resume from must be downloaded.
  const std::string folder = "runs/.packed/received/" + told.run_id + "-" +
                             std::filesystem::path(told.resume.path).filename().string();
  std::filesystem::create_directories(folder);
  const std::string manifest(kManifestFile);
  transfer.fetch(told.resume.path + "/" + manifest, folder + "/" + manifest);
  for (const StoredFile& file : read_manifest(folder).files()) {
    transfer.fetch(told.resume.path + "/" + file.name, folder + "/" + file.name);
  }
  run.flags.resume.path = folder;
  return run;
}

}  // namespace hemiola::runtime
