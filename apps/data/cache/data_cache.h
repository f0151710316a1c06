// Saves the parsed arrays of a data set as files that later runs map, because parsing can take
// longer than training and the result may not fit into memory.
//
// A cache is rebuilt if the source files or the parser's settings change, or if it is damaged. It
// is published by a rename, so no run sees an incomplete cache.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <type_traits>
#include <vector>

#include "data/files/lines.h"
#include "data/options.h"
#include "hemiola/unstable/io/big_array.h"

namespace hemiola {

// A data set lists its fields in a method fields(DataFields& f), as in `f("user", user)`. Arrays
// are verified when the cache is mapped, except those of over 256 MiB that are listed with
// verified_lazily(). Their readers must first call BigArray::check() on the range that they need.
class DataFields {
 public:
  virtual ~DataFields() = default;

  template <class T>
  void operator()(const char* name, T& field) {
    const size_t outer = path_.size();
    path_ += name;
    if constexpr (requires { field.bytes(); }) {  // a BigArray
      array(path_, field.bytes());
    } else if constexpr (std::is_same_v<T, std::string>) {
      text(path_, field);
    } else if constexpr (std::is_arithmetic_v<T>) {
      auto value = static_cast<double>(field);
      number(path_, value);
      field = static_cast<T>(value);
    } else {
      path_ += '.';
      field.fields(*this);
    }
    path_.resize(outer);
  }

  template <class T>
  void verified_lazily(const char* name, BigArray<T>& array) {
    verified_lazily_ = true;
    (*this)(name, array);
    verified_lazily_ = false;
  }

 protected:
  virtual void array(const std::string& name, BigBytes& bytes) = 0;
  virtual void number(const std::string& name, double& value) = 0;  // integers must be below 2^53
  virtual void text(const std::string& name, std::string& value) = 0;

  bool verified_lazily_ = false;  // whether the current array was listed with verified_lazily()

 private:
  std::string path_;  // the name of the current field, such as "train.user"
};

using VisitFields = std::function<void(DataFields&)>;

struct CacheOptions;

// How read_cached() shares the training data with the other nodes of a job; see remote_cache.h.
class CachePeers {
 public:
  virtual ~CachePeers() = default;
  // Fills the data set and returns its digest, or nothing if this node must read the files itself.
  virtual std::optional<uint64_t> fetch(const CacheOptions& options, const Runner& run,
                                        const VisitFields& visit) = 0;
  virtual void offer(const std::string& folder, uint64_t digest) = 0;
};

struct CacheOptions {
  std::string folder;    // holds all caches; empty disables caching
  std::string settings;  // the parser's settings as text; different settings get different caches
  uint64_t min_bytes = uint64_t{64} << 20;  // smaller data are parsed in every run
  uint64_t memory = 0;                      // limit on the resident bytes of caches; 0 for no limit
  std::function<void(const std::string&)> on_progress;  // receives progress messages; may be empty
  CachePeers* peers = nullptr;  // null if the data are not shared with other nodes
};

struct CacheSource {
  std::string name;
  std::string version;      // changes when the input changes; if empty, no cache is used
  uint64_t bytes = 0;       // the size of the input, which is compared with CacheOptions::min_bytes
  std::string title;        // shown in progress messages; empty for no messages
  bool is_derived = false;  // derived from another data set, not read from files
};
// The cache is identified by `source`, the user's folder or pattern, or else by the paths of the
// files. If `source` later matches other files, the same cache gets a new version.
CacheSource cache_source_of_files(const std::vector<std::string>& files, std::string source = "");
CacheSource cache_source_of_job(const DataOptions& data);
// For a data set derived from the one with this digest. `name` must differ for each derivation.
CacheSource cache_source_of_set(const std::string& name, uint64_t digest, uint64_t bytes);

// A hash of the parsed data. It is the same for equal data, whether or not they are cached.
uint64_t digest_of(const VisitFields& fields, const Runner& run);

// A cache's folder has one file per array, a manifest, and a checksum for each 4096-byte page.
inline constexpr const char* kCacheManifest = "manifest.json";
inline constexpr const char* kCachePageSums = "page-sums";

// Returns the digest. `verify_all` overrides verified_lazily(). Throws Error if the cache is
// missing or damaged, or was copied from elsewhere and is therefore not trusted (io/untrusted.h).
uint64_t map_cache(const std::string& folder, const Runner& run, const VisitFields& visit,
                   bool verify_all = false);

// Renames `unfinished` to `folder` and removes the other versions, PREFIX-VERSION. A holder of the
// CacheLock also removes the unfinished caches of killed processes. Throws DiskError.
void publish_cache(const std::string& unfinished, const std::string& folder,
                   const std::string& prefix, bool holds_lock);

// The type-erased form of read_cached() below.
uint64_t read_cached(const CacheOptions& options, const CacheSource& from, const Runner& run,
                     const VisitFields& visit, const std::function<void(const Runner&)>& read,
                     const std::function<void()>& clear);

// Fills the empty `set` by mapping its cache, or else by calling read(set, run) and saving a cache.
// If the disk is full, the data stay in memory. Returns the digest, or 0 for a derived set.
template <class Set, class Read>
uint64_t read_cached(const CacheOptions& options, const CacheSource& from, const Runner& run,
                     Set& set, const Read& read) {
  return read_cached(
      options, from, run, [&](DataFields& f) { set.fields(f); },
      [&](const Runner& counted) { read(set, counted); }, [&] { set = Set(); });
}

// Returns a function that each thread calls with the number of examples that it has just read. It
// releases all resident pages whenever these examples, at their average size, add up to
// `options.memory`. The function is empty if there is no limit.
std::function<void(uint64_t read)> memory_limit(const CacheOptions& options, VisitFields fields,
                                                uint64_t examples);

}  // namespace hemiola
