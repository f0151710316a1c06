// Gets the training data to nodes that cannot access its files. Such a node downloads and verifies
// a peer's whole cache before it trains, and then offers it too. Later runs reuse the download
// while its digest equals the peers'. Derived data sets are computed locally.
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
#include "hemiola/unstable/file_exchange.h"

namespace hemiola {

// Whether this node can access all files of the data. It is true for synthetic data.
bool sees_files(const DataOptions& data);

class RemoteCache final : public CachePeers {
 public:
  using OtherFiles = std::map<std::string, FileExchange::Locator>;

  // If a peer asks for data that were too small to be cached, `build_cache` is called in the
  // exchange's thread, and must load them again with `min_bytes = 0` and `peers = this`. This
  // object sets the exchange's only locator, so it also offers `other_files`.
  RemoteCache(std::shared_ptr<FileExchange> exchange, const DataOptions& data,
              std::function<void()> build_cache, OtherFiles other_files = {},
              bool is_first_node = false);
  ~RemoteCache() override;
  RemoteCache(const RemoteCache&) = delete;
  RemoteCache& operator=(const RemoteCache&) = delete;

  // Until this call, the first node and one that sees the files tell peers to wait for its cache.
  void finish_loading() { loaded_ = true; }

  // Returns nothing if this node sees the files, caching is off, or no peer has the data.
  std::optional<uint64_t> fetch(const CacheOptions& options, const Runner& run,
                                const VisitFields& visit) override;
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
  const bool is_first_node_;
  const std::function<void()> build_cache_;
  const OtherFiles other_files_;
  std::atomic<bool> loaded_{false};
  std::mutex mutex_;
  Offered offered_;  // guarded by mutex_
};

}  // namespace hemiola
