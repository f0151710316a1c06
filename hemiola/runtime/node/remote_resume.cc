#include "hemiola/runtime/node/remote_resume.h"

#include <fmt/format.h>

#include "hemiola/control/run_identity.h"
#include "hemiola/core/error_of.h"
#include "hemiola/runtime/node/run_choice.h"
#include "hemiola/transfer/files.h"
#include "hemiola/unstable/io/safetensors.h"
#include "hemiola/unstable/storage/checkpoint_folder.h"

namespace hemiola::runtime {

Snapshot snapshot_to_resume(const Flags& flags) {
  const std::string& folder = flags.resume.path;
  Snapshot snapshot{flags.resume.manifest_hash, encode_as_text(flags.resume)};
  if (!flags.resume || !sees_checkpoint(flags.resume)) return snapshot;
  std::vector<StoredFile> files = read_manifest(folder).files();
  const std::string name(kManifestFile), text = text_in(folder + "/" + name);
  files.push_back({name, text.size(), crc32(std::as_bytes(std::span(text)))});
  for (const auto& [file, bytes, checksum] : files)
    snapshot.parts.push_back({file, bytes, checksum, {}, folder + "/" + file});
  return snapshot;
}

RemoteRun fetch_run(const EngineConfig& config, const Flags& flags, std::vector<Member> started,
                    WorkerPort& port, const std::string& downloads) {
  RemoteRun run{flags};
  transfer::Wanted wanted{kResumedSnapshot, 0, {transfer::kCurrentLeader}};
  Snapshot listing;
  const auto answers = [&](const transfer::Wanted& asked) {
    return !error_of(
        [&] { listing = transfer::fetch(port, asked, transfer::Fetch::Into::listing); });
  };
  if (!answers(wanted)) return run;
  adopt_checkpoint(config, listing.note, /*spans_machines=*/true, run.flags);
  if (listing.parts.empty()) run.refusal = "it does not see it";
  if (listing.parts.empty() || sees_checkpoint(run.flags.resume)) return run;
  make_folders(downloads, disk());
  run.downloads = std::make_unique<PrivateFolder>(downloads);
  const std::string folder = run.downloads->path() + "/checkpoint";
  make_folders(folder, disk());
  wanted.relays = std::move(started);
  const auto error = error_of([&] { fetch_files(port, wanted, listing, folder, disk()); });
  if (error && error->code() != ErrorCode::unavailable) throw *error;
  if (!error) run.flags.resume.path = folder;
  if (error && answers({kResumedSnapshot, listing.id, {NodeId{0}}})) run.refusal = error->what();
  return run;
}

}  // namespace hemiola::runtime
