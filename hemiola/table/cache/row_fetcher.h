// Sends pulls (requests for copies of rows of a distributed parameter table) to the nodes that own
// the rows, and puts the rows that arrive into this node's cache, where each has a numbered *slot*.
//
// An arriving row must not undo this node's own updates. So the pushes (updates) that had not
// reached the owner when it sent the row are applied to it again, and so are the local changes that
// have not been sent yet. Rows from one owner arrive in the order in which the owner read them, so
// a worker never gets an older value than it got before.
//
// A pull waits at the owner until the rows contain all updates before a given clock (a count of
// steps). This cannot deadlock, because a worker only waits for a clock that it has reached itself.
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
  // `context` has what all tables of this node share, such as the outgoing messages. `sender` keeps
  // a log of this node's pushes, and `evictor` removes rows from the cache. `wanted` says which
  // rows this node's workers use most. `intents` decides how early to prefetch, and is told how
  // long pulls take. `table` is this node's state of the table, including its caches.
  // `cache_number` selects one of these caches. It is 0, except in a table that must be bitwise
  // reproducible, where each worker has a cache of its own.
  RowFetcher(Context& context, NodeTable& table, uint32_t cache_number, UpdateSender& sender,
             CacheEvictor& evictor, const WantedRows& wanted, Intents& intents);

  // Handles a worker's request for rows, and pulls those that are not cached or not *fresh*. A copy
  // is fresh if it contains all updates of clocks below `call.needed`. A copy that its owner
  // refreshes anyway is only waited for. The function pins the rows, which protects them from
  // eviction, and adds to `call.missing` the number of rows for which the worker has to wait.
  void fetch(FetchCall& call);
  // Requests other nodes' rows that will be used during the next `clocks` clocks. `mode` says
  // whether the owner keeps the copies fresh by sending their changes, which is called a
  // *subscription*. Without a subscription, the copies will contain all updates of clocks below
  // `needed`. If the table does not fit into the cache, the function stops once half of the cache
  // is reserved for rows that have not arrived yet.
  void prefetch(std::span<const Key> keys, CopyMode mode, Clock needed, int64_t clocks);
  // Called when a worker has ended a step. Gives the owners that keep copies fresh a *credit*: the
  // permission to send one more *round*, or batch, of refreshed rows.
  void send_credits();

  // These handle an owner's messages (messages.h): rows, the end of a round, and a grant of leases
  // (the right to change these rows without telling the owner at once). After a round, the
  // subscribed copies contain all updates of clocks below `complete`. on_rows() returns false for a
  // malformed message.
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
  // A worker's request, and the slots of the rows that it still waits for.
  struct Waiting {
    FetchCall* call = nullptr;
    std::vector<uint32_t> slots;
  };

  // Adds the row in `slot` to the draft for its owner.
  void request(uint32_t slot, CopyMode mode, Clock needed);
  void send_pull(NodeId owner, Clock needed);
  void send_pulls(Clock needed);
  // Stores a row that has arrived, and applies those of this node's pushes that it lacks.
  void install(uint32_t slot, const RowsHead& head, const float* row);
  // Copies the row into the slot, and keeps the local changes that have not been sent yet.
  void set_values(uint32_t slot, const float* row);
  // Subtracts the rows of `owner` that are now fresh from `missing` in the waiting requests.
  void wake_workers(NodeId owner);
  void owe_credit(NodeId owner);  // notes that send_credits() must send `owner` a credit

  Context& context_;
  NodeTable& table_;
  const uint32_t cache_number_;
  RowCache& cache_;
  UpdateSender& sender_;
  CacheEvictor& evictor_;
  const WantedRows& wanted_;
  Intents& intents_;

  std::vector<Draft> drafts_;    // by owner
  std::vector<NodeId> drafted_;  // the owners that have a draft
  uint32_t last_request_ = 0;    // the number of the latest pull
  // Under the setting sync.placement = static, where rows are cached but never leased, one answer
  // has all the rows of a pull, in order and without their keys. This map holds the cache slots of
  // each such pull, by its number.
  std::unordered_map<uint32_t, std::vector<uint32_t>> pulls_;
  size_t rows_in_flight_ = 0;
  std::vector<std::vector<Waiting>> waiting_;  // by owner

  // Whether this node has no subscription at an owner, has yet to send it a credit, or has sent
  // one.
  enum class Credit : uint8_t { no_subscription, owed, given };
  std::vector<Credit> credits_;  // by owner
  std::vector<NodeId> owed_credits_;

  // The owner and the start of the pull whose round trip is being measured.
  std::optional<std::pair<NodeId, Instant>> timed_pull_;
  RowPacker packer_;  // decodes rows from their form in messages
  std::vector<float> scratch_;
};

}  // namespace hemiola::table
