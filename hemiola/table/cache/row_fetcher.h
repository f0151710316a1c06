// Sends pulls to the owners of rows, and puts the rows that arrive into this node's cache.
//
// An arriving row must not undo this node's updates, so the pushes that it lacks and the unsent
// changes are applied to it again. Rows arrive in the order in which their owner read them, so a
// worker never gets an older value than before.
//
// A pull may wait at the owner for a clock. This cannot deadlock, because a worker only waits for a
// clock that it has reached itself, so the slowest worker can always continue.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <unordered_map>
#include <vector>

#include "hemiola/table/cache/backlog_detector.h"
#include "hemiola/table/cache/cache_evictor.h"

namespace hemiola::table {

// The caller holds the cache's exclusive lock.
class RowFetcher {
 public:
  // `cache_number` is an index into NodeTable::caches.
  RowFetcher(Context& context, NodeTable& table, uint32_t cache_number, OwnerLinks& links,
             UpdateSender& sender, CacheEvictor& evictor, const WantedRows& wanted,
             Intents& intents);

  // Pins the rows, pulls those that are neither fresh nor due for a refresh, and adds to
  // `call.missing` the number for which the worker has to wait.
  void fetch(FetchCall& call);
  // Requests rows for the next `clocks` clocks. If the table does not fit into the cache, it stops
  // once half of the cache is reserved for rows in flight.
  void prefetch(std::span<const Key> keys, CopyMode mode, Clock needed, int64_t clocks);
  // `wanted`, or a temporary copy while a link is backed up.
  CopyMode affordable(CopyMode wanted) const {
    return is_backed_up() ? CopyMode::temporary : wanted;
  }
  // Called at the end of a step. Lets the owners send one more round (owner/row_server.h).
  void tick();

  // on_rows() returns false for a malformed message.
  bool on_rows(NodeId owner, const RowsHead& head, std::span<const std::byte> rows);
  void on_round_begins(NodeId owner);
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

  bool is_backed_up() const { return backlog_.suspends_subscriptions(); }
  // Requests a copy that a worker waits for, unless a pull or a round will bring it.
  void request_unless_due(uint32_t slot, const FetchCall& call);
  // Ends the subscriptions of copies that have just been refreshed.
  void unsubscribe(NodeId owner, std::span<const uint32_t> slots, Clock complete);
  void request(uint32_t slot, CopyMode mode, Clock needed);
  void send_pull(NodeId owner, Clock needed);
  void send_pulls(Clock needed);
  // Stores a row that has arrived, and applies those of this node's pushes that it lacks.
  void install(uint32_t slot, const RowsHead& head, const float* row);
  // Copies the row into the slot, and keeps the local changes that have not been sent yet.
  void set_values(uint32_t slot, const float* row);
  // Subtracts the rows of `owner` that are now fresh from `missing` in the waiting requests.
  void wake_workers(NodeId owner);
  void owe_credit(NodeId owner);
  // Call this when `waiting_` or `arriving_rounds_` has changed.
  void note_waits();

  Context& context_;
  NodeTable& table_;
  const uint32_t cache_number_;
  RowCache& cache_;
  OwnerLinks& links_;
  UpdateSender& sender_;
  CacheEvictor& evictor_;
  const WantedRows& wanted_;
  Intents& intents_;

  std::vector<Draft> drafts_;    // by owner
  std::vector<NodeId> drafted_;  // the owners that have a draft
  const size_t keys_per_pull_ = table_.keys_per_section();
  // The slots of each pull, by its number. Under the placement "static" one answer has all the rows
  // of a pull, in order and without their keys.
  std::unordered_map<uint32_t, std::vector<uint32_t>> pulls_;
  size_t rows_in_flight_ = 0;
  std::vector<std::vector<Waiting>> waiting_;  // by owner

  enum class Credit : uint8_t { no_subscription, owed, given };
  std::vector<Credit> credits_;  // by owner
  std::vector<NodeId> owed_credits_;
  std::set<NodeId> arriving_rounds_;  // their owners
  BacklogDetector backlog_{context_.place.workers_per_node};

  // The owner and the start of the pull whose round trip is being measured.
  std::optional<std::pair<NodeId, Instant>> timed_pull_;
  RowPacker packer_;
  std::vector<float> scratch_;
};

}  // namespace hemiola::table
