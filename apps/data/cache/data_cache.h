// A packed copy of a data set: its arrays as files, made when the data are read for the first time.
// Later runs map them instead of parsing the text again, and the system keeps only those pages in
// memory that training uses.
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

// Visits the fields of a data set. A set has a member `void fields(DataFields& f)` that names them:
// `f("user", user), f("names", names)`. With f.in_parts("user", user) whoever reads the array calls
// its check() for each part before: a large one is then not read to compare it when it is mapped.
class DataFields {
 public:
  virtual ~DataFields() = default;

  template <class T>
  void operator()(const char* name, T& field) {
    const size_t outer = path_.size();
    path_ += name;
    if constexpr (requires { field.bytes(); }) {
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
  void in_parts(const char* name, BigArray<T>& array) {
    in_parts_ = true;
    (*this)(name, array);
    in_parts_ = false;
  }

 protected:
  virtual void array(const std::string& name, BigBytes& bytes) = 0;
  virtual void number(const std::string& name, double& value) = 0;  // whole ones: below 2^53
  virtual void text(const std::string& name, std::string& value) = 0;

  bool in_parts_ = false;  // the array that is visited

 private:
  std::string path_;
};

using VisitFields = std::function<void(DataFields&)>;

struct CacheOptions;

// How read_cached() shares the training data with the other nodes of a job; see remote_cache.h.
class CachePeers {
 public:
  virtual ~CachePeers() = default;
  // Fills the data set from another node's cache and returns its digest. Returns nothing if this
  // node has to read the files itself.
  virtual std::optional<uint64_t> fetch(const CacheOptions& options, const Runner& run,
                                        const VisitFields& visit) = 0;
  // Announces that this node has the data with this digest cached in `folder`.
  virtual void offer(const std::string& folder, uint64_t digest) = 0;
};

struct CacheOptions {
  std::string folder;    // of all copies; empty: none is made
  std::string settings;  // how the files are read: each way has a copy of its own
  uint64_t from_bytes = uint64_t{64} << 20;  // smaller data are read each time
  uint64_t memory = 0;  // most bytes of the copies that stay in memory; 0: as the system likes
  std::function<void(const std::string&)> say;  // called with progress now and then; may be unset
  CachePeers* peers = nullptr;                  // null if the data are not shared with other nodes
};

// What a data set is made of.
struct CacheSource {
  std::string name;     // of its copies
  std::string version;  // another one means that the copy is out of date; empty: unknown
  uint64_t bytes = 0;
  std::string title;        // for people; empty: not worth a word
  bool worked_out = false;  // from another data set
};
// `source`: how these files were asked for, such as a folder that may gain one; another list of
// them makes another version. Empty: by their paths.
CacheSource cache_source_of_files(const std::vector<std::string>& files, std::string source = "");
CacheSource packed_from(const DataOptions& data);  // the files of a job
// For what is worked out from another data set. It gets no digest of its own.
CacheSource cache_source_of_set(const std::string& name, uint64_t digest, uint64_t bytes);

// The same for equal data, however they were read.
uint64_t digest_of(const VisitFields& fields, const Runner& run);

// A cache is a folder with one file for each array, and these two.
inline constexpr const char* kCacheManifest = "manifest.json";
inline constexpr const char* kCachePageSums = "page-sums";

// Maps the cache in `folder` into the data set and returns its digest. Large arrays that were
// declared with in_parts() are verified only when they are read, unless `verify_all` is set. Throws
// Error if the cache is missing, damaged, or was not created on this file system.
uint64_t map_cache(const std::string& folder, const Runner& run, const VisitFields& visit,
                   bool verify_all = false);

// Renames the complete cache in `unfinished` to `folder`, and removes the other versions, whose
// paths are `prefix`-VERSION. A caller that holds the CacheLock also removes what killed processes
// have left behind. Throws DiskError.
void publish_cache(const std::string& unfinished, const std::string& folder,
                   const std::string& prefix, bool holds_lock);

// What read_cached() does, for a set whose fields `visit` shows. `read` fills the set; `clear`
// makes it empty again. Returns the digest; 0 for what is worked out.
uint64_t read_cached(const CacheOptions& options, const CacheSource& from, const Runner& run,
                     const VisitFields& visit, const std::function<void(const Runner&)>& read,
                     const std::function<void()>& clear);

// Maps the copy that was made of the same, or calls read(set, run) to fill the empty set, and keeps
// a copy. Without room on the disk the data stay in memory. Returns the digest of the data; 0 for
// what is worked out.
template <class Set, class Read>
uint64_t read_cached(const CacheOptions& options, const CacheSource& from, const Runner& run,
                     Set& set, const Read& read) {
  return read_cached(
      options, from, run, [&](DataFields& f) { set.fields(f); },
      [&](const Runner& counted) { read(set, counted); }, [&] { set = Set(); });
}

// For what was mapped of a set with so many examples: to be called with how many of them were read,
// by any thread. Keeps the mapped files from taking more than `memory`. Empty: that is not limited.
std::function<void(uint64_t read)> memory_limit(const CacheOptions& options, VisitFields fields,
                                                uint64_t examples);

}  // namespace hemiola
