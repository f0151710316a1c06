// Asks owners for copies of their rows, and puts the rows that arrive into the cache.
//
// An arriving row must not undo this node's own updates. The pushes that were still in flight when
// the owner sent it are replayed, and the unsent difference between the copy's value and its base
// is kept. Rows from one owner arrive in the order in which it read them, so reads never go back.
//
// No deadlock: a worker only ever waits for a pull that needs a clock which it has reached itself.
// The slowest worker of the job can therefore always continue.
#pragma once

#include <map>
#include <optional>
#include <unordered_map>
#include <vector>

#include "hemiola/table/cache/cache_evictor.h"

namespace hemiola::table {

// The caller holds the cache's exclusive lock.
class RowFetcher {
 public:
  RowFetcher(Context& context, NodeTable& table, uint32_t cache_number, UpdateSender& sender,
             CacheEvictor& evictor, const WantedRows& wanted, Intents& intents);

  // Pins the rows for the worker, and counts those that it has to wait for in `call.missing`.
  void fetch(FetchCall& call);
  // Requests other nodes' rows that will be used for `clocks` from now. Temporary copies will be
  // complete through `needed`. It stops early if too much of the cache is waiting for rows.
  void prefetch(std::span<const Key> keys, CopyMode mode, Clock needed, int64_t clocks);
  // A worker has ticked: owners that keep copies fresh may send another round.
  void send_credits();

  // These take messages of an owner. False: unreadable.
  bool on_rows(NodeId owner, const RowsHead& head, std::span<const std::byte> rows);
  void on_round(NodeId owner, Clock complete);
  void on_grant(std::span<const Key> keys);

 private:
  // The pull that is being collected for an owner.
  struct Draft {
    CopyMode mode{};
    std::vector<Key> keys;
    std::vector<uint32_t> slots;
  };
  struct Waiting {
    FetchCall* call = nullptr;
    std::vector<uint32_t> slots;
  };

  void request(uint32_t slot, CopyMode mode, Clock needed);
  void send_pull(NodeId owner, Clock needed);
  void send_pulls(Clock needed);
  void install(uint32_t slot, const RowsHead& head, const float* row);
  void set_values(uint32_t slot, const float* row);
  void wake_workers(NodeId owner);
  void owe_credit(NodeId owner);

  Context& context_;
  NodeTable& table_;
  const uint32_t cache_number_;
  RowCache& cache_;
  UpdateSender& sender_;
  CacheEvictor& evictor_;
  const WantedRows& wanted_;
  Intents& intents_;

  std::vector<Draft> drafts_;  // by owner
  std::vector<NodeId> drafted_;
  uint32_t last_request_ = 0;
  // Under static a pull is answered as a whole and without keys. These are its slots.
  std::unordered_map<uint32_t, std::vector<uint32_t>> pulls_;
  size_t rows_in_flight_ = 0;
  std::vector<std::vector<Waiting>> waiting_;  // by owner

  enum class Credit : uint8_t { no_subscription, owed, given };
  std::vector<Credit> credits_;  // by owner
  std::vector<NodeId> owed_credits_;

  std::optional<std::pair<NodeId, Instant>> timed_pull_;
  RowPacker packer_;
  std::vector<float> scratch_;
};

}  // namespace hemiola::table
