#include "hemiola/storage/model_saver.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <utility>

#include "hemiola/core/random.h"
#include "hemiola/unstable/io/publish.h"
#include "hemiola/unstable/storage/checkpoint_folder.h"

namespace hemiola {
namespace {

namespace fs = std::filesystem;

constexpr const char* kShardsOfModel = "model";
constexpr std::string_view kDraftsPrefix = ".drafts-";

}  // namespace

ModelSaver::ModelSaver(std::string folder, Manifest base_manifest, JobData data, uint64_t seed,
                       uint32_t rank, KnownText known, const FileStore& store)
    : folder_(std::move(folder)),
      data_(std::move(data)),
      rank_(rank),
      known_(std::move(known)),
      store_(store),
      manifest_(std::move(base_manifest)),
      written_{seed} {
  manifest_.tables = stored_tables(data_);
}

uint32_t ModelSaver::epoch_in_folder() const {
  try {
    const Manifest existing = read_manifest(folder_);
    const auto epoch = existing.facts.find("epoch");
    return epoch == existing.facts.end() ? 0 : static_cast<uint32_t>(epoch->second);
  } catch (const Error&) {
    return 0;
  }
}

std::string ModelSaver::drafts() const {
  return fmt::format("{}/{}{:016x}", folder_, kDraftsPrefix, written_.id);
}

void ModelSaver::fence() {
  fenced_ = text_in(folder_ + "/" + std::string(kManifestFile));
  for (const std::string& name : names_in(folder_)) {
    std::error_code ignored;
    if (name.starts_with(kDraftsPrefix)) fs::remove_all(folder_ + "/" + name, ignored);
  }
}

void ModelSaver::remove_drafts() {
  has_drafts_ = false;
  std::error_code ignored;
  fs::remove_all(drafts(), ignored);
  if (rank_ > 0) ::rmdir(folder_.c_str());  // if it is empty, because the disk is another one
}

void ModelSaver::write(const std::vector<ShardContent>& shards, uint32_t epoch, WorkerPort& port) {
  written_ = {.id = mix(written_.id, 1)};
  Snapshot model{.id = written_.id, .parts = parts_of_tables(shards, rank_, epoch)};
  manifest_.facts.erase("epoch");
  if (epoch > 0) manifest_.facts["epoch"] = epoch;
  if (rank_ == 0 && !has_published_) {
    std::ranges::move(parts_with_names(data_), std::back_inserter(model.parts));
    const auto feed_known = [this](const Sink& sink) {
      known_([&](std::string_view text) { sink(std::as_bytes(std::span(text))); });
    };
    if (known_) model.parts.push_back({.name = std::string(kKnownFile), .feed = feed_known});
  }
  has_drafts_ = true;
  if (!model.parts.empty()) make_folders(drafts(), store_);
  written_ = write_parts(model, drafts(), store_);
  if (rank_ > 0) transfer::hold(port, kShardsOfModel, written_);
}

uint64_t ModelSaver::publish(const std::vector<Member>& members, WorkerPort& port) {
  Manifest manifest = manifest_;
  list_parts(written_, manifest);
  for (uint32_t rank = 1; rank < members.size(); ++rank) {
    const transfer::Wanted wanted{kShardsOfModel, written_.id, {members[rank].node}};
    Snapshot files = transfer::fetch(port, wanted, transfer::Fetch::Into::listing);
    fetch_shards(port, wanted, rank, files, drafts(), store_);
    list_parts(files, manifest);
  }
  const std::string name(kManifestFile);
  publish_file(drafts() + "/" + name, checked_text_of(manifest), store_);
  const std::vector<std::string> outdated = remove_old_model(manifest);
  const auto move_into_place = [&](const std::string& file) {
    if (const int error = store_.rename(drafts() + "/" + file, folder_ + "/" + file); error != 0)
      throw DiskError("cannot publish " + folder_ + "/" + file + ": " + error_text(error), error);
  };
  const auto sync = [&] {
    if (const int error = store_.sync_folder(folder_); error != 0)
      throw DiskError("cannot sync " + folder_ + ": " + error_text(error), error);
  };
  const std::vector<StoredFile> kept = manifest_.files();
  for (const StoredFile& file : manifest.files()) {
    if (std::ranges::count(kept, file) == 0) move_into_place(file.name);
  }
  sync();  // so that no crash leaves the manifest without its files
  move_into_place(name);
  sync();
  std::error_code ignored;
  for (const std::string& file : outdated) fs::remove(file, ignored);
  has_published_ = true;
  manifest_ = manifest;
  for (StoredTable& table : manifest_.tables) table.shards.clear();
  return manifest.bytes();
}

// Removes only files that the old manifest lists, because the folder may contain the user's own
// files, and keeps those that the new model reuses.
std::vector<std::string> ModelSaver::remove_old_model(const Manifest& manifest) const {
  const std::string path = folder_ + "/" + std::string(kManifestFile);
  if (!is_there(path)) return {};
  if (fenced_ != text_in(path)) throw Error("another node has written " + path);
  Manifest old;
  try {
    old = read_manifest(folder_);
  } catch (const Error&) {
    // Not our manifest, or a damaged one: remove it, but no files that it names.
  }
  const auto needed = manifest.files();
  bool names_are_disjoint = !old.tables.empty();
  std::vector<std::string> outdated;
  for (const StoredFile& file : old.files()) {
    if (std::ranges::count(needed, file) > 0) continue;
    names_are_disjoint &= std::ranges::count(needed, file.name, &StoredFile::name) == 0;
    outdated.push_back(folder_ + "/" + file.name);
  }
  if (names_are_disjoint) return outdated;
  std::error_code error;
  fs::remove(path, error);
  if (error) throw Error("cannot replace " + path + ": " + error.message());
  for (const std::string& file : outdated) fs::remove(file, error);
  return {};
}

}  // namespace hemiola
