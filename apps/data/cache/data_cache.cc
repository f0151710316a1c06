#include "data/cache/data_cache.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cctype>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <functional>
#include <optional>
#include <span>

#include "data/cache/cache_lock.h"
#include "hemiola/core/random.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/hash.h"
#include "hemiola/unstable/core/text/human.h"
#include "hemiola/unstable/core/text/json.h"
#include "hemiola/unstable/io/file_store.h"
#include "hemiola/unstable/io/page_sums.h"
#include "hemiola/unstable/io/publish.h"
#include "hemiola/unstable/io/untrusted.h"

namespace hemiola {
namespace {

namespace fs = std::filesystem;

// Raise this when the format of the cache changes, or when a reader parses some file differently.
constexpr uint64_t kCacheFormatVersion = 7;
// This must not change, because checkpoints record the digest of their data, and because a new
// cache finds the one that it replaces by a hash in its name.
constexpr uint64_t kHashSeed = 4;
constexpr size_t kBytesPerTask = size_t{16} << 20;  // a multiple of the page size
constexpr uint64_t kVerifyLazilyFrom = uint64_t{256} << 20;

std::string hex(uint64_t value) { return fmt::format("{:016x}", value); }

// Computes the digest of a data set from its scalar fields and the checksums of its pages.
class Digest : public DataFields {
 public:
  uint64_t value = kHashSeed;

 protected:
  void add(const std::string& text) { value = mix(value, hash_bytes(text)); }
  void add(const std::string& name, std::span<const uint32_t> sums) {
    add(name);
    value = mix(value, hash_bytes(std::as_bytes(sums)));
  }
  void number(const std::string& name, double& number) override {
    add(fmt::format("{}={:f}", name, number));
  }
  void text(const std::string& name, std::string& text) override { add(name + "=" + text); }
};

void for_parts(const Runner& run, size_t bytes, const std::function<void(size_t, size_t)>& use) {
  run((bytes + kBytesPerTask - 1) / kBytesPerTask,
      [&](size_t i) { use(i * kBytesPerTask, std::min((i + 1) * kBytesPerTask, bytes)); });
}

class ChecksumComputer final : public Digest {
 public:
  explicit ChecksumComputer(const Runner& run) : run_(run) {}

  std::vector<uint32_t> sums;  // of all arrays, in order

 protected:
  void array(const std::string& name, BigBytes& bytes) override {
    const size_t before = sums.size();
    sums.resize(before + PageSums::pages(bytes.size()));
    const std::span array_sums = std::span(sums).subspan(before);
    for_parts(run_, bytes.size(), [&](size_t begin, size_t end) {
      for (size_t page = begin / PageSums::kPage; page < PageSums::pages(end); ++page) {
        array_sums[page] = PageSums::of_page({bytes.data(), bytes.size()}, page);
      }
    });
    add(name, array_sums);
  }

 private:
  const Runner& run_;
};

class ChecksumVerifier final : public Digest {
 public:
  ChecksumVerifier(const Runner& run, std::vector<uint32_t> sums, bool verify_all)
      : run_(run), sums_(std::move(sums)), verify_all_(verify_all) {}

 protected:
  void array(const std::string& name, BigBytes& bytes) override {
    const size_t pages = PageSums::pages(bytes.size());
    if (pages > sums_.size() - at_) throw Error(name + " has no checksums");
    const std::span array_sums = std::span(sums_).subspan(at_, pages);
    at_ += pages;
    add(name, array_sums);
    bytes.expect({array_sums.begin(), array_sums.end()});
    if (!verify_all_ && verified_lazily_ && bytes.size() > kVerifyLazilyFrom) return;
    std::atomic<bool> intact = true;
    for_parts(run_, bytes.size(), [&](size_t begin, size_t end) {
      if (!bytes.verify(begin, end)) intact = false;
    });
    if (!intact) throw Error(bytes.damaged_text());
  }

 private:
  const Runner& run_;
  const std::vector<uint32_t> sums_;
  const bool verify_all_;
  size_t at_ = 0;
};

// Backs each array with a file of its own, so that it grows on disk instead of in memory.
class FileBacker final : public DataFields {
 public:
  explicit FileBacker(std::string folder) : folder_(std::move(folder)) {}

 protected:
  void array(const std::string& name, BigBytes& bytes) override {
    bytes.keep_in(folder_ + "/" + name);
  }
  void number(const std::string&, double&) override {}
  void text(const std::string&, std::string&) override {}

 private:
  const std::string folder_;
};

class CacheWriter final : public DataFields {
 public:
  explicit CacheWriter(std::string folder) : folder_(std::move(folder)) {}

  Json::Object fields;

 protected:
  void array(const std::string& name, BigBytes& bytes) override {
    bytes.save(folder_ + "/" + name);
    fields.emplace_back(name, uint64_t{bytes.size()});
  }
  void number(const std::string& name, double& value) override { fields.emplace_back(name, value); }
  void text(const std::string& name, std::string& value) override {
    fields.emplace_back(name, value);
  }

 private:
  const std::string folder_;
};

class CacheMapper final : public DataFields {
 public:
  CacheMapper(std::string folder, const Json& fields)
      : folder_(std::move(folder)), fields_(fields) {}

 protected:
  void array(const std::string& name, BigBytes& bytes) override {
    uint64_t size = 0;
    if (!field(name).whole(size)) fail(name);
    bytes = BigBytes::mapped(folder_ + "/" + name, size);
  }
  void number(const std::string& name, double& value) override {
    const auto number = field(name).number();
    if (!number) fail(name);
    value = *number;
  }
  void text(const std::string& name, std::string& value) override {
    const std::string* text = field(name).text();
    if (!text) fail(name);
    value = *text;
  }

 private:
  const Json& field(const std::string& name) const {
    const Json* found = fields_.find(name);
    if (!found) fail(name);
    return *found;
  }
  [[noreturn]] void fail(const std::string& name) const {
    throw Error(folder_ + "/" + kCacheManifest + " has a missing or invalid field `" + name + "`");
  }

  const std::string folder_;
  const Json& fields_;
};

class PageReleaser final : public DataFields {
 public:
  uint64_t bytes = 0;

 protected:
  void array(const std::string&, BigBytes& array) override {
    bytes += array.size();
    array.release_pages();
  }
  void number(const std::string&, double&) override {}
  void text(const std::string&, std::string&) override {}
};

void write_cache_file(const std::string& path, std::span<const std::byte> bytes) {
  publish_file(path, {reinterpret_cast<const char*>(bytes.data()), bytes.size()});
}

std::vector<uint32_t> read_page_sums(const std::string& folder) {
  const std::string text = text_in(folder + "/" + kCachePageSums);
  std::vector<uint32_t> sums(text.size() / sizeof(uint32_t));
  if (!sums.empty()) std::memcpy(sums.data(), text.data(), sums.size() * sizeof(uint32_t));
  return sums;
}

std::optional<uint64_t> try_map_cache(const std::string& folder, const Runner& run,
                                      const CacheOptions& options, const VisitFields& visit) {
  if (!is_there(folder + "/" + kCacheManifest)) return {};
  try {
    return map_cache(folder, run, visit);
  } catch (const Error& e) {
    if (options.on_progress)
      options.on_progress(std::string(e.what()) + "; the data cache is rebuilt");
    return {};
  }
}

// In parse_lines(), every task but one parses a chunk.
Runner with_progress(const Runner& run, const CacheOptions& options, const CacheSource& from) {
  if (!options.on_progress) return run;
  const std::string what = "caching " + from.title + " for this and later runs";
  options.on_progress(what + ", " + human_bytes(from.bytes));
  auto chunks = std::make_shared<uint64_t>(0), reported = std::make_shared<uint64_t>(0);
  return [=, &run, &options](size_t count, const std::function<void(size_t)>& task) {
    run(count, task);
    if (count > 0) *chunks += count - 1;
    const uint64_t read = *chunks * Chunks::kChunkBytes;
    if (read < *reported + std::max<uint64_t>(from.bytes / 10, uint64_t{256} << 20)) return;
    *reported = read;
    options.on_progress(what + ": " + human_bytes(read) + " of text read");
  };
}

// The file name in the first line of `source`, so that people can recognise a cache's folder.
std::string readable_name(const std::string& source) {
  fs::path path = source.substr(0, source.find('\n'));
  if (!path.has_filename()) path = path.parent_path();
  std::string name = path.filename();
  const auto is_plain = [](char c) {
    return std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '.' || c == '_' || c == '-';
  };
  std::replace_if(name.begin(), name.end(), std::not_fn(is_plain), '_');
  return name;
}

}  // namespace

CacheSource cache_source_of_files(const std::vector<std::string>& files, std::string source) {
  CacheSource from;
  std::string paths, versions;
  for (const std::string& file : files) {
    struct stat info{};
    if (::stat(file.c_str(), &info) != 0 || !S_ISREG(info.st_mode)) return {};
    from.bytes += static_cast<uint64_t>(info.st_size);
    paths += file + "\n";
    versions += fmt::format("{} {} {}.{} {}.{}\n", file, info.st_size, info.st_mtim.tv_sec,
                            info.st_mtim.tv_nsec, info.st_ctim.tv_sec, info.st_ctim.tv_nsec);
  }
  if (files.empty()) return {};
  from.title = fs::path(files[0]).filename();
  if (source.empty()) source = paths;
  from.name = readable_name(source) + "-" + hex(hash_bytes(source));
  from.version = hex(hash_bytes(versions));
  return from;
}

CacheSource cache_source_of_job(const DataOptions& data) {
  std::vector<std::string> files;
  std::string source;
  try {
    for (const std::string* list : {&data.train, &data.valid, &data.test}) {
      if (list->empty()) continue;
      source += *list + "\n";
      for (std::string& file : listed_files(*list)) files.push_back(std::move(file));
    }
  } catch (const MissingFile&) {
    return {};  // the reader reports the missing file
  }
  return cache_source_of_files(files, source);
}

CacheSource cache_source_of_set(const std::string& name, uint64_t digest, uint64_t bytes) {
  return {name, hex(digest), bytes, "", true};
}

uint64_t digest_of(const VisitFields& fields, const Runner& run) {
  ChecksumComputer digest(run);
  fields(digest);
  return digest.value;
}

uint64_t map_cache(const std::string& folder, const Runner& run, const VisitFields& visit,
                   bool verify_all) {
  if (!was_made_here(folder)) {
    throw Error(folder + " was copied from elsewhere or made by an earlier version");
  }
  const std::string path = folder + "/" + kCacheManifest;
  const Json manifest = parse_json(text_in(path), path);
  const Json* fields = manifest.find("fields");
  const Json* digest = manifest.find("digest");
  uint64_t value = 0;
  if (!fields || !digest || !digest->whole(value)) throw Error(path + " is damaged");
  CacheMapper mapper(folder, *fields);
  visit(mapper);
  ChecksumVerifier verifier(run, read_page_sums(folder), verify_all);
  visit(verifier);
  if (verifier.value != value) throw Error(folder + " has wrong checksums");
  return value;
}

void publish_cache(const std::string& unfinished, const std::string& folder,
                   const std::string& prefix, bool holds_lock) {
  std::error_code error;
  const std::string parent = folder_of(prefix), name = fs::path(prefix).filename();
  const std::string unfinished_name = fs::path(unfinished).filename();
  for (const std::string& other : names_in(parent)) {
    if (!other.starts_with(name + "-") || other == unfinished_name) continue;
    if (holds_lock || !other.contains(".part")) {
      fs::remove_all(parent + "/" + other, error);
    }
  }
  fs::rename(unfinished, folder, error);
  if (error) throw DiskError("cannot publish " + folder + ": " + error.message(), error.value());
}

uint64_t read_cached(const CacheOptions& options, const CacheSource& from, const Runner& run,
                     const VisitFields& visit, const std::function<void(const Runner&)>& read,
                     const std::function<void()>& clear) {
  CachePeers* const peers = from.is_derived ? nullptr : options.peers;
  if (peers) {
    if (const auto digest = peers->fetch(options, run, visit)) return *digest;
  }
  const auto in_memory = [&] {
    read(run);
    return from.is_derived ? 0 : digest_of(visit, run);
  };
  if (options.folder.empty() || from.version.empty() || from.bytes < options.min_bytes) {
    return in_memory();
  }
  const std::string prefix =
      options.folder + "/" + from.name + "-" + hex(mix(kHashSeed, hash_bytes(options.settings)));
  const std::string folder = fmt::format("{}-{}.{}", prefix, from.version, kCacheFormatVersion);
  std::error_code error;
  fs::create_directories(options.folder, error);
  const auto offer_to_peers = [&](uint64_t digest) {
    if (peers) peers->offer(folder, digest);
    return from.is_derived ? 0 : digest;
  };
  const std::string title = from.title.empty() ? "the data" : from.title;
  const CacheLock lock(prefix + ".lock", "caches " + title, options.on_progress);
  if (const auto digest = try_map_cache(folder, run, options, visit))
    return offer_to_peers(*digest);
  clear();
  const std::string unfinished = fmt::format("{}.part{}", folder, ::getpid());
  fs::remove_all(unfinished, error);
  try {
    if (!fs::create_directory(unfinished, error)) {
      throw DiskError("cannot create " + unfinished + ": " + error.message(), error.value());
    }
    FileBacker backer(unfinished);
    visit(backer);
    read(from.title.empty() ? run : with_progress(run, options, from));
    ChecksumComputer digest(run);
    visit(digest);
    CacheWriter writer(unfinished);
    visit(writer);
    write_cache_file(unfinished + "/" + kCachePageSums, std::as_bytes(std::span(digest.sums)));
    const std::string manifest = to_text(
        Json::Object{{"digest", digest.value}, {"fields", std::move(writer.fields)}}, 2, true);
    write_cache_file(unfinished + "/" + kCacheManifest, std::as_bytes(std::span(manifest)));
    mark_as_made_here(unfinished);
    publish_cache(unfinished, folder, prefix, lock.held());
    return offer_to_peers(digest.value);
  } catch (const DiskError& e) {
    clear();
    fs::remove_all(unfinished, error);
    if (options.on_progress)
      options.on_progress(std::string(e.what()) + "; the data stay in memory");
    return in_memory();
  } catch (...) {
    clear();
    fs::remove_all(unfinished, error);
    throw;
  }
}

std::function<void(uint64_t)> memory_limit(const CacheOptions& options, VisitFields fields,
                                           uint64_t examples) {
  if (options.memory == 0) return {};
  const auto release_pages = [fields = std::move(fields)] {
    PageReleaser all;
    fields(all);
    return all.bytes;
  };
  const double share =
      static_cast<double>(options.memory) / static_cast<double>(release_pages() + 1);
  const auto max_examples = static_cast<uint64_t>(share * static_cast<double>(examples));
  return [=, examples_read = std::make_shared<std::atomic<uint64_t>>(0)](uint64_t count) {
    if (examples_read->fetch_add(count) + count < max_examples) return;
    *examples_read = 0;
    release_pages();
  };
}

}  // namespace hemiola
