// Parsing a large text file can take longer than training on it, and the result may not fit into
// memory. The first training run therefore saves the parsed arrays of a data set as files, called
// its cache. Later runs map these files into memory, and the operating system keeps only the pages
// in use in memory.
//
//   RatingsSplit split;
//   const uint64_t digest = read_cached(options, cache_source_of_files({path}), run, split,
//                                       [&](RatingsSplit& into, const Runner& r) { parse(...); });
//
// RatingsSplit is one type of data set. `run` is a Runner, which runs parts of the work on the
// caller's threads (files/lines.h), and the returned *digest* is a hash of the parsed data.
//
// A cache is rebuilt if the source files or the parser's settings change, or if it is damaged. It
// is built in a temporary folder and published by a rename, so no run sees an incomplete cache.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <type_traits>
#include <vector>

#include "data/files/lines.h"
#include "data/options.h"
#include "hemiola/io/big_array.h"

namespace hemiola {

// A visitor for the fields of a data set. A data set is a struct that lists them in its method
// fields(), which takes a DataFields& f, as in `f("user", user), f("names", names)`. A cache has
// checksums of its arrays. They are verified when the cache is mapped, except for arrays of over
// 256 MiB that are listed with f.verified_lazily("user", user). Code that reads such an array must
// first verify the range that it needs with BigArray::check().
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
  // Fills the data set from another node's cache and returns its digest (a hash of the data).
  // Returns nothing if this node has to read the files itself.
  virtual std::optional<uint64_t> fetch(const CacheOptions& options, const Runner& run,
                                        const VisitFields& visit) = 0;
  // Announces that this node has the data with this digest cached in `folder`.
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

// Identifies the input from which a data set is built.
struct CacheSource {
  std::string name;         // the name of its cache
  std::string version;      // changes when the input changes; if empty, no cache is used
  uint64_t bytes = 0;       // the size of the input, which is compared with CacheOptions::min_bytes
  std::string title;        // shown in progress messages; empty for no messages
  bool is_derived = false;  // derived from another data set, not read from files
};
// For a data set that is read from `files`. `source` is what the user has specified, such as a
// folder or a glob pattern, and identifies the cache. If it later matches other files, the same
// cache gets a new version. If it is empty, the paths of the files identify the cache.
CacheSource cache_source_of_files(const std::vector<std::string>& files, std::string source = "");
CacheSource cache_source_of_job(const DataOptions& data);  // for the data files of a job
// For a data set that is derived from the one with this digest. `name` must differ for each way of
// deriving it, and `bytes` is the size to compare with CacheOptions::min_bytes. The derived set
// gets no digest of its own.
CacheSource cache_source_of_set(const std::string& name, uint64_t digest, uint64_t bytes);

// A hash of the parsed data. It is the same for equal data, whether or not they are cached.
uint64_t digest_of(const VisitFields& fields, const Runner& run);

// A cache is a folder with one file for each array, a manifest (a JSON file that describes the
// fields), and a file with a checksum for each page (4096 bytes) of the arrays.
inline constexpr const char* kCacheManifest = "manifest.json";
inline constexpr const char* kCachePageSums = "page-sums";

// Maps the cache in `folder` into the data set and returns its digest. Arrays of over 256 MiB that
// were listed with verified_lazily() are verified only when they are read, unless `verify_all` is
// set. Throws Error if the cache is missing or damaged, or if its folder was copied from elsewhere,
// because such a cache is not trusted (io/untrusted.h).
uint64_t map_cache(const std::string& folder, const Runner& run, const VisitFields& visit,
                   bool verify_all = false);

// Renames the complete cache in `unfinished` to `folder`, and removes the other versions of that
// cache, whose paths consist of `prefix`, a hyphen and the version. If the caller holds the
// CacheLock, the lock for building this cache, it also removes the unfinished caches that killed
// processes have left behind. Throws DiskError.
void publish_cache(const std::string& unfinished, const std::string& folder,
                   const std::string& prefix, bool holds_lock);

// The type-erased form of read_cached() below. `visit` lists the set's fields, `read` fills the
// set, and `clear` empties it again.
uint64_t read_cached(const CacheOptions& options, const CacheSource& from, const Runner& run,
                     const VisitFields& visit, const std::function<void(const Runner&)>& read,
                     const std::function<void()>& clear);

// Fills the empty `set` by mapping its cache, or else by calling read(set, run) and saving a cache.
// The Runner that `read` gets is `run`, possibly wrapped so that it reports progress to
// `options.on_progress`. If the disk is full, the data stay in memory. Returns the digest of the
// data, or 0 for a derived set.
template <class Set, class Read>
uint64_t read_cached(const CacheOptions& options, const CacheSource& from, const Runner& run,
                     Set& set, const Read& read) {
  return read_cached(
      options, from, run, [&](DataFields& f) { set.fields(f); },
      [&](const Runner& counted) { read(set, counted); }, [&] { set = Set(); });
}

// Enforces `options.memory` for a mapped set with this many examples. Each thread that reads
// examples calls the returned function with the number of examples that it has just read, and the
// function releases all resident pages whenever the examples read since the last release, at their
// average size, add up to the limit. The returned function is empty if there is no limit.
std::function<void(uint64_t read)> memory_limit(const CacheOptions& options, VisitFields fields,
                                                uint64_t examples);

}  // namespace hemiola
