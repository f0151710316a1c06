#include "hemiola/train/data_files.h"

#include <filesystem>
#include <system_error>
#include <utility>

#include "data/files/source.h"
#include "hemiola/core/check.h"
#include "hemiola/io/publish.h"
#include "hemiola/storage/checkpoint_folder.h"
#include "hemiola/train/checkpoint_run.h"
#include "hemiola/train/run_choice.h"

namespace hemiola {
namespace {

constexpr const char* kOffer = ".offer";

bool is_below(const std::string& name, const std::string& folder) {
  return name.starts_with(folder + "/");
}

// Throws Error if the name leads out of the folder again. REQUIRES: is_below().
std::string place_below(const std::string& name, const std::string& folder) {
  return files_in(folder)(name.substr(folder.size() + 1));
}

}  // namespace

bool sees_files(const DataOptions& data) {
  try {
    for (const std::string* list : {&data.train, &data.valid, &data.test}) {
      if (list->empty()) continue;
      for (const std::string& file : listed_files(*list)) {
        if (!is_there(file)) return false;
      }
    }
  } catch (const MissingFile&) {
    return false;
  }
  return true;
}

RunOffer::RunOffer(const Flags& flags) : out_(flags.out), resumed_(flags.resume.path) {
  std::error_code ignored;
  std::filesystem::create_directories(out_, ignored);
  const std::string text = run_text(flags);
  Publisher file(out_ + "/" + kOffer);
  file.write(text.data(), text.size());
  file.commit();
}

RunOffer::~RunOffer() {
  std::error_code ignored;
  std::filesystem::remove(out_ + "/" + kOffer, ignored);
}

FilePlaces RunOffer::fetched(FilePlaces data) const {
  return [out = out_, resumed = resumed_, data = std::move(data)](const std::string& name) {
    if (name == kOffer) return out + "/" + kOffer;
    return !resumed.empty() && is_below(name, resumed) ? place_below(name, resumed) : data(name);
  };
}

FarRun ask_for_run(const Job& job, const Flags& flags, const Ask& ask) {
  const FileTransfer carrier(ask, NodeId{0});
  FarRun run{flags, ""};
  std::string text;
  try {
    text = carrier.read(kOffer);
  } catch (const Error&) {
    return run;
  }
  join_run(job, text, run.flags);
  Flags told;
  read_run(text, told);
  if (text_in(told.out + "/" + kOffer) == text) return run;
  run.there = told.out;
  if (!told.resume) return run;
  const std::string folder = (job.data.packed.empty() ? "runs/.packed" : job.data.packed) +
                             "/received/" + told.mark + "-" +
                             std::filesystem::path(told.resume.path).filename().string();
  std::filesystem::create_directories(folder);
  const std::string manifest(kManifestFile);
  carrier.fetch(told.resume.path + "/" + manifest, folder + "/" + manifest);
  for (const StoredFile& file : read_manifest(folder).files()) {
    carrier.fetch(told.resume.path + "/" + file.name, folder + "/" + file.name);
  }
  run.flags.resume.path = folder;
  return run;
}

}  // namespace hemiola
