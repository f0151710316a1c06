// Ends a job before the kernel would kill it for lack of memory, and says how many nodes it needs.
//
// A model that is known not to fit fails at the start. But sparse tables grow, and so does a node's
// share when another is lost. A node whose rows outgrow its memory stops the job, which writes a
// checkpoint and fails with ErrorCode::out_of_memory.
//
// Rows and backups may take four fifths of a node's memory. The rest is for the program, caches,
// messages, and the rows that are created while the job stops.
#pragma once

#include <atomic>
#include <cstdint>
#include <mutex>
#include <optional>
#include <span>

#include "hemiola/config/engine_config.h"
#include "hemiola/core/table_spec.h"
#include "hemiola/unstable/storage/manifest.h"

namespace hemiola::runtime {

// The bytes that this process may use: the physical memory, or the limit of its control group.
uint64_t memory_of_machine();
// In bytes: cluster.memory_mb, or else memory_of_machine().
uint64_t memory_limit(const EngineConfig& config);
// The same if all nodes run on this machine, so that by default each gets an equal share.
uint64_t memory_limit_on_one_machine(const EngineConfig& config);
// What this process may still take of its `limit`, and of its share of the free memory, before a
// job would stop for lack of memory.
uint64_t spare_memory(uint64_t limit, uint64_t shares);

uint64_t room_for_rows_in(uint64_t memory);
// Of one copy. Sparse tables have their size in `resumed`, which may be null.
uint64_t bytes_of_tables(std::span<const TableSpec> tables, const Manifest* resumed);

// Throws Error if the scheme's replicas need more than `memory` bytes on a node.
void check_memory(const EngineConfig& config, std::span<const TableSpec> tables, uint64_t memory);
// Throws Error if nodes of `memory` bytes cannot hold `copies` copies of the tables. For
// `backed_up_nodes`, see TableLoad.
void require_room_for_tables(const EngineConfig& config, std::span<const TableSpec> tables,
                             uint32_t copies, const Manifest* resumed, uint64_t memory,
                             uint32_t backed_up_nodes = 1);

struct TableLoad {
  uint64_t bytes = 0;  // of one copy of all tables
  uint32_t copies = 1;
  uint32_t nodes = 1;
  uint64_t room = 0;  // the bytes available for rows, on the node that is shortest of them
  uint32_t backed_up_nodes = 1;  // how many nodes have their backups on that node

  uint64_t bytes_per_node() const;
  bool fits() const { return bytes_per_node() <= room; }
  // Returns a number of nodes that is above `nodes`, and enough for the tables to grow by a tenth.
  uint64_t nodes_needed() const;
  std::string advice() const;
};

// Decides whether a node's rows, with those it is about to receive, exceed room(). Thread-safe.
class MemoryWatch {
 public:
  struct FreeMemory {
    uint64_t bytes = 0, limit = 0;
  };
  // Of the machine or the control group that is closest to its limit.
  static FreeMemory query_free_memory();

  // `limit` is in bytes. `query`, which may be null, reveals what the program and others take.
  MemoryWatch(uint64_t limit, FreeMemory (*query)());

  struct Rows {
    uint64_t bytes = 0;           // of the node's rows and backups
    uint64_t incoming_bytes = 0;  // of rows that other nodes are about to send
  };
  // True only in the call that first finds a shortage. The rows must have grown by 1 % of limit()
  // since the first call, so tables of constant size never stop a job.
  bool runs_short(Rows rows, uint32_t nodes, Instant now);
  bool is_short() const { return is_short_; }
  uint64_t limit() const { return limit_; }
  // The bytes that rows may take. It shrinks when free memory falls below the reserve for stopping.
  uint64_t room() const { return room_; }
  // How far rows of `bytes` could grow before runs_short(), judging by the last second.
  uint64_t room_now(uint64_t bytes, Instant now);

 private:
  const uint64_t limit_;
  FreeMemory (*const query_)();
  std::atomic<uint64_t> room_;
  std::atomic<bool> is_short_{false};
  std::mutex mutex_;  // guards the following
  std::optional<uint64_t> first_bytes_;
  Instant next_query_, next_estimate_;
  uint64_t estimated_room_ = UINT64_MAX;
};

}  // namespace hemiola::runtime
