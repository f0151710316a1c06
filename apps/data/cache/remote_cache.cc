#include "data/cache/remote_cache.h"

#include <fmt/format.h>
#include <unistd.h>

#include <filesystem>
#include <utility>
#include <vector>

#include "data/cache/cache_lock.h"
#include "data/files/source.h"
#include "hemiola/unstable/core/hash.h"
#include "hemiola/unstable/core/text/json.h"
#include "hemiola/unstable/io/untrusted.h"

namespace hemiola {
namespace {

// A peer first asks for the manifest by its plain name, to learn the digest. It then asks for each
// file as DIGEST/FILE, so that a transfer never continues from a node that has other data.
std::string exchange_name(uint64_t digest, const std::string& file) {
  return fmt::format("{:016x}/{}", digest, file);
}

// Collects the names of a data set's arrays, which are also the names of their files.
class ArrayNames final : public DataFields {
 public:
  std::vector<std::string> names;

 protected:
  void array(const std::string& name, BigBytes&) override { names.push_back(name); }
  void number(const std::string&, double&) override {}
  void text(const std::string&, std::string&) override {}
};

std::optional<uint64_t> digest_from_peers(FileExchange& exchange) {
  std::string text;
  try {
    text = exchange.read(kCacheManifest);
  } catch (const Error& error) {
    if (error.code() != ErrorCode::unavailable) throw;
    return {};
  }
  const Json manifest = parse_json(text, "another node's data cache");
  const Json* field = manifest.find("digest");
  uint64_t digest = 0;
  if (!field || !field->whole(digest)) throw Error("another node's data cache has no digest");
  return digest;
}

bool map_if_intact(const std::string& folder, uint64_t digest, const Runner& run,
                   const VisitFields& visit) {
  try {
    return map_cache(folder, run, visit) == digest;
  } catch (const Error&) {
    return false;
  }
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

RemoteCache::RemoteCache(std::shared_ptr<FileExchange> exchange, const DataOptions& data,
                         std::function<void()> build_cache, OtherFiles other_files,
                         bool is_first_node)
    : exchange_(std::move(exchange)),
      reads_files_(data.cache.empty() || sees_files(data)),
      is_first_node_(is_first_node),
      build_cache_(std::move(build_cache)),
      other_files_(std::move(other_files)) {
  exchange_->offer([this](const std::string& name) { return locate(name); });
}

RemoteCache::~RemoteCache() { exchange_->offer({}); }

void RemoteCache::offer(const std::string& folder, uint64_t digest) {
  const std::lock_guard lock(mutex_);
  offered_ = {folder, digest};
}

RemoteCache::Offered RemoteCache::offered() {
  const std::lock_guard lock(mutex_);
  return offered_;
}

std::string RemoteCache::locate(const std::string& name) {
  if (const auto other = other_files_.find(name); other != other_files_.end()) {
    return other->second(name);
  }
  // Two nodes that download the data must not wait for each other. The first node may ask the
  // others to, and has to, because they have no other link before the job begins.
  if (!loaded_ && (reads_files_ || is_first_node_)) return "";
  if (reads_files_ && name == kCacheManifest && offered().folder.empty()) build_cache_();
  const Offered cache = offered();
  if (cache.folder.empty()) throw Error("this node has no cache of the data");
  if (name == kCacheManifest) return cache.folder + "/" + name;
  const std::string file = name.substr(name.rfind('/') + 1);
  if (name != exchange_name(cache.digest, file)) {
    throw Error("`" + name + "` is not part of this node's data");
  }
  return cache.folder + "/" + file;
}

std::optional<uint64_t> RemoteCache::fetch(const CacheOptions& options, const Runner& run,
                                           const VisitFields& visit) {
  if (reads_files_) return {};
  const std::optional<uint64_t> digest = digest_from_peers(*exchange_);
  if (!digest) return {};
  const std::string prefix =
      fmt::format("{}/remote-{:016x}", options.folder, hash_bytes(options.settings));
  const std::string folder = fmt::format("{}-{:016x}", prefix, *digest);
  std::error_code error;
  std::filesystem::create_directories(options.folder, error);
  // The nodes of one machine share the download.
  const CacheLock lock(prefix + ".lock", "fetches the data", options.on_progress);
  if (!map_if_intact(folder, *digest, run, visit)) {
    if (options.on_progress) options.on_progress("fetching the data from another node");
    const std::string unfinished = fmt::format("{}.part{}", folder, ::getpid());
    std::filesystem::remove_all(unfinished, error);
    try {
      download(unfinished, *digest, run, visit);
      publish_cache(unfinished, folder, prefix, lock.held());
    } catch (...) {
      std::filesystem::remove_all(unfinished, error);
      throw;
    }
    map_cache(folder, run, visit);
  }
  offer(folder, *digest);
  return digest;
}

void RemoteCache::download(const std::string& folder, uint64_t digest, const Runner& run,
                           const VisitFields& visit) {
  std::error_code error;
  if (!std::filesystem::create_directory(folder, error)) {
    throw DiskError("cannot create " + folder + ": " + error.message());
  }
  ArrayNames files;
  files.names = {kCacheManifest, kCachePageSums};
  visit(files);
  try {
    for (const std::string& file : files.names) {
      exchange_->fetch(exchange_name(digest, file), folder + "/" + file);
    }
  } catch (const Error& failure) {
    if (failure.code() != ErrorCode::unavailable) throw;
    throw Error(fmt::format("this node cannot access the data files, and {}", failure.what()),
                failure.code());
  }
  mark_as_made_here(folder);
  if (map_cache(folder, run, visit, /*verify_all=*/true) != digest) {
    throw Error("the data that another node has sent do not match their digest");
  }
}

}  // namespace hemiola
