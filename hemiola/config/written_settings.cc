#include "hemiola/unstable/written_settings.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <sstream>

#include "hemiola/error.h"
#include "hemiola/unstable/core/text/nearest.h"

namespace hemiola {
namespace {

constexpr std::string_view kGapAdvice =
    "leave it out, or choose sync.scheme = \"ssp(S)\" to bound how far workers drift apart";
constexpr std::string_view kCertificateAdvice =
    "leave it out, because the job's token authenticates and encrypts the links";
constexpr std::string_view kStoreAdvice =
    "leave it out, because the launcher stores the membership, and let the scheduler start "
    "`hemiola run PROGRAM` or `hemiola train JOB` once on each machine";

constexpr struct {
  std::string_view key;    // also stands for its entries, such as sync.placements.items
  std::string_view value;  // empty if the key itself was removed
  std::string_view advice;
} kRemovedSettings[] = {
    {"train.rate", "", "write train.learning_rate"},
    {"train.rate_end", "", "write train.final_rate_share"},
    {"train.batch", "", "write train.batch_size"},
    {"model.factors", "", "write model.dim"},
    {"data.packed", "", "write data.cache"},
    {"sync.scheme", "lend", "write rotate"},
    {"sync.scheme", "local", "write merge, or local(H) for local SGD"},
    {"sync.scheme", "backup", "write backup_workers"},
    {"sync.updates", "exact", "write locked"},
    {"sync.placement", "lend", "write rotate"},
    {"sync.placements", "lend", "write rotate"},
    {"cluster.on_loss", "go_on", "write continue"},
    {"model.kind", "softmax", "write model.kind=linear and model.loss=softmax"},
    {"checkpoint.memory_mb", "", "leave it out, because a node copies its state if it has room"},
    {"sync.max_gap", "", kGapAdvice},
    {"sync.skip", "", kGapAdvice},
    {"cluster.cert", "", kCertificateAdvice},
    {"cluster.key", "", kCertificateAdvice},
    {"cluster.ca", "", kCertificateAdvice},
    {"cluster.etcd", "", kStoreAdvice},
    {"cluster.etcd_ca", "", kStoreAdvice},
    {"cluster.etcd_cert", "", kStoreAdvice},
    {"cluster.etcd_key", "", kStoreAdvice},
    {"cluster.membership_dir", "", kStoreAdvice},
    {"cluster.rendezvous", "",
     "give `hemiola run` or `hemiola train` the first machine's address with --listen HOST:PORT"},
};

// Relative paths in a job file begin at the folder of that file.
Written resolve_paths(const std::string& folder, Setting::Path paths, const Written& value) {
  if (paths == Setting::Path::none || folder.empty()) return value;
  std::istringstream parts(std::get<std::string>(value));
  // A comma separates paths, unless a file with the whole text as its name exists.
  const bool several =
      paths == Setting::Path::several &&
      !std::filesystem::exists(std::filesystem::path(folder) / std::get<std::string>(value));
  std::string all;
  for (std::string part; std::getline(parts, part, several ? ',' : '\0');) {
    if (several) part.erase(0, part.find_first_not_of(' '));
    all += (all.empty() ? "" : ",") +
           (std::filesystem::path(folder) / part).lexically_normal().string();
  }
  return all;
}

}  // namespace

void WrittenSetting::refuse_if_removed() const {
  for (const auto& removed : kRemovedSettings) {
    if (key != removed.key && !key.starts_with(std::string(removed.key) + ".")) continue;
    if (!removed.value.empty() && removed.value != text_of(value)) continue;
    const std::string name = removed.value.empty() ? key : key + "=" + text_of(value);
    throw Error(fmt::format("`{}` in {} no longer exists; {}", name, where, removed.advice));
  }
}

WrittenSettings::WrittenSettings(std::vector<WrittenSetting> written) {
  for (WrittenSetting& entry : written) {
    entry.refuse_if_removed();
    std::erase_if(entries_,
                  [&](const WrittenSetting& earlier) { return earlier.key == entry.key; });
    entries_.push_back(std::move(entry));
  }
}

const WrittenSetting* WrittenSettings::find(std::string_view key) const {
  const auto found = std::ranges::find(entries_, key, &WrittenSetting::key);
  return found == entries_.end() ? nullptr : &*found;
}

std::vector<NamedSetting> WrittenSettings::apply(Settings& settings) const {
  std::vector<NamedSetting> named;
  for (const WrittenSetting& entry : entries_) {
    const Settings::Found found = settings.find(entry.key);
    if (!found.setting) continue;
    Setting& setting = *found.setting;
    const auto* text = std::get_if<std::string>(&entry.value);
    const Written value = entry.typed || !text ? entry.value : setting.typed(*text);
    const bool whole_table = setting.kind() == Setting::Kind::table && found.entry.empty();
    if (whole_table || !setting.allows(value)) {
      throw Error(fmt::format("`{}` in {} is {}, but must be {}", entry.key, entry.where,
                              shown_as_written(value), setting.wanted()));
    }
    const Written resolved = resolve_paths(entry.folder, setting.names(), value);
    setting.set(resolved, found.entry);
    named.push_back({entry.key, text_of(resolved), entry.where});
  }
  return named;
}

void refuse_unknown_key(const WrittenSetting& entry, std::span<const std::string_view> known) {
  const auto suggestion = nearest_name(entry.key, known);
  throw Error(fmt::format("unknown key `{}` in {}{}", entry.key, entry.where,
                          suggestion ? ": did you mean `" + *suggestion + "`?"
                                     : "; `hemiola options --all` lists all keys"));
}

void refuse_without_effect(const WrittenSetting& entry, const std::string& condition) {
  throw Error(
      fmt::format("`{}` in {} applies only to {}; remove it", entry.key, entry.where, condition));
}

}  // namespace hemiola
