#include "hemiola/runtime/node/run_offer.h"

#include <fmt/format.h>

#include <filesystem>
#include <system_error>
#include <utility>

#include "hemiola/control/run_identity.h"
#include "hemiola/runtime/node/run_choice.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/io/publish.h"
#include "hemiola/unstable/storage/checkpoint_folder.h"

namespace hemiola::runtime {
namespace {

constexpr const char* kOfferFile = ".offer";
constexpr const char* kDownloadsFolder = "runs/.packed/received";

bool is_below(const std::string& name, const std::string& folder) {
  return name.starts_with(folder + "/");
}

// Returns the path of `name`. Throws Error if it escapes from the folder, for example through "..".
// REQUIRES: is_below(name, folder).
std::string path_below(const std::string& name, const std::string& folder) {
  return files_in(folder)(name.substr(folder.size() + 1));
}

// Empty if the leader makes no offer.
std::string read_offer(const FileTransfer& transfer) {
  try {
    return transfer.read(kOfferFile);
  } catch (const Error&) {
    return "";
  }
}

void download_checkpoint(const FileTransfer& transfer, const std::string& from,
                         const std::string& to) {
  const auto fetch = [&](const std::string& name) {
    try {
      transfer.fetch(from + "/" + name, to + "/" + name);
    } catch (const DiskError&) {
      throw;
    } catch (const Error& error) {
      // Only node 0 makes an offer, so without one it has failed, and a restart of the job helps.
      if (read_offer(transfer).empty()) {
        throw Error("node 0 was lost while it sent the checkpoint", ErrorCode::state_lost);
      }
      throw Error(fmt::format(
          "node 0 cannot send the checkpoint ({}); it must run on the machine that has {}",
          error.what(), from));
    }
  };
  fetch(std::string(kManifestFile));
  for (const StoredFile& file : read_manifest(to).files()) fetch(file.name);
}

}  // namespace

RunOffer::RunOffer(const Flags& flags)
    : run_folder_(flags.run_folder), resumed_(flags.resume.path) {
  std::error_code ignored;
  std::filesystem::create_directories(run_folder_, ignored);
  publish_file(run_folder_ + "/" + kOfferFile, encode_run_identity(flags));
}

void RunOffer::withdraw() const {
  std::error_code ignored;
  std::filesystem::remove(run_folder_ + "/" + kOfferFile, ignored);
}

PathResolver RunOffer::with_run_files(PathResolver others) const {
  return [out = run_folder_, resumed = resumed_,
          others = std::move(others)](const std::string& name) {
    if (name == kOfferFile) return out + "/" + kOfferFile;
    return !resumed.empty() && is_below(name, resumed) ? path_below(name, resumed) : others(name);
  };
}

RemoteRun ask_for_run(const EngineConfig& config, const Flags& flags, const CallRunner& run_call) {
  const FileTransfer transfer(run_call, kCurrentLeader);
  RemoteRun run{flags};
  const std::string text = read_offer(transfer);
  if (text.empty()) return run;
  adopt_checkpoint(config, text, run.flags);
  Flags offered;
  decode_run_identity(text, offered);
  if (!offered.resume || sees_checkpoint(run.flags.resume)) return run;
  std::filesystem::create_directories(kDownloadsFolder);
  run.downloads = std::make_unique<PrivateFolder>(kDownloadsFolder);
  const std::string folder = run.downloads->path() + "/checkpoint";
  std::filesystem::create_directory(folder);
  download_checkpoint(transfer, offered.resume.path, folder);
  run.flags.resume.path = folder;
  return run;
}

}  // namespace hemiola::runtime
