// Gets the training data to the nodes that cannot *see* its files, that is, cannot access them at
// the configured paths.
//
// A node that sees the files parses them as usual and offers its cache, which holds the parsed
// arrays (data_cache.h), to the other nodes. A node that does not see them downloads the whole
// cache before it trains, verifies the checksum of every 4096 bytes of the arrays, and then gives
// the download's temporary folder its final name, so that an incomplete cache is never used. It
// then offers the cache as well, and later runs reuse it as long as its *digest*, a hash of the
// parsed data, equals that of the peers' cache. Data sets that are derived from the training data,
// such as a transposed copy, are not transferred, because every node can compute them.
//
// In this example, load() stands for the caller's function that loads the data with the given
// CacheOptions. Data smaller than `min_bytes` are not cached, and `peers` is the object through
// which the cache is shared; load() passes it to read_cached() in data_cache.h. `exchange` is the
// FileExchange, which transfers files between nodes, and `data` has the settings that name the data
// files.
//
//   RemoteCache remote(exchange, data, [&] { load({.min_bytes = 0, .peers = &remote}); });
//   load({.peers = &remote});  // calls remote.fetch() and remote.offer()
//   remote.finish_loading();
//
// Thread safety: one thread loads the data while the thread of the FileExchange serves peers.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "data/cache/data_cache.h"
#include "data/options.h"
#include "hemiola/file_exchange.h"

namespace hemiola {

// Whether this node can see all files of the data. This is true for synthetic data, which have no
// files.
bool sees_files(const DataOptions& data);

class RemoteCache final : public CachePeers {
 public:
  using OtherFiles = std::map<std::string, FileExchange::Locator>;

  // If a peer asks for data that were not cached because they are smaller than `min_bytes`,
  // `build_cache` is called in the exchange's thread, and must load the data again with
  // `min_bytes = 0` and `peers = this`.
  //
  // An exchange has only one *locator*, the function that maps a requested file's name to its local
  // path. This object sets it, and therefore also offers `other_files`, which are not part of the
  // cache, by their names.
  RemoteCache(std::shared_ptr<FileExchange> exchange, const DataOptions& data,
              std::function<void()> build_cache, OtherFiles other_files = {});
  ~RemoteCache() override;
  RemoteCache(const RemoteCache&) = delete;
  RemoteCache& operator=(const RemoteCache&) = delete;

  // Call this when the data are loaded. Until then, if this node sees the files, peers that ask for
  // its cache are told to wait.
  void finish_loading() { loaded_ = true; }

  // Fills the data set that is being loaded from another node's cache, and returns the digest of
  // the data. Returns nothing if this node sees the files, caching is off, or no peer has the data.
  // `run` is a parallel for loop, and `visit` enumerates the data set's fields (its arrays, numbers
  // and strings).
  std::optional<uint64_t> fetch(const CacheOptions& options, const Runner& run,
                                const VisitFields& visit) override;
  // Lets peers download the cache in `folder`.
  void offer(const std::string& folder, uint64_t digest) override;

 private:
  struct Offered {
    std::string folder;  // empty if this node has no cache
    uint64_t digest = 0;
  };

  Offered offered();
  // The local path of a file of the cache that a peer requests; empty if the peer has to wait.
  std::string locate(const std::string& name);
  void download(const std::string& folder, uint64_t digest, const Runner& run,
                const VisitFields& visit);

  const std::shared_ptr<FileExchange> exchange_;
  const bool reads_files_;  // false if this node downloads the data
  const std::function<void()> build_cache_;
  const OtherFiles other_files_;
  std::atomic<bool> loaded_{false};
  std::mutex mutex_;
  Offered offered_;  // guarded by mutex_
};

}  // namespace hemiola
