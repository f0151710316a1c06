// Ends a job before the kernel would kill it for lack of memory, and tells the user how many nodes
// it needs.
//
// A job fails at the start if its model is known not to fit into the nodes' memory. But tables
// (matrices of parameters whose rows are spread over the nodes) also grow while a job runs. A
// *sparse* table gets a row for each new id in the data, and each node's share grows when another
// node is lost. If a job trains tables, every node therefore has a MemoryWatch, and a node
// whose rows outgrow its memory stops the whole job, which writes a checkpoint and fails with
// ErrorCode::out_of_memory. run_files.h implements this stop.
//
// The rows of a node, with its backups of other nodes' rows, may take four fifths of its memory.
// The rest is for the user's program, cached copies of other nodes' rows, messages, and the rows
// that are created while the job stops, because each worker first finishes the part of the data
// that it was assigned.
#pragma once

#include <atomic>
#include <cstdint>
#include <mutex>
#include <optional>
#include <span>

#include "hemiola/config/engine_config.h"
#include "hemiola/core/table_spec.h"
#include "hemiola/storage/manifest.h"

namespace hemiola::runtime {

// The bytes that this process may use: the physical memory, or the limit of its control group.
uint64_t memory_of_machine();
// The bytes that a node may use: the setting cluster.memory_mb, or else memory_of_machine().
uint64_t memory_limit(const EngineConfig& config);
// The bytes that a node may use if all nodes of the job run on this machine. Unless
// cluster.memory_mb is set, each gets an equal share of the memory that the process which started
// them may use.
uint64_t memory_limit_on_one_machine(const EngineConfig& config);

// Throws Error if the configured method of synchronisation keeps replicas (complete copies of the
// model) that need more than `memory` bytes on each node.
void check_memory(const EngineConfig& config, std::span<const TableSpec> tables, uint64_t memory);
// Throws Error, with the number of nodes that would be enough, if the job's nodes, with `memory`
// bytes each, cannot hold `copies` copies of the tables. The size of a sparse table is taken from
// the checkpoint `resumed`, which may be null.
void require_room_for_tables(const EngineConfig& config, std::span<const TableSpec> tables,
                             uint32_t copies, const Manifest* resumed, uint64_t memory);

// The size of a job's tables in relation to its nodes.
struct TableLoad {
  uint64_t bytes = 0;  // of one copy of all tables
  // The replication factor: the number of nodes that store each row.
  uint32_t copies = 1;
  uint32_t nodes = 1;
  uint64_t room = 0;  // the bytes available for rows, on the node that has the fewest

  uint64_t bytes_per_node() const;
  bool fits() const { return bytes_per_node() <= room; }
  // Returns a number of nodes that is above `nodes`, and enough for the tables to grow by a tenth.
  uint64_t nodes_needed() const;
  // A text such as "they take 9 GB ..., so the job needs at least 7 nodes"
  std::string advice() const;
};

// Decides whether one node is *short of memory*: its rows, with those that it is about to receive,
// exceed room(), or leave less free memory than the reserve that is described there. Thread-safe.
class MemoryWatch {
 public:
  // `bytes` is the memory that the kernel can still give to this process, out of `limit`, the total
  // memory of the machine or control group.
  struct FreeMemory {
    uint64_t bytes = 0, limit = 0;
  };
  // Examines the machine and this process's control groups, and returns the numbers for the one
  // that is closest to its limit.
  static FreeMemory query_free_memory();

  // `limit` is the number of bytes that the node may use. `query`, which may be null, is
  // query_free_memory() or a substitute. It reveals how much memory the user's program and other
  // processes take.
  MemoryWatch(uint64_t limit, FreeMemory (*query)());

  struct Rows {
    uint64_t bytes = 0;           // of the node's rows and backups
    uint64_t incoming_bytes = 0;  // of rows that other nodes are about to send
  };
  // Returns true only in the call that first finds the node short of memory. That happens only
  // after its rows have grown by more than 1 % of limit() since the first call, so a job whose
  // tables keep their size is never stopped. The job has `nodes` nodes.
  bool runs_short(Rows rows, uint32_t nodes, Instant now);
  bool is_short() const { return is_short_; }
  uint64_t limit() const { return limit_; }
  // The bytes that the node's rows may take. It is lowered when the free memory that the kernel
  // reports falls below a reserve for stopping the job, which is usually a tenth of the total
  // memory, and at most 4 GiB.
  uint64_t room() const { return room_; }

 private:
  const uint64_t limit_;
  FreeMemory (*const query_)();
  std::atomic<uint64_t> room_;
  std::atomic<bool> is_short_{false};
  std::mutex mutex_;  // guards the following
  // The size of the rows in the first call of runs_short().
  std::optional<uint64_t> first_bytes_;
  Instant next_query_;  // when query_ is to be called again
};

}  // namespace hemiola::runtime
